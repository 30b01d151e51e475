/** The lists that guide a user through `autopilot restore` without arguments. */

import type {FlagValues} from '../../cli/list-command.js'
import {askQuestions, type Answers, type Choice} from '../../cli/terminal/questions.js'
import {compact} from '../../domain/compact.js'
import {counted} from '../../domain/text/lines.js'
import {formatSize} from '../../domain/text/size.js'
import {formatTime} from '../../domain/time/format.js'
import {problemOf} from '../backup/catalog/verdict.js'
import {reachableBackups} from '../backup/lookup.js'
import type {Autopilot} from '../core/autopilot.js'
import type {MissingFiles} from '../core/drivers/restorer.js'
import {isWithin} from '../core/programs/paths.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import type {Backup} from '../core/state/catalog-records.js'
import {findVersions} from '../platforms/files/versions.js'
import {canPutBack, canRestoreInPlace, searchFiles, type Match} from '../restore/browse/search.js'
import {chooseForRestore, optionsOf, type ChoiceRequest} from '../restore/choice.js'
import {questionTexts} from '../restore/question.js'
import {newerDataText} from './backup-question.js'
import type {backupFlags} from './chosen-backup.js'
import type {AutopilotCommand} from './command.js'
import {planMissing} from './missing-files.js'
import type {placeFlags} from './restore-line.js'
import {unusedHostFolder} from './unused-folder.js'

/** How many of the newest backups are searched for missing files, in addition to the held ones. */
const MAX_SEARCHED = 10
/** The longest list of found files in which a user can still choose. */
const MAX_MATCHES = 200
/** The value of the placeholder among the dates. An empty value would count as no answer, which is not checked. */
const NO_DATE = '-'

/** The flags that the answers stand for. */
type ChosenFlags = Partial<
  Pick<FlagValues<typeof backupFlags & typeof placeFlags>, 'backup' | 'in-place' | 'path' | 'to'>
>

export interface ChosenRestore {
  readonly service: ServiceSettings
  readonly chosen: ChosenFlags
}

interface Candidate {
  readonly backup: Backup
  /** Absent if the backup was not searched. */
  readonly missing?: MissingFiles | undefined
}

/**
 * Asks for the service, what to restore, and the date. Ends the command if the user cancels.
 * @param asksHow false to ask only for the service, because flags already describe the restore
 */
export async function askRestore(
  command: AutopilotCommand,
  autopilot: Autopilot,
  services: readonly ServiceSettings[],
  asksHow: boolean,
): Promise<ChosenRestore> {
  const serviceOf = (answers: Answers): ServiceSettings => services.find(({name}) => name === answers['service']![0])!
  const whatOf = (answers: Answers): string => answers['?what']?.[0] ?? ''
  let candidates: readonly Candidate[] = []
  let matches: ReadonlyMap<string, readonly Match[]> = new Map()
  const fileOf = (answers: Answers): Match | undefined => matches.get(answers['?file']?.[0] ?? '')?.[0]
  // A deleted file is put back like other missing files, so that nothing is moved aside.
  const scopeOf = (answers: Answers): string => {
    const file = fileOf(answers)
    return file?.isDeleted && canPutBack(autopilot, serviceOf(answers), file) ? file.path : whatOf(answers)
  }

  const answers = await askQuestions(
    [
      {
        key: 'service',
        ask: 'What do you want to restore?',
        choices: () =>
          services.map(({isRemoved, name, paths, type}) => ({
            value: name,
            text: `${name}  ${isRemoved ? 'removed' : (paths[0] ?? type)}`,
          })),
      },
      {
        key: '?what',
        ask: 'What should come back?',
        when: () => asksHow,
        async choices(given) {
          candidates = await searchCandidates(command, autopilot, serviceOf(given))
          return [...missingChoices(candidates), ...otherChoices(autopilot, serviceOf(given))]
        },
      },
      {
        key: '?name',
        ask: 'Name of the file, or a part of it:',
        when: (given) => whatOf(given) === 'version',
        async refusal(pattern, given) {
          matches = await searchByName(command, autopilot, serviceOf(given), pattern)
          if (matches.size === 0) return `no name in the backups matches ${pattern}`
          return matches.size > MAX_MATCHES ? `${matches.size} files match: type more of the name` : undefined
        },
      },
      {
        key: '?file',
        ask: 'Which file?',
        when: (given) => whatOf(given) === 'version',
        choices: () => [...matches.values()].map((versions) => fileChoice(versions)),
      },
      {
        key: '?backup',
        ask: 'From which date?',
        when: () => asksHow,
        async choices(given) {
          const file = fileOf(given)
          const service = serviceOf(given)
          const what = scopeOf(given)
          const dates =
            file === undefined
              ? dateChoices(candidates, what)
              : versionChoices(await versionsOf(command, autopilot, service, matches.get(file.path)!))
          return datesToOffer(command, autopilot, service, {what, file}, dates)
        },
        refusal: async (id) => (id === NO_DATE ? 'there is no default: select a date with the arrow keys' : undefined),
      },
      {
        key: '?to',
        ask: 'New folder for the files:',
        when: (given) => whatOf(given) === 'to',
        suggested: (given) => unusedHostFolder(autopilot, serviceOf(given)) ?? 'restored',
      },
    ],
    {},
    command.signal,
  )
  if (answers === undefined) return command.fail('interrupted', 'cancelled')

  const what = scopeOf(answers)
  const [backup] = answers['?backup'] ?? []
  const [to] = answers['?to'] ?? []
  const chosen: ChosenFlags = {
    ...(what.startsWith('/') && what !== '/' && {path: what}),
    ...(what === 'in-place' && {'in-place': true}),
    ...(what === 'version' && {'in-place': true, path: fileOf(answers)!.path}),
    ...(to !== undefined && {to}),
    ...(backup !== undefined && {backup}),
  }
  return {service: serviceOf(answers), chosen}
}

