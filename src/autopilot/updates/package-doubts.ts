/** Notices output of a package manager that its parser has not understood, which must not pass for "up to date". */

import {trimmedLines} from '../../domain/text/lines.js'
import type {AvailableUpdate, PackageManager} from '../core/settings/update.js'

/**
 * A row of `apk version`, such as `caddy-2.8.4-r0   < 2.9.0-r0 @edge`. The space before the repository's tag is there
 * even without a tag. apk 2 puts no space after a long name.
 */
export const APK_ROW = /^(?<name>\S+)-(?<installed>\d[^\s<-]*(?:-r\d+)?) *< +(?<available>\S+)(?: +@\S+)? *$/gm

type Doubt = (lines: readonly string[], found: readonly AvailableUpdate[]) => string | undefined

const apk: Doubt = (lines) => {
  const relevant = lines.filter((line) => !line.startsWith('WARNING: '))
  const heading = relevant.findIndex((line) => /^Installed: +Available:$/.test(line))
  return relevant.slice(heading + 1).find((line) => line.search(APK_ROW) < 0)
}

const apt: Doubt = (lines, found) => {
  const installable = found.filter(({state}) => state === undefined).length
  const rows = lines.filter((line) => line.startsWith('Inst '))
  if (rows.length > installable) {
    return rows.find((row) => !found.some(({name}) => row.startsWith(`Inst ${name} `))) ?? rows[0]
  }

  for (const line of lines) {
    const [, upgraded, added] = /^(\d+) upgraded, (\d+) newly installed/.exec(line) ?? []
    if (upgraded !== undefined) return Number(upgraded) + Number(added) > installable ? line : undefined
  }

  // With `quiet "2"` in its configuration, apt-get prints no summary.
  return installable > 0 ? undefined : lines.find((line) => !/^(?:Conf|Remv|[NW]:) |\.\.\.(?: Done)?$/.test(line))
}

const dnf: Doubt = (lines, found) => {
  const installable = found.filter(({state}) => state === undefined).length
  // The summary has `Upgrade  2 Packages` in dnf 4, and `Upgrading:  2 packages` in dnf 5.
  const totals = lines.filter((line) => /^(?:Install|Upgrade|Installing:|Upgrading:) +\d+ packages?$/i.test(line))
  const total = totals.reduce((sum, line) => sum + Number(/\d+/.exec(line)), 0)
  if (total > installable) return totals.join(', ')
  return installable > 0 || lines.includes('Nothing to do.') || found.some(({state}) => state === 'kept back')
    ? undefined
    : lines.at(-1)
}

const DOUBTS = {apk, apt, 'dist-upgrade': apt, dnf}

/**
 * Returns a line that shows that updates may be missing from `found`, or undefined if the output is understood.
 * @param output what the package manager has printed about its updates, in a run that has not failed
 */
export function unexplainedLine(
  manager: PackageManager | 'dist-upgrade',
  output: string,
  found: readonly AvailableUpdate[],
): string | undefined {
  const lines = trimmedLines(output).filter((line) => !line.startsWith('== '))
  return DOUBTS[manager](lines, found)
}
