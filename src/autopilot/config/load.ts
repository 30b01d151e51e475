import fs from 'node:fs'
import path from 'node:path'
import {err, ok, ResultAsync, safeTry, type Result} from 'neverthrow'
import {approvedProject, approvedVersion} from '../../config/approved-copy.js'
import {AUTOPILOT_FILE, isFile} from '../../config/autopilot-files.js'
import {guardFile, guardSecretFile} from '../../config/file-guard.js'
import type {Violation} from '../../config/format/cross-checks.js'
import {keysAt} from '../../config/format/known-keys.js'
import {parseChecked, parseEach} from '../../config/format/parse-checked.js'
import {configFolder, stateFolder, type AppEnvironment} from '../../config/locations.js'
import {problemLine, problemsFailure, type ConfigProblem} from '../../config/problem.js'
import {approvedDigest} from '../../config/project-approval.js'
import {readText} from '../../config/read-text.js'
import {replaceFile} from '../../config/replace-file.js'
import type {ApprovedProject} from '../../domain/access/approved-project.js'
import {defined} from '../../domain/defined.js'
import {dictionary} from '../../domain/dictionary.js'
import {fail, type Failure} from '../../domain/failure.js'
import {guestLabel} from '../../domain/guest.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import {drillProblems} from '../core/settings/drill.js'
import {dependencyProblems} from '../core/settings/health-check.js'
import type {KnownGuest} from '../core/settings/known-guest.js'
import {storedName, type AutopilotSettings} from '../core/settings/settings.js'
import type {ConfigSnapshot} from '../core/settings/snapshot.js'
import {CLUSTER_EXPORT, copyTargets, destinationsOf, storesFiles} from '../core/settings/target.js'
import {CHANNELS} from '../notifications/channels/list.js'
import {CHECKS} from '../platforms/check-kinds.js'
import {esxiProblems} from '../platforms/esxi/config.js'
import {PRESET_NAMES} from '../platforms/files/presets.js'
import {SERVICES} from '../platforms/service-kinds.js'
import {addressProblems, excludeProblems, unitProblems, type ParsedFile} from './ambiguous-values.js'
import {exportService} from './bundle-service.js'
import {unusedExcept} from './guest-services.js'
import {keyMatchesRemedy} from './key-help.js'
import {autopilotSchema, serviceSchema, type RawAutopilot, type RawService} from './schema.js'
import {autopilotSettings, holdsPlainSecret} from './settings.js'
import {checkFile, checkService} from './validation.js'

const SYSTEM_FOLDER = '/etc/homelab-autopilot'

export interface AutopilotOptions {
  /** The value of `--file`. */
  readonly file: string | undefined
  readonly timeZone: string
  readonly signal: AbortSignal
  /** Text to validate instead of the contents of the config file. */
  readonly text?: string
  /** Unsaved text for the config files in `services.d`, by path, to validate instead. Undefined leaves a file out. */
  readonly serviceTexts?: ReadonlyMap<string, string | undefined>
  /** The cluster's guests, which are needed if the config file has `guests: all`. Absent if they are not known yet. */
  readonly guests?: readonly KnownGuest[]
  /** Called when the config file in the current folder is ignored because the user has not approved it. */
  readonly onUnapproved: (file: string) => void
}

/** Returns the path at which to create a config file if `findAutopilotFile` finds none. */
export function newAutopilotFile(environment: AppEnvironment, file: string | undefined): string {
  const named = file ?? environment.env.HOMELAB_AUTOPILOT_FILE
  return named === undefined
    ? path.join(configFolder(environment), AUTOPILOT_FILE)
    : path.resolve(environment.cwd, named)
}

/** Path of the key that signs backups, relative to the config folder. */
export const SIGNING_KEY = 'secrets/backup-key'

/** Returns the folder for the temporary config files that `autopilot recover` works with. */
export function recoveryFolder(environment: AppEnvironment): string {
  return path.join(stateFolder(environment), 'recovery')
}