/** Prints the doubts about a restore, and puts its offers first. A placeholder keeps Enter from settling a doubt. */
export async function datesToOffer(
  command: AutopilotCommand,
  autopilot: Autopilot,
  service: ServiceSettings,
  {file, what}: {what: string; file: {readonly path: string} | undefined},
  listed: readonly Choice[],
): Promise<readonly Choice[]> {
  const isMissingOnly = what.startsWith('/')
  const folder = isMissingOnly ? what : '/'
  const scope = {paths: [what === 'version' ? file!.path : folder], isExact: true, isMissingOnly}
  const judge = (request: ChoiceRequest) => command.unwrap(chooseForRestore(autopilot, service, request))
  const placeholder = {value: NO_DATE, text: 'Choose a date below'}
  const {isInDoubt, verdict} = await judge(scope)
  const dates = listed.map((date) => (isInDoubt(date.value) ? {...date, text: `${date.text}  (in doubt)`} : date))
  if ('offers' in verdict) {
    const {options, reasons} = questionTexts(verdict, formatTime)
    for (const reason of reasons) await command.warning(reason)

    const {capabilities} = autopilot.drivers.source(service)
    const details = newerDataText(capabilities, ['in-place', 'version'].includes(what), isMissingOnly)
    const offered = options.map(({choice, text}) => ({value: choice.backup.id, text, details}))
    return [placeholder, ...offered, ...dates.filter((date) => !offered.some(({value}) => value === date.value))]
  }

  // The preselected date may be an older one, if only that backup has the missing files.
  const id = dates[0]?.value ?? verdict.backup.id
  const {doubts} = id === verdict.backup.id ? verdict : optionsOf((await judge({...scope, id})).verdict)[0]!
  for (const {message} of doubts) await command.warning(message)
  return doubts.length > 0 ? [placeholder, ...dates] : dates
}

/** Returns the usable backups of a service: the selected one, then the others, newest first. Ends the command if there are none. */
async function searchCandidates(
  command: AutopilotCommand,
  autopilot: Autopilot,
  service: ServiceSettings,
): Promise<Candidate[]> {
  command.progress.start(`search the backups of ${service.name}`)
  const {found, gaps, verdict} = await command.unwrap(chooseForRestore(autopilot, service, {}))
  const preferred = optionsOf(verdict).at(-1)!.backup
  const usable = reachableBackups(autopilot, service, found).filter(({state}) => state !== 'damaged')
  const backups = [preferred, ...usable.filter(({run}) => run !== preferred.run)]
  const hasSingleFiles = !service.isRemoved && autopilot.drivers.source(service).capabilities.partInPlace
  const candidates: Candidate[] = []
  const failures = new Set<string>()
  for (const [index, backup] of backups.entries()) {
    const isSearched = hasSingleFiles && (index < MAX_SEARCHED || backup.heldBy !== undefined)
    const planned = isSearched ? await planMissing({autopilot, service}, backup, '/', true) : undefined
    if (planned?.isErr()) failures.add(planned.error.message)

    candidates.push({backup, missing: planned?.unwrapOr(undefined)?.missing})
  }

  command.progress.stop()
  for (const gap of gaps) await command.warning(gap)

  for (const message of failures) await command.warning(`cannot search for missing files: ${message}`)

  const searched = compact(candidates.map(({missing}) => missing))
  for (const problem of searched[0]?.problems ?? []) await command.warning(problem)
  if (searched.length > 0 && searched.every(({folders, unknown}) => folders.length === 0 && !unknown)) {
    command.note(`No file can be put back: searched ${counted(searched.length, 'backup')} for missing files.`)
  }

  return candidates
}

/** Moves the backups with a problem to the end, because the first choice of a list is preselected. */
function problemsLast(candidates: readonly Candidate[]): Candidate[] {
  const rank = ({backup}: Candidate): number => (problemOf(backup) === undefined ? 0 : 1)
  return candidates.toSorted((a, b) => rank(a) - rank(b))
}

