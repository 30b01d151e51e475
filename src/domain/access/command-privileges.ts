import type {ParsedCommandLine} from './command-line.js'
import {RECORDED_PRIVILEGES} from './recorded-privileges.js'

/** Privileges on an ACL path and on every path below it. */
export interface PathPrivileges {
  /** The ACL path, e.g. `/vms`. */
  readonly path: string
  readonly privileges: readonly string[]
}

/** A command with some of its options, and the minimum privileges for that combination, e.g. `/vms VM.PowerMgmt`. */
export interface RecordedUse {
  readonly command: string
  readonly options: readonly string[]
  readonly grants: readonly string[]
}

/** Placeholder for the privileges of a command that could not be recorded. */
export const UNKNOWN_PRIVILEGES = '?'

/** Proxmox VE 7 does not need some of these privileges, or needs others instead. */
const IN_RELEASE_7: ReadonlyMap<string, readonly string[]> = new Map([
  ['/sdn SDN.Use', []],
  ['/nodes Sys.AccessNetwork', ['/ Sys.Audit', '/ Sys.Modify']],
])

/** Parses lines such as `proxmox vm create --start: /storage Datastore.AllocateSpace, /vms VM.Allocate`. */
export function parseRecordedUses(text: string): readonly RecordedUse[] {
  return text
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => {
      const [use = '', grants = ''] = line.split(/: ?/)
      const words = use.split(' ')
      const isOption = (word: string): boolean => /^--|=$/.test(word)
      return {
        command: words.filter((word) => !isOption(word)).join(' '),
        options: words.filter(isOption),
        grants: grants.split(', ').filter((grant) => grant !== ''),
      }
    })
}

/**
 * The recorded uses of a command; empty if it was never recorded.
 * @param release release of the server, e.g. `9.1`
 */
export function recordedUses({command}: Pick<ParsedCommandLine, 'command'>, release: string): readonly RecordedUse[] {
  // No command of `guest` needs more for a container than for a VM.
  const recorded = command.replace(/^proxmox guest /, 'proxmox vm ')
  const usesIn = (text: string): readonly RecordedUse[] =>
    parseRecordedUses(text).filter((use) => use.command === recorded)
  const newer = Number.parseInt(release) >= 9 ? usesIn(RECORDED_PRIVILEGES['9.2']) : []
  const uses = newer.length > 0 ? newer : usesIn(RECORDED_PRIVILEGES['8.4'])
  const known = uses.filter(({grants}) => !grants.includes(UNKNOWN_PRIVILEGES))
  return known.map((use) => ({...use, grants: inRelease(use.grants, release)}))
}

/** Replaces the privileges that Proxmox VE 7 does not have, if the server runs that release. */
export function inRelease(grants: readonly string[], release: string): readonly string[] {
  return Number.parseInt(release) >= 8 ? grants : grants.flatMap((grant) => IN_RELEASE_7.get(grant) ?? grant)
}

/** The settings to choose from (`memory=`, `cores=`) if the privileges depend on them and none is given. */
export function missingSettings(
  {options}: Pick<ParsedCommandLine, 'options'>,
  uses: readonly RecordedUse[],
): readonly string[] {
  const isClear = uses.some((use) => use.options.length === 0 || use.options.some((option) => options.includes(option)))
  const settings = new Set(uses.flatMap((use) => use.options.filter((option) => option.endsWith('='))))
  return isClear || settings.size < 2 ? [] : [...settings]
}

/** Chooses recorded uses that together cover all options, with as few other options as possible, and returns their privileges. */
export function grantsFor(options: readonly string[], uses: readonly RecordedUse[]): readonly string[] {
  const grants = new Set<string>()
  const left = new Set(options.filter((option) => uses.some((use) => use.options.includes(option))))
  do {
    const [best] = uses.toSorted(
      (a, b) =>
        count(b, (option) => left.has(option)) - count(a, (option) => left.has(option)) ||
        count(a, (option) => !options.includes(option)) - count(b, (option) => !options.includes(option)) ||
        a.grants.length - b.grants.length,
    )
    for (const grant of best?.grants ?? []) grants.add(grant)

    for (const option of best?.options ?? []) left.delete(option)
  } while (left.size > 0)

  return [...grants].toSorted()
}

const count = ({options}: RecordedUse, isCounted: (option: string) => boolean): number =>
  options.filter(isCounted).length

/** Groups privileges by path, sorted and without duplicates. */
export function byPath(grants: Iterable<string>): readonly PathPrivileges[] {
  const paths = new Map<string, string[]>()
  for (const grant of [...new Set(grants)].toSorted()) {
    const [path = '', privilege = ''] = grant.split(' ')
    paths.set(path, [...(paths.get(path) ?? []), privilege])
  }

  return [...paths].map(([path, privileges]) => ({path, privileges}))
}