/** True for the temporary config file of a recovery. */
export function isRecoveryFile(environment: AppEnvironment, file: string): boolean {
  return file.startsWith(`${recoveryFolder(environment)}${path.sep}`)
}

/** Returns the path of the signing key for a config file. */
export function signingKeyFile(environment: AppEnvironment, file: string): string {
  return path.join(installationFolder(environment, file), SIGNING_KEY)
}

/** Returns the path of the file that remembers which disks and repositories the destinations are. */
export function destinationsFile(environment: AppEnvironment, file: string): string {
  return path.join(installationFolder(environment, file), 'known-destinations.json')
}

/**
 * Returns the folder for files that must outlive the state database. A recovery uses the folder of its temporary config
 * file.
 */
function installationFolder(environment: AppEnvironment, file: string): string {
  return isRecoveryFile(environment, file) ? path.dirname(file) : configFolder(environment)
}

/** True if commands find a config file at this path without `--file`. */
export function isDefaultFile(environment: AppEnvironment, file: string): boolean {
  return [configFolder(environment), SYSTEM_FOLDER].some((folder) => file === path.join(folder, AUTOPILOT_FILE))
}

/** Returns the contents of a config file, or undefined if the file does not exist. */
export function existingText(file: string): string | undefined {
  return fs.existsSync(file) ? readText(file).unwrapOr('') : undefined
}

/**
 * Loads the config file and the `services.d` folder next to it. If `homelab config trust` has saved an approved copy,
 * loads that copy instead, and fails if it is gone.
 * Fails with `not-found` if there is no config file, and with `config-invalid` if a file is unreadable or invalid.
 */
export function loadAutopilot(
  environment: AppEnvironment,
  options: AutopilotOptions,
): ResultAsync<AutopilotSettings, Failure> {
  const settings = readTexts(environment, options).andThen((texts) => parseTexts(texts, environment, options))
  return new ResultAsync(Promise.resolve(settings))
}

/** Returns the settings that a snapshot was taken of, whatever the config files say now. Fails like `loadAutopilot`. */
export function loadSnapshot(
  environment: AppEnvironment,
  {approvedDigest: digest, file, services, text, ...options}: ConfigSnapshot,
  signal: AbortSignal,
): Result<AutopilotSettings, Failure> {
  const texts = {
    file,
    approved: digest === undefined ? undefined : approvedVersion(file, digest, environment),
    text: ok(text),
    isOnDisk: false,
    services: services.map((service) => ({file: service.file, text: ok(service.text)})),
  }
  return parseTexts(texts, environment, {...options, signal})
}

interface FileText {
  readonly file: string
  readonly text: Result<string, ConfigProblem[]>
}

/** The contents of a config file, and of the files in its `services.d`. */
interface ConfigTexts extends FileText {
  readonly approved: ApprovedProject | undefined
  /** False if the text of the config file was not read from that file just now. */
  readonly isOnDisk: boolean
  readonly services: readonly FileText[]
}

function readTexts(environment: AppEnvironment, options: AutopilotOptions): Result<ConfigTexts, Failure> {
  return safeTry(function* () {
    const file = yield* findAutopilotFile(environment, options)
    const approved = approvedProject(file, environment)
    const source = yield* approved?.locate() ?? ok(file)
    const text = options.text === undefined ? read(file, source, environment) : ok(options.text)

    const saved = serviceFiles(source)
    const unsaved = [...(options.serviceTexts?.keys() ?? [])].filter(
      (name) => name !== file && !saved.some((copy) => path.basename(copy) === path.basename(name)),
    )
    const services: FileText[] = []
    for (const copy of [...saved, ...unsaved]) {
      const original = path.join(path.dirname(file), 'services.d', path.basename(copy))
      const replaced = options.serviceTexts?.get(original)
      if (replaced === undefined && options.serviceTexts?.has(original) === true) continue

      services.push({file: original, text: replaced === undefined ? read(original, copy, environment) : ok(replaced)})
    }

    return ok({file, approved, text, isOnDisk: options.text === undefined, services})
  })
}