/** Lists each folder that lacks files, with the count from the best backup that has some. Empty folders come last. */
function missingChoices(candidates: readonly Candidate[]): Choice[] {
  const choices = new Map<string, Choice>()
  const details = 'puts back missing files, and changes nothing that exists'
  const folders = problemsLast(candidates).flatMap(({missing}) => missing?.folders ?? [])
  for (const {files, path} of folders.toSorted((a, b) => Number(a.files === 0) - Number(b.files === 0))) {
    if (!choices.has(path)) {
      choices.set(path, {value: path, text: `${path}  ${counted(files, 'missing file')}`, details})
    }
  }

  return choices.size > 1
    ? [...choices.values(), {value: '/', text: 'All missing files', details}]
    : [...choices.values()]
}

function otherChoices({drivers}: Autopilot, service: ServiceSettings): Choice[] {
  if (drivers.source(service).capabilities.asNewGuest) {
    return [
      {value: 'guest', text: 'The guest, as a new guest', details: 'the original stays as it is'},
      {value: 'in-place', text: 'The guest, over the original', details: 'replaces its disks; asks first'},
    ]
  }

  const toFolder = {value: 'to', text: 'All files, into a new folder'}
  if (service.isRemoved) return [toFolder]

  const version = {
    value: 'version',
    text: 'One file, found by its name',
    details: 'a deleted file, or an earlier version; asks first',
  }
  return [
    {...toFolder, details: 'to get older versions; the originals stay as they are'},
    {
      value: 'in-place',
      text: `All of ${service.name}, exactly as it was`,
      details: 'includes databases, and moves newer files aside; asks first',
    },
    ...(drivers.source(service).capabilities.partInPlace ? [version] : []),
  ]
}

/** Returns the versions of each matching path that can be restored in place, and prints what could not be searched. */
async function searchByName(
  command: AutopilotCommand,
  autopilot: Autopilot,
  service: ServiceSettings,
  pattern: string,
): Promise<Map<string, Match[]>> {
  const text = `search the backups for ${pattern}`
  command.progress.start(text)
  const onProgress = (number: number, total: number): void => command.progress.update(text, (number - 1) / total)
  const {gaps, matches, warnings} = await command.unwrap(searchFiles(autopilot, service, pattern, {onProgress}))
  command.progress.stop()
  for (const message of [...gaps, ...warnings]) await command.warning(message)

  const restorable = matches.filter((match) => canRestoreInPlace(autopilot, service, match))
  return Map.groupBy(restorable, ({path}) => path)
}

function fileChoice(versions: readonly Match[]): Choice {
  const {isDeleted, path, type} = versions[0]!
  const notes = compact([isDeleted && 'deleted', type === 'directory' ? 'folder' : counted(versions.length, 'version')])
  return {value: path, text: `${path}  ${notes.join(', ')}`}
}

/** Returns the versions of a found path. The search does not tell those of a folder apart. */
async function versionsOf(
  command: AutopilotCommand,
  autopilot: Autopilot,
  service: ServiceSettings,
  found: readonly Match[],
): Promise<readonly Pick<Match, 'backup' | 'sizeBytes'>[]> {
  const {path, type} = found[0]!
  if (type !== 'directory') return found

  const {versions} = await command.unwrap(findVersions(autopilot, service, path))
  return versions.length > 0 ? versions : found
}

function versionChoices(versions: readonly Pick<Match, 'backup' | 'sizeBytes'>[]): Choice[] {
  return versions.map(({backup, sizeBytes}, index) => {
    const notes = compact([
      sizeBytes !== undefined && formatSize(sizeBytes),
      index === 0 && 'newest version',
      backup.from !== undefined && `from ${backup.from}`,
      backup.isUnauthenticated && 'not signed',
      problemOf(backup) !== undefined && 'has a problem',
    ])
    return {value: backup.id, text: `${formatTime(backup.time)}  ${notes.join(', ')}`}
  })
}

/** Lists the backups. If `what` is a path, lists only those that have missing files in it. */
function dateChoices(candidates: readonly Candidate[], what: string): Choice[] {
  const isPath = what.startsWith('/')
  const foldersOf = ({missing}: Candidate) => (missing?.folders ?? []).filter(({path}) => isWithin(path, what))
  const hasFiles = candidates.flatMap(foldersOf).some(({files}) => files > 0)
  const choices: Choice[] = []
  for (const candidate of isPath ? problemsLast(candidates) : candidates) {
    const {backup} = candidate
    const folders = foldersOf(candidate)
    const files = folders.reduce((sum, folder) => sum + folder.files, 0)
    // A backup that would put back only empty folders is offered only if no other has files.
    if (isPath && (hasFiles ? files === 0 : folders.length === 0)) continue

    const notes = [
      isPath && counted(files, 'missing file'),
      backup.from && `from ${backup.from}`,
      backup.isUnauthenticated && 'not signed',
      problemOf(backup) && 'has a problem',
    ]
    const date = formatTime(backup.time)
    choices.push({value: backup.id, text: `${date}  ${notes.filter(Boolean).join(', ')}`.trimEnd()})
  }

  return choices
}
