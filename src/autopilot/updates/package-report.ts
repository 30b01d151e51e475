import {ok, type Result} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {fail, type Failure} from '../../domain/failure.js'
import {trimmedLines} from '../../domain/text/lines.js'
import type {AvailableUpdate, PackageManager} from '../core/settings/update.js'
import {APK_ROW, unexplainedLine} from './package-doubts.js'

type Manager = PackageManager | 'dist-upgrade'
type Sections = ReadonlyMap<string, string>

/**
 * Parses a package manager's update report, as printed by the scripts in `packages.ts`: installable, kept-back and
 * half-installed packages, and unreachable sources. Fails with `task-failed` if the package manager failed for another
 * reason, or if its output is not understood.
 */
export function readPackages(manager: Manager, text: string): Result<readonly AvailableUpdate[], Failure> {
  const sections = sectionsOf(clipped(text))
  const found = READERS[manager](sections)
  const isExplained = found.some(({state}) => state === 'half-installed' || state === 'out of reach')
  for (const [title, output] of sections) {
    if (isExplained || !hasFailed(output)) continue

    const last = trimmedLines(output).filter((line) => !line.startsWith('== '))
    const errors = last.filter((line) => /^E(?:RROR|rror)?: /.test(line))
    const problem = (errors.length > 0 ? errors : last.slice(-3)).join('; ')
    return fail(
      'task-failed',
      `cannot check for updates: ${problem || `${title} ended with exit code ${exitCodeOf(output)}`}`,
    )
  }

  const updates = sections.get('updates') ?? ''
  if (exitCodeOf(updates) === undefined) {
    return fail('task-failed', 'cannot check for updates: the output of the package manager is incomplete')
  }

  const unknown = hasFailed(updates) ? undefined : unexplainedLine(manager, updates, found)
  if (unknown === undefined) return ok(found)
  return fail('task-failed', `cannot check for updates: unknown output of the package manager, near "${unknown}"`)
}

function exitCodeOf(output: string): string | undefined {
  return /^== end (\d+)$/m.exec(output)?.[1]
}

/** dnf exits with 1 when `--assumeno` aborts the upgrade, which is not a failure. */
function hasFailed(output: string): boolean {
  return (exitCodeOf(output) ?? '0') !== '0' && !/^Operation aborted/m.test(output)
}

/**
 * Extracts from an installation log why packages failed, preferring the messages of the packages' own maintainer
 * scripts.
 */
export function readProblem(log: string): string {
  const lines = clipped(log)
    .split(/[\r\n]+/)
    .map((line) => line.trimEnd())
  const problems = new Map<string, string>()
  let own: string[] = []
  for (const [index, line] of lines.entries()) {
    const {archive, name = archive} = DPKG_ERROR.exec(line)?.groups ?? {}
    if (name !== undefined) {
      const reason = own.length > 0 ? own.slice(-2).join('; ') : (lines[index + 1] ?? '').trim()
      if (!reason.startsWith('dependency problems')) problems.set(name, reason)
    }

    if (name !== undefined || DPKG_STEP.test(line)) own = []
    else if (line.trim() !== '') own.push(line.trim())
  }

  if (problems.size > 0) return [...problems].map(([name, reason]) => `${name}: ${reason}`).join('; ')

  const errors = lines.filter((line) => /^E(?:rror)?: /i.test(line))
  return [...new Set(errors.length > 0 ? errors : trimmedLines(clipped(log)))].slice(-3).join('; ')
}

const DPKG_ERROR =
  /^dpkg: error processing (?:package (?<name>[^\s:]+)\S*|archive (?:\S*\/)?(?<archive>[^\s_/]+)\S*) \(--\w+\):/