function parseTexts(
  texts: ConfigTexts,
  environment: AppEnvironment,
  options: Pick<AutopilotOptions, 'guests' | 'signal' | 'timeZone'>,
): Result<AutopilotSettings, Failure> {
  const {approved, file, isOnDisk, text} = texts
  const parse = (crossChecks: (value: unknown) => Violation[]): Result<RawAutopilot, ConfigProblem[]> =>
    text.andThen((content) =>
      parseChecked<RawAutopilot>(content, file, {
        schema: autopilotSchema,
        knownKeys: (at) => keysAt(autopilotSchema, at),
        searchKey: keyMatchesRemedy,
        remedyAt: remedyFor,
        crossChecks,
      }),
    )
  // Skip the file permission check for config text that is not saved yet, because saving sets safe permissions.
  const main = parse(checkFile).andThen((raw) => (isOnDisk ? checkSecretPermissions(file, raw, environment) : ok(raw)))
  const more = texts.services.map((service) => servicesIn(service.file, service.text))
  const problems = [main, ...more].flatMap((result): ConfigProblem[] => (result.isErr() ? result.error : []))
  if (main.isErr() || problems.length > 0) return err(invalid(problems))

  const listed = autopilotSettings(
    main.value,
    more.flatMap((services) => services.unwrapOr([])),
    {
      file,
      approved,
      home: environment.home,
      env: environment.env,
      uid: environment.uid,
      signal: options.signal,
      timeZone: options.timeZone,
    },
    options.guests,
  )
  const hasFiles = destinationsOf(listed).some(({backup}) => storesFiles(backup))
  const isExported = listed.isExportEnabled && (listed.monitoring.cluster || hasFiles)
  const state = listed.stateDir ?? path.join(stateFolder(environment), 'autopilot')
  const settings: AutopilotSettings = {
    ...listed,
    ...(isExported && {clusterExport: exportService(listed, state)}),
    ...defined({omits: omissionOf(main.value, more.length)}),
    ambiguous: ambiguousValues(texts, main.value, more),
    snapshot: () => snapshotOf(texts, options),
  }
  // With the setting `guests: all`, the list of services changes with the cluster. A reference to an unknown service is
  // then only a warning, so that deleting a guest cannot make the config file invalid.
  const areAll = settings.guests === undefined
  const duplicateServices = duplicates(settings.services.map(({name}) => name))
  // The primary destination is named `backup`, so no copy destination may use that name.
  const duplicateDestinations = duplicates(['backup', ...settings.copies.map(({name}) => name)])
  const top = {...main.value.global, ...main.value}
  const written = [...(top.services ?? []), ...more.flatMap((services) => services.unwrapOr([]))]
  const crossFileProblems = [
    ...esxiProblems(top.esxi_hosts ?? [], written),
    ...duplicateServices.map((name) => ({
      message: `there are two services named ${name}`,
      remedy: duplicateNameRemedy(name, options),
    })),
    ...storedNameProblems(settings),
    ...duplicateDestinations.map((name) => ({
      message: `there are two destinations named ${name}`,
      remedy: 'rename one of them in backup.copies',
    })),
    ...dependencyProblems(settings.monitoring.services, areAll).map((message) => ({
      message,
      remedy: 'correct the depends_on setting of the service',
    })),
    ...(areAll ? copyProblems(settings) : []).map((message) => ({
      message,
      remedy: 'correct the entry in backup.copies',
    })),
  ]
  const list = [...(main.value.drills === undefined ? ['global'] : []), 'drills']
  const drills = drillProblems(settings, areAll).map((problem) => ({...problem, path: [...list, ...problem.path]}))
  // Parse the config file again to report the problems in its `drills` section, because only the parser knows their
  // line numbers.
  const located = drills.length === 0 ? undefined : parse(() => drills)
  const all = [
    ...crossFileProblems.map((problem): ConfigProblem => ({file, ...problem})),
    ...(located?.isErr() === true ? located.error : []),
  ]
  if (all.length > 0) return err(invalid(all))

  const {guests} = options
  if (areAll || guests === undefined) return ok(settings)

  const unknown = dependencyProblems(settings.monitoring.services)
  const unused = unusedExcept(guests, top)
  return ok({...settings, warnings: [...settings.warnings, ...unknown, ...copyProblems(settings), ...unused]})
}

