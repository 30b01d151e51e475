/** Exclude patterns that look like those of a shell or `.gitignore`, but which tar and restic read differently. */

import {posix} from 'node:path'
import {homelab, prose} from '../../domain/text/advice.js'
import {literalPattern} from '../core/programs/exclude-patterns.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import type {FindingDraft} from '../core/state/catalog-records.js'

/**
 * Explains why an exclude pattern is not supported, and how to write it. Returns undefined for a supported pattern.
 * @param source the folder or Compose file to which a relative pattern refers
 * @param home the home folder on the host of the files, if it is known
 */
export function unsupportedExclude(
  pattern: string,
  source = '/FOLDER',
  home = '/home/USER',
): {readonly message: string; readonly hint: string} | undefined {
  const prefix = /^(?:\.\/|\.\.\/|~\/|!)/.exec(pattern)?.[0]
  if (prefix === undefined) return undefined

  const message = `the exclude pattern "${pattern}" starts with "${prefix}", so backups may leave out the wrong files`
  if (prefix === '!') {
    return {message, hint: 'Exceptions are not supported. Exclude only the unwanted files, by their absolute paths'}
  }

  const folder = /\.ya?ml$/.test(source) ? posix.dirname(source) : source
  const base = prefix === '~/' ? home : folder
  const absolute = posix.join(literalPattern(base), pattern.replace(/^~/, '.'))
  return {message, hint: `Use an absolute path, such as "${absolute}"`}
}

/** Returns a warning for each unsupported pattern of a service. Rejecting the config file would stop all backups. */
export function excludeFindings({compose, exclude, paths}: ServiceSettings): FindingDraft[] {
  const drafts: FindingDraft[] = []
  for (const pattern of new Set(exclude)) {
    const unsupported = unsupportedExclude(pattern, compose ?? paths[0])
    if (unsupported === undefined) continue

    drafts.push({
      code: 'exclude-pattern',
      subject: pattern,
      severity: 'warning',
      message: unsupported.message,
      advice: prose`${unsupported.hint}. To change the pattern: ${homelab`autopilot edit`}`,
    })
  }

  return drafts
}