const DPKG_STEP =
  /^(?:Setting up|Preparing to unpack|Unpacking|Selecting previously|Processing triggers|Removing|\(Reading database| )/

const READERS: Readonly<Record<Manager, (sections: Sections) => AvailableUpdate[]>> = {
  apt: readApt,
  'dist-upgrade': readApt,
  dnf: readDnf,
  apk: (sections) => all(APK_ROW, sections.get('updates')).map(entry),
}

/** Matches origins such as `Debian-Security:12/stable-security` and `Ubuntu:24.04/noble-security`. */
const APT_SECURITY = /-security\b/i

function withSecurity(update: AvailableUpdate, isSecurity: boolean): AvailableUpdate {
  return isSecurity ? {...update, isSecurity} : update
}

function readApt(sections: Sections): AvailableUpdate[] {
  const output = sections.get('updates') ?? ''
  // Parses apt lines such as: Inst libc6 [2.36-9+deb12u8] (2.36-9+deb12u9 Debian:12.9/stable [amd64])
  const installable = all(
    /^Inst (?<name>\S+)(?: \[(?<installed>[^\]\s]+)\])? \((?<available>\S+)(?<origins>[^)\n]*)/gm,
    output,
  ).map((fields) => withSecurity(entry(fields), APT_SECURITY.test(fields['origins'] ?? '')))
  const known = new Set(installable.map(({name}) => name))
  // The dpkg status letters are the desired action, the package state and an error flag: `iF  mariadb-server 1:10.11`.
  const abnormal = all(
    /^(?<wanted>\w)(?<status>\w)(?<error>[ R]) (?<name>\S+) (?<installed>\S+)$/gm,
    sections.get('packages'),
  )
  const held = new Set(abnormal.filter(({wanted}) => wanted === 'h').map(({name}) => name))
  const needs = unmet(output)
  const broken = abnormal
    .filter(({error, name = '', status}) => (status !== 'i' || error === 'R') && !known.has(name))
    .map(({installed, name = ''}): AvailableUpdate => ({
      name,
      state: 'half-installed',
      ...defined({installed, reason: needs.get(name)}),
    }))
  const versions = new Map(
    all(
      /^(?<name>\S+):\n {2}Installed: (?<installed>\S+)\n {2}Candidate: (?<available>\S+)\n(?<table>(?: .*\n?)*)/gm,
      sections.get('versions'),
    ).map((fields) => [fields['name'], fields]),
  )
  const isPhased = (name: string): boolean => {
    const {available = '', table = ''} = versions.get(name) ?? {}
    return table.split('\n').some((line) => line.trim().startsWith(`${available} `) && line.includes('(phased '))
  }

  const deferred = listed(output, 'upgrades have been deferred')
  const skippedState = (name: string) => {
    if (held.has(name)) return 'on hold'
    return deferred.includes(name) || isPhased(name) ? 'phased' : 'kept back'
  }

  const left = [...listed(output, 'packages have been kept back'), ...deferred].map((name): AvailableUpdate => {
    const {available, installed} = versions.get(name) ?? {}
    const state = skippedState(name)
    const reason = state === 'kept back' ? whyKept(name, sections.get(`why ${name}`)) : undefined
    return {name, ...defined({installed, available}), state, ...defined({reason})}
  })
  return [...installable, ...broken, ...left, ...unreadSources(sections.get('lists') ?? '')]
}

/** Returns the package names under an apt-get heading such as `The following packages have been kept back:`. */
function listed(output: string, title: string): string[] {
  const [, names = ''] = new RegExp(`^The following ${title}.*:\\n((?: .*\\n)*)`, 'm').exec(output) ?? []
  return names.split(/\s+/).filter(Boolean)
}

/** Explains why apt kept a package back, from the output of a simulated installation. */
function whyKept(name: string, output = ''): string | undefined {
  const removed = all(/^Remv (?<name>\S+)/gm, output).map((fields) => fields['name'])
  if (removed.length > 0) return `${removed.join(', ')} would be removed`

  const [[other, needs] = []] = unmet(output)
  return other === undefined || other === name ? needs : `${other} ${needs}`
}

/** Parses apt's unmet dependencies, by package, from lines such as: ` app : Depends: lib (>= 2) but 1 is installed`. */
function unmet(output: string): ReadonlyMap<string, string> {
  const lines = all(/^ (?<name>\S+) : (?:Pre)?(?<how>\w+): (?<what>.*)$/gm, output)
  return new Map(
    lines.map(({how = '', name = '', what = ''}) => [name, `${how === 'Depends' ? 'needs' : how} ${what}`] as const),
  )
}

/**
 * Returns the package sources that `apt-get update` could not read. The command may still exit with 0, and its summary
 * names only some of them.
 */