function omissionOf({global, ...top}: RawAutopilot, serviceFileCount: number): AutopilotSettings['omits'] {
  const raw = {...global, ...top}
  if (Object.values(raw).every((value) => value === null)) return 'everything'

  const hasList = Array.isArray(raw.services) || raw.guests !== undefined || serviceFileCount > 0
  return hasList ? undefined : 'services'
}

/** @param services the services of each file in `texts.services` */
function ambiguousValues(
  texts: ConfigTexts,
  main: RawAutopilot,
  services: readonly Result<readonly RawService[], unknown>[],
): ConfigProblem[] {
  const ofMain = {file: texts.file, text: texts.text.unwrapOr(''), values: [main]}
  const ofServices = texts.services.map(({file, text}, index): ParsedFile => ({
    file,
    text: text.unwrapOr(''),
    values: services[index]?.unwrapOr([]) ?? [],
  }))
  return [
    ...unitProblems(ofMain, autopilotSchema),
    ...addressProblems(ofMain),
    ...ofServices.flatMap((parsed) => unitProblems(parsed, serviceSchema)),
    ...[ofMain, ...ofServices].flatMap((parsed) => excludeProblems(parsed)),
  ]
}

/**
 * Fails with `config-invalid` for values such as `6M`. Only the commands that check or write the file call this, because
 * a file that does not load would stop all backups and restores.
 */
export function checkUnambiguous({ambiguous = []}: AutopilotSettings): Result<void, Failure> {
  return ambiguous.length === 0 ? ok() : err(invalid(ambiguous))
}

/** The warnings about a config file, including its ambiguous values. */
export function configWarnings(settings: AutopilotSettings): string[] {
  return [...settings.warnings, ...ambiguityWarnings(settings)]
}

export function ambiguityWarnings({ambiguous = []}: AutopilotSettings): string[] {
  return ambiguous.map((problem) => problemLine(problem))
}

function snapshotOf(
  {approved, file, services, text}: ConfigTexts,
  {guests, timeZone}: Pick<AutopilotOptions, 'guests' | 'timeZone'>,
): ConfigSnapshot {
  return {
    file,
    text: text.unwrapOr(''),
    services: services.map((service) => ({file: service.file, text: service.text.unwrapOr('')})),
    timeZone,
    ...defined({approvedDigest: approved?.digest, guests}),
  }
}

/**
 * Finds mistakes in the config file that would prevent backups from being copied, such as a reference to a renamed
 * service.
 */
function copyProblems({copies, services, skipped}: AutopilotSettings): string[] {
  return copies.flatMap((destination) => {
    const {repository, root, server, storage} = destination.backup
    if ((repository ?? root ?? server ?? storage) === undefined) {
      return [`the destination ${destination.name} has no root, repository or storage`]
    }

    return (destination.services ?? []).flatMap((name) => {
      const service = services.find((other) => other.name === name)
      if (service === undefined && name !== CLUSTER_EXPORT && skipped.every((other) => other.name !== name)) {
        return [`the destination ${destination.name} lists ${name}, which is not a service in the config file`]
      }

      const isPossible = service?.backup !== true || copyTargets({copies: [destination]}, [service]).length > 0
      return isPossible
        ? []
        : [
            `the destination ${destination.name} lists the service ${name}, but a Proxmox storage can only hold backups of Proxmox guests`,
          ]
    })
  })
}

/** Finds services that would share their backups with a renamed service, and prune them. */
function storedNameProblems({services, skipped}: AutopilotSettings): {message: string; remedy: Prose}[] {
  const all = [...services, ...skipped]
  return all.flatMap((renamed) =>
    all
      .filter(
        (other) => other !== renamed && [other.name, other.storedAs ?? other.name].includes(renamed.storedAs ?? ''),
      )
      .map((other) => ({
        message: `the backups of ${renamed.name} are stored under the name ${storedName(renamed)}`,
        remedy: `choose another name for the service ${other.name}`,
      })),
  )
}

