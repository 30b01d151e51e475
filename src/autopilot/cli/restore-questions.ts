/** The lists that guide a user through `autopilot restore` without arguments. */

import type {ResultAsync} from 'neverthrow'
import type {FlagValues} from '../../cli/list-command.js'
import {askQuestions, type Answers, type Choice} from '../../cli/terminal/questions.js'
import {compact} from '../../domain/compact.js'
import type {Failure} from '../../domain/failure.js'
import {counted} from '../../domain/text/lines.js'
import {formatSize} from '../../domain/text/size.js'
import {formatTime} from '../../domain/time/format.js'
import {problemOf} from '../backup/catalog/verdict.js'
import type {Autopilot} from '../core/autopilot.js'
import type {MissingFiles} from '../core/drivers/restorer.js'
import {isWithin} from '../core/programs/paths.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import type {Backup} from '../core/state/catalog-records.js'
import {findVersions, type Versions} from '../platforms/files/versions.js'
import {findPath} from '../restore/browse/listing.js'
import {chooseForRestore, optionsOf, type RestoreRequest} from '../restore/choice.js'
import {questionTexts} from '../restore/question.js'
import {newerDataText} from './backup-question.js'
import type {backupFlags} from './chosen-backup.js'
import type {AutopilotCommand} from './command.js'
import {planMissing} from './missing-files.js'
import type {placeFlags} from './restore-line.js'
import {unusedHostFolder} from './unused-folder.js'

/** How many of the newest backups are searched for missing files, in addition to the held ones. */
const MAX_SEARCHED = 10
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

interface FileVersions extends Versions {
  readonly path: string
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
  let file: FileVersions | undefined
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
        key: '?file',
        ask: 'Path of the file, absolute or within the backed-up folder:',
        when: (given) => whatOf(given) === 'version',
        async refusal(wanted, given) {
          command.progress.start(`search the backups for ${wanted}`)
          const found = await searchVersions(autopilot, serviceOf(given), wanted)
          command.progress.stop()
          if (found.isErr()) return found.error.message

          file = found.value
          for (const warning of file.warnings) await command.warning(warning)
          return file.versions.length === 0 ? `found no version of ${wanted}` : undefined
        },
      },
      {
        key: '?backup',
        ask: 'From which date?',
        when: () => asksHow,
        choices(given) {
          const what = whatOf(given)
          const dates = what === 'version' ? versionChoices(file!) : dateChoices(candidates, what)
          return datesToOffer(command, autopilot, serviceOf(given), {what, file}, dates)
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

  const what = whatOf(answers)
  const [backup] = answers['?backup'] ?? []
  const [to] = answers['?to'] ?? []
  const chosen: ChosenFlags = {
    ...(what.startsWith('/') && what !== '/' && {path: what}),
    ...(what === 'in-place' && {'in-place': true}),
    ...(what === 'version' && {'in-place': true, path: file!.path}),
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
  {file, what}: {what: string; file: FileVersions | undefined},
  listed: readonly Choice[],
): Promise<readonly Choice[]> {
  const isMissingOnly = what.startsWith('/')
  const folder = isMissingOnly ? what : '/'
  const scope = {paths: [what === 'version' ? file!.path : folder], isExact: true, isMissingOnly}
  const judge = (request: RestoreRequest) => command.unwrap(chooseForRestore(autopilot, service, request))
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
  const usable = found.filter(({state}) => state !== 'damaged').toSorted((a, b) => b.time - a.time)
  const backups = [preferred, ...usable.filter(({id}) => id !== preferred.id)]
  const canPutBack = !service.isRemoved && autopilot.drivers.source(service).capabilities.partInPlace
  const candidates: Candidate[] = []
  const failures = new Set<string>()
  for (const [index, backup] of backups.entries()) {
    const isSearched = canPutBack && (index < MAX_SEARCHED || backup.heldBy !== undefined)
    const planned = isSearched ? await planMissing({autopilot, service}, backup, '/', true) : undefined
    if (planned?.isErr()) failures.add(planned.error.message)

    candidates.push({backup, missing: planned?.unwrapOr(undefined)?.missing})
  }

  command.progress.stop()
  for (const gap of gaps) await command.warning(gap)

  for (const message of failures) await command.warning(`cannot search for missing files: ${message}`)

  const searched = compact(candidates.map(({missing}) => missing))
  for (const problem of searched[0]?.problems ?? []) await command.warning(problem)
  if (searched.length > 0 && searched.every(({folders}) => folders.length === 0)) {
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
    text: 'An earlier version of one file',
    details: 'moves the current version aside; asks first',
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

function searchVersions(
  autopilot: Autopilot,
  service: ServiceSettings,
  wanted: string,
): ResultAsync<FileVersions, Failure> {
  return chooseForRestore(autopilot, service, {paths: [wanted]})
    .andThen(({verdict}) => findPath(autopilot, service, optionsOf(verdict).at(-1)!.backup, {wanted}))
    .andThen(({path}) => findVersions(autopilot, service, path).map((versions) => ({...versions, path})))
}

function versionChoices({versions}: Versions): Choice[] {
  return versions.map(({backup, sizeBytes}, index) => {
    const notes = [formatSize(sizeBytes), index === 0 && 'newest version', problemOf(backup) && 'has a problem'].filter(
      Boolean,
    )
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