function unreadSources(output: string): AvailableUpdate[] {
  const problems = [
    ...all(/^Err:\d+ (?<source>\S+) \S+ (?:In)?Release\n {2}(?<reason>.+)$/gm, output),
    ...all(/^[EW]: Failed to fetch (?<source>\S+) +(?<reason>.+)$/gm, output),
    ...all(/^E: The repository '(?<source>\S+) [^']*' (?<reason>.+)$/gm, output),
    ...all(/^[EW]: (?:.*GPG error|Release file for|Repository)\b:? '?(?<source>\S+) (?<reason>.+)$/gm, output),
  ]
  const sources = new Map<string, string>()
  for (const {reason = '', source = ''} of problems) {
    const name = source.replace(/\/(?:dists\/.*|\.\/.*)$/, '')
    if (!sources.has(name)) sources.set(name, plain(reason))
  }

  // apt-get reports no error if no package source is enabled, so detect that case here.
  if (/^Reading package lists\.\.\.\n== end 0$/m.test(output) && !/^(?:Err|Get|Hit|Ign):\d+ /m.test(output)) {
    return [{name: 'package sources', state: 'out of reach', reason: 'no package source is enabled'}]
  }

  if (sources.size === 0 && output.includes('W: Some index files failed')) {
    return [{name: 'some package sources', state: 'out of reach'}]
  }

  return [...sources].map(([name, reason]) => ({name, state: 'out of reach', reason}))
}

function plain(reason: string): string {
  return reason
    .replace(/ \[IP: .*\]$/, '')
    .replace(/\s+/g, ' ')
    .replace(/[\s:.]+$/, '')
}

/** Maximum number of kept-back dnf packages for which a reason is given. The apt script has the same limit. */
const MAX_EXPLAINED = 20

/** A row of `dnf check-update`. */
const DNF_LISTED = /^(?<name>\S+)\.\w+\s+(?<available>\S+)\s+\S+ *$/gm

function readDnf(sections: Sections): AvailableUpdate[] {
  const output = sections.get('updates') ?? ''
  const problems = output.split(/^ *Problem(?: \d+)?: /m).slice(1)
  let explained = 0
  const whyNot = (name: string): string | undefined => {
    if (++explained > MAX_EXPLAINED) return undefined

    const about = problems.find((text) => text.includes(` candidate for package ${name}-`))
    return about && /^ +- (.*)$/m.exec(about)?.[1]
  }

  // dnf 5 prints the old version in a second row. Older releases of dnf wrap long rows.
  const row =
    /^ (?<name>[^\s:]+)\s+(?:noarch|\w*\d\w*)\s+(?<available>[^\s-]+-\S+)\s+\S+\s+[\d.]+ +\w+ *$(?:\n {3}replacing (?<old>\S+) +\w+ +(?<installed>\S+))?/gm
  const skipped = output.search(/^Skipping packages/m)
  const security = new Set(all(DNF_LISTED, sections.get('security')).map(({name}) => name))
  const found = [...output.matchAll(row)].map(({groups = {}, index}): AvailableUpdate => {
    const {available, installed, name = '', old} = groups
    const versions = {installed: old === name ? withoutEpoch(installed) : undefined, available: withoutEpoch(available)}
    return skipped < 0 || index < skipped
      ? withSecurity({name, ...defined(versions)}, security.has(name))
      : {name, ...defined(versions), state: 'kept back', ...defined({reason: whyNot(name)})}
  })
  const known = new Set(found.map(({name}) => name))
  const [complete = ''] = (sections.get('all') ?? '').split(/^Obsoleting/m)
  const held = all(DNF_LISTED, complete)
    .map(entry)
    .filter(({name}) => !known.has(name))
    .map((update): AvailableUpdate => ({...update, state: 'on hold'}))
  const unread = [
    ...all(/^Error: Failed to download metadata for repo '(?<name>[^']+)': (?<reason>.*)$/gm, output),
    ...all(/^(?:>>> (?<reason>.*)\n)?Failed to download metadata .* for repository "(?<name>[^"]+)"/gm, output),
  ].map(({name = '', reason}): AvailableUpdate => ({name, state: 'out of reach', ...defined({reason})}))
  return [...found, ...held, ...unread]
}

function withoutEpoch(version: string | undefined): string | undefined {
  return version?.replace(/^0:/, '')
}

function entry({available, installed, name = ''}: Readonly<Record<string, string | undefined>>): AvailableUpdate {
  return {name, ...defined({installed, available})}
}

function all(pattern: RegExp, text = ''): Readonly<Record<string, string | undefined>>[] {
  return [...text.matchAll(pattern)].map(({groups = {}}) => groups)
}

/** Truncates very long lines, which a hostile guest could print to make parsing slow. */
function clipped(text: string): string {
  return text.replace(/^(.{1000}).+$/gm, '$1')
}

function sectionsOf(text: string): Sections {
  const parts = text.split(/^== (?!end )(.*)\n/m).slice(1)
  return new Map(parts.flatMap((title, at) => (at % 2 === 0 ? [[title, parts[at + 1] ?? ''] as const] : [])))
}

/** True if a package source that is out of reach has answered with HTTP 401. */
export function isLoginRefused({reason = ''}: AvailableUpdate): boolean {
  return reason.startsWith('401')
}