function duplicates(names: readonly string[]): string[] {
  return names.filter((name, index) => names.indexOf(name) !== index)
}

function duplicateNameRemedy(name: string, {guests = []}: Pick<AutopilotOptions, 'guests'>): string {
  const guest = guests.find(({isGone, service}) => service === name && !isGone)
  return guest === undefined
    ? 'rename one of the services'
    : `rename the service in the config file, because ${guestLabel(guest)} already uses that name`
}

function invalid(problems: readonly ConfigProblem[]): Failure {
  return problemsFailure(
    'config-invalid',
    'autopilot config file',
    problems,
    prose`to check again: ${homelab`autopilot validate`}`,
  )
}

/**
 * Returns the path of the config file that commands use, without reading it. Fails with `not-found` if there is none. A
 * config file in the current folder counts only if the user has approved it.
 */
export function findAutopilotFile(
  environment: AppEnvironment,
  {file, onUnapproved}: Pick<AutopilotOptions, 'file' | 'onUnapproved'>,
): Result<string, Failure> {
  const named = file ?? environment.env.HOMELAB_AUTOPILOT_FILE
  if (named !== undefined) return ok(path.resolve(environment.cwd, named))

  const projectFile = path.join(environment.cwd, AUTOPILOT_FILE)
  const own = newAutopilotFile(environment, undefined)
  const hasProjectFile = isFile(projectFile) && projectFile !== own
  if (hasProjectFile && approvedDigest(projectFile, environment) !== undefined) return ok(projectFile)

  const found = [own, path.join(SYSTEM_FOLDER, AUTOPILOT_FILE), existingText(recoveryPointer(environment)) ?? ''].find(
    (candidate) => fs.existsSync(candidate),
  )
  if (found === undefined) {
    return hasProjectFile
      ? fail('not-found', `the config file ${projectFile} is not approved yet`, {
          hint: prose`To use it: ${homelab`config trust ${projectFile}`}`,
        })
      : fail('not-found', 'no autopilot config file found', {hint: prose`To create one: ${homelab`autopilot init`}`})
  }

  if (hasProjectFile) onUnapproved(projectFile)
  return ok(found)
}

/** True if there is no config file at all, not even one that waits for its approval. */
export function lacksAutopilotFile(environment: AppEnvironment, file: string | undefined): boolean {
  const found = findAutopilotFile(environment, {file, onUnapproved() {}})
  return found.isErr() && !isFile(path.join(environment.cwd, AUTOPILOT_FILE))
}

/**
 * Remembers the temporary config file of a disaster recovery. Commands such as `runs` and `resume` use it until the
 * real config file is installed.
 */
export function rememberRecoveryFile(environment: AppEnvironment, file: string | undefined): void {
  const pointer = recoveryPointer(environment)
  if (file === undefined) return fs.rmSync(pointer, {force: true})

  fs.mkdirSync(path.dirname(pointer), {recursive: true, mode: 0o700})
  replaceFile(pointer, file, environment.unique())
}

function recoveryPointer(environment: AppEnvironment): string {
  return path.join(stateFolder(environment), 'recovery-config-path')
}

/**
 * Reads a config file after checking that other users cannot change it.
 * @param source the path to read: the saved copy that the user approved, or the file itself
 */
function read(file: string, source: string, {uid}: AppEnvironment): Result<string, ConfigProblem[]> {
  try {
    const problems = guardFile(fs.existsSync(file) ? file : source, uid)
    if (problems.length > 0) return err(problems)
    return readText(source, file).mapErr(({hint = '', message}) => [{file, message, remedy: hint}])
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code ?? String(error)
    const missing = code === 'ENOENT'
    return err([
      {
        file,
        message: missing ? 'does not exist' : `cannot be read (${code})`,
        remedy: missing ? prose`to create it: ${homelab`autopilot init`}` : 'check the permissions of the file',
      },
    ])
  }
}

function checkSecretPermissions<T>(file: string, value: T, {uid}: AppEnvironment): Result<T, ConfigProblem[]> {
  const open = holdsPlainSecret(value) && fs.existsSync(file) ? guardSecretFile(file, uid) : []
  return open.length > 0 ? err(open) : ok(value)
}

/** Returns the paths of the files in the `services.d` folder next to a config file. */
export function serviceFiles(file: string): string[] {
  const folder = path.join(path.dirname(file), 'services.d')
  if (!fs.existsSync(folder)) return []
  return fs
    .readdirSync(folder)
    .filter((name) => /^[^.].*\.ya?ml$/.test(name))
    .sort()
    .map((name) => path.join(folder, name))
}

/** Reads the services from a file in `services.d`, which may contain one service, a list, or several YAML documents. */
function servicesIn(
  file: string,
  content: Result<string, ConfigProblem[]>,
): Result<readonly RawService[], ConfigProblem[]> {
  return content
    .andThen((text) =>
      parseEach<RawService>(text, file, {
        schema: serviceSchema,
        knownKeys: (at) => keysAt(serviceSchema, at),
        searchKey: (key, at) => keyMatchesRemedy(key, ['services', 0, ...at]),
        remedyAt: remedyFor,
        crossChecks: (value) => checkService(value),
      }),
    )
    .map(({values}) => values)
}

const OTHER_HYPERVISORS = 'add an ESXi host under "esxi_hosts", and VMs on other hypervisors under "services"'

const REMEDIES = dictionary<string>({
  address: 'use a host name or IP address without https://, e.g. esx1.lan',
  alert_cooldown: 'use a duration, e.g. 1h',
  backup_paths: 'use absolute paths, e.g. /etc',
  duration: 'use a duration, e.g. 2h',
  external_url: 'use e.g. https://cloud.example.org',
  format: 'use json, slack, discord, telegram or gotify',
  host: 'use e.g. root@pve1',
  hypervisor: `use "proxmox" or e.g. {host: pve1}; ${OTHER_HYPERVISORS}`,
  interval: 'use a duration, e.g. 60s',
  log_file: 'use an absolute path, e.g. /var/log/homelab-autopilot.log',
  name: 'use letters, digits, dots, dashes and underscores',
  on: 'use failure, success, all, or event names such as backup_failed',
  plugin: 'use the name of a program in plugins.d, without its folder',
  path: 'use an absolute path, e.g. /mnt/backups',
  read_back: 'use a percentage or a size per month, e.g. 25% or 50GB, or 0 for none',
  root: 'use an absolute path, e.g. /mnt/backups, or the key "repository" for a restic URL',
  schedule: 'use e.g. "03:30", "sun 03:30", "daily", or a cron line',
  steps: 'use plain text for a manual step, or e.g. {restore: nextcloud} for a restore',
  sqlite: 'use a file name, e.g. db.sqlite3',
  state_dir: 'use an absolute path',
  timeout: 'use a duration, e.g. 10s',
  timezone: 'use a time zone name, e.g. Europe/Berlin',
  uplink: 'use e.g. 1.1.1.1:443',
  url: 'use e.g. https://cloud.lan',
})

function listed(names: readonly string[]): string {
  return `${names.slice(0, -1).join(', ')} or ${names.at(-1)}`
}

function remedyFor(path: readonly PropertyKey[]): string | undefined {
  const names = path.filter((part) => typeof part === 'string')
  const last = String(names.at(-1))
  if (last === 'type' && names.at(-2) === 'hypervisor') return `use "proxmox"; ${OTHER_HYPERVISORS}`
  if (last === 'type') {
    if (names.includes('health_checks')) {
      const configurable = CHECKS.filter(({settings}) => settings !== undefined)
      return `use ${listed(configurable.map(({type}) => type))}`
    }

    return `use ${listed(names.includes('notifications') ? CHANNELS.map(({type}) => type) : [...SERVICES.map(({type}) => type), ...PRESET_NAMES])}`
  }

  return REMEDIES[last]
}
