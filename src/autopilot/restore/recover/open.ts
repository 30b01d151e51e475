import {createHash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {AUTOPILOT_FILE} from '../../../config/autopilot-files.js'
import {configFolder} from '../../../config/locations.js'
import {defined} from '../../../domain/defined.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {homelab, joinProse, prose} from '../../../domain/text/advice.js'
import {recoveryFolder, SIGNING_KEY} from '../../config/load.js'
import {withCleanup} from '../../core/drivers/payload.js'
import type {AutopilotSettings} from '../../core/settings/settings.js'
import {bundleTargets, destinationsOf, PRIMARY} from '../../core/settings/target.js'
import type {BundleIndex} from '../bundle/bundle-index.js'
import type {BackupStorage, Bundle} from '../bundle/bundle.js'
import {readConfig} from '../bundle/collect.js'
import {CONFIG_FILE, GUEST, NODE_FILE, SSH, STORAGE} from '../bundle/mappings.js'
import type {ConfigFile} from '../bundle/portable-config.js'
import {addCommand} from '../bundle/storages.js'
import {smallText} from '../kit/access.js'
import {containerSteps, kitDiskText, withoutContainer} from '../kit/container.js'
import {readKit, type KitContent} from '../kit/file.js'
import {accessesIn, isLoginOf, printedLogins, readFirstBundle} from './kit-access.js'
import {withMoves, withSudo, type Moves} from './moves.js'
import {
  accessFrom,
  backupFolderIn,
  loadConfig,
  readBundle,
  type StoredBundle,
  type RecoveryHost,
} from './read-bundle.js'
import type {RecoverySource} from './types.js'
import {adaptConfig, tryWriting, installSsh, writeFiles} from './working-config.js'

/**
 * A temporary config file that lists the guests to recover. The setting `guests: all` cannot find them, because the new
 * cluster is still empty.
 */
const GUESTS_FILE = 'services.d/recovered-guests.yaml'
const STORED_GUESTS_FILE = 'services.d/recovered-stored-guests.yaml'
const CHECK_KIT = 'Check the recovery kit for typing errors. If the backup disk has another path now, add --from FOLDER'

interface Installed {
  /** Path of the installed config file. */
  readonly configFile: string
  /** Config files and secrets that were not installed, because a file with different contents already exists. */
  readonly kept: readonly string[]
}

export interface OpenedRecovery {
  readonly bundle: Bundle
  /**
   * Path of the temporary config file that is used during the recovery: a copy of the backed-up config, adapted to the
   * new cluster. The path stays the same when the recovery is repeated.
   */
  readonly configFile: string
  /**
   * Installs the recovered config, secrets and backup signing key at their default paths. Safe to repeat. Returns
   * undefined if there is no config to install.
   * @param edit transforms the text of each config file
   * @param mayUpdate true to replace config files that an earlier attempt installed, unless the user has edited them
   */
  install(edit: (text: string) => string, mayUpdate: boolean): Result<Installed | undefined, Failure>
  /** Writes new paths into the temporary config and the one to install. Absent if no config will be installed. */
  readonly move?: (moves: Moves) => ResultAsync<OpenedRecovery, Failure>
}

/**
 * Reads the newest intact recovery bundle, and writes a temporary config for the recovery into a private folder. Fails
 * with `not-found` if there is no bundle, with `refused` if it cannot be verified, and with `config-invalid` if the
 * recovery kit was mistyped.
 */
export function openRecovery(
  host: RecoveryHost,
  source: Exclude<RecoverySource, {deployed: true}>,
): ResultAsync<OpenedRecovery, Failure> {
  const {environment} = host
  return safeTry(async function* () {
    if ('kit' in source) {
      const kit = yield* readKit(path.resolve(environment.cwd, source.kit))
      if (source.from === undefined) return openKit(host, kit, CHECK_KIT)

      return openKit(host, kit, undefined, backupFolderIn(path.resolve(environment.cwd, source.from)))
    }

    if ('storage' in source) return openStorage(host, source.storage)

    const existing = await loadConfig(host, host.file)
    const settings = existing.unwrapOr(undefined)
    if (settings !== undefined && destinationsOf(settings).some(({name}) => name === source.from)) {
      return openNamed(host, settings, source.from)
    }

    return openKit(host, yield* await accessFrom(source.from, host, existing))
  })
}

/** Starts a recovery from a Proxmox storage alone, with an empty bundle and a config file that only names the storage. */
function openStorage(host: RecoveryHost, storage: string): ResultAsync<OpenedRecovery, Failure> {
  return safeTry(async function* () {
    const context = await host.contextName(host.context)
    const folder = workingFolder(host, `storage ${storage} ${context}`)
    const stored = bundleInKit({config: {[AUTOPILOT_FILE]: JSON.stringify({backup: {storage}, guests: 'all'})}})
    const bundle = yield* unpackBundle(host, folder, stored, [])
    const configFile = yield* writeWorkingConfig(host, folder, stored.index.config.map(CONFIG_FILE.fromStored), bundle)
    return ok({bundle, configFile, install: () => ok(undefined)})
  })
}

/**
 * Starts a recovery from a destination that is named in this machine's config file. That config file is newer than the
 * backed-up one, so it stays in use and is not replaced.
 */
function openNamed(
  host: RecoveryHost,
  settings: AutopilotSettings,
  name: string,
): ResultAsync<OpenedRecovery, Failure> {
  const {environment} = host
  return safeTry(async function* () {
    const target = bundleTargets(settings).find(({destination}) => destination.name === name)
    if (target === undefined) {
      const hint =
        'Only folders and restic repositories hold a recovery bundle. No bundle is stored if backup.export_cluster is false'
      return fail('not-found', `--from: ${name} holds no recovery bundle (config backup)`, {hint})
    }

    const autopilot = await host.open(settings)
    const stored = yield* readBundle(host, autopilot, target)
    const {files} = yield* readConfig(autopilot, environment, true)
    const key = smallText(autopilot.installation.keyFile) ?? stored.index.signingKey
    const context = await host.contextName(host.context ?? settings.context)
    const folder = workingFolder(host, `${settings.file} ${name}`)
    const bundle = {...(yield* unpackBundle(host, folder, stored, [])), destination: name, lacks: stored.skipped}
    const configFile = yield* writeWorkingConfig(
      host,
      folder,
      [...adaptConfig(files, context), ...keyFiles(key)],
      bundle,
    )
    return ok({bundle, configFile, install: () => ok({configFile: settings.file, kept: []})})
  })
}

/**
 * Opens the first destination of a recovery kit that still exists.
 * @param advice the hint to show if no destination can be opened
 * @param from a folder that replaces the kit's addresses
 */
function openKit(
  host: RecoveryHost,
  kit: KitContent,
  advice?: string,
  from?: string,
): ResultAsync<OpenedRecovery, Failure> {
  const {environment} = host
  const folder = workingFolder(host, from ?? kit.repository ?? kit.folder ?? JSON.stringify(kit.config))
  const knownKey = kit.signing_key ?? smallText(path.join(configFolder(environment), SIGNING_KEY))
  return safeTry(async function* () {
    const removeSsh = yield* installSsh(kit, environment)
    const read = await readFirstBundle(host, folder, accessesIn(kit, from), keyFiles(knownKey))
    // If the backup of the configuration cannot be found, use the copy of the config files in the recovery kit.
    const isLost = read.isErr() && read.error.kind === 'not-found' && kit.config !== undefined
    // If no destination opened, remove the SSH settings that were added from the recovery kit. Otherwise a mistyped key
    // or host name would take precedence over the corrected one on the next try.
    if (read.isErr() && !isLost) yield* removeSsh()

    const opened = isLost ? undefined : yield* read.mapErr((failed) => withAdvice(failed, kit, advice))
    const stored = opened?.stored ?? bundleInKit(kit)
    const {destination, signingKey = knownKey} = stored.index
    const config = stored.index.config.map(CONFIG_FILE.fromStored)
    const saved = yield* settingsIn(host, folder, config)
    const position = destinationsOf(saved).findIndex(({name}) => name === destination)
    const context = await host.contextName(host.context)
    const printed = printedLogins(kit, saved, stored.index.lacks)
    const logins = opened === undefined ? printed : [...printed, {...opened.access, position}]
    const adapted = [...adaptConfig(config, context, logins), ...keyFiles(signingKey)]
    const installed = await loadConfig(host, path.join(configFolder(environment), AUTOPILOT_FILE)).unwrapOr(undefined)
    const files = edited(adapted, (text) => withSudo(text, installed?.services ?? []))

    // Do not report credentials as missing that the user has supplied to start the recovery.
    const lacks = stored.index.lacks.filter((lack) => !logins.some((login) => isLoginOf(login.position, lack)))
    const bundle = {
      ...(yield* unpackBundle(host, folder, stored, kit.storages ?? [])),
      lacks: [...lacks, ...stored.skipped],
      warnings: opened?.warnings ?? [],
    }
    const move = (moves: Moves): ResultAsync<OpenedRecovery, Failure> => {
      const moved = edited(files, (text) => withMoves(text, moves, saved))
      const install: OpenedRecovery['install'] = (edit, mayUpdate) =>
        installFiles(host, folder, edited(moved, edit), mayUpdate)
      return writeWorkingConfig(host, folder, moved, bundle).map((configFile) => ({bundle, configFile, install, move}))
    }

    return move({})
  })
}

/** Installs config files, and keeps a copy in the working folder, by which a retry recognizes unedited ones. */
function installFiles(
  {environment}: RecoveryHost,
  folder: string,
  files: readonly ConfigFile[],
  mayUpdate: boolean,
): Result<Installed, Failure> {
  const [target, record] = [configFolder(environment), path.join(folder, 'installed')]
  const isUnedited = (file: ConfigFile): boolean => {
    const earlier = smallText(path.join(record, file.path))
    return earlier !== undefined && earlier === smallText(path.join(target, file.path))
  }

  const settings = files.filter((file) => isSettings(file))
  return safeTry(function* () {
    yield* writeFiles(target, mayUpdate ? settings.filter(isUnedited) : [], 'replace', environment)
    const kept = yield* writeFiles(target, files, 'keep', environment)
    const written = settings.filter((file) => !kept.includes(path.join(target, file.path)))
    yield* writeFiles(record, written, 'replace', environment)
    return ok({configFile: path.join(target, AUTOPILOT_FILE), kept})
  })
}

function edited(files: readonly ConfigFile[], edit: (text: string) => string): ConfigFile[] {
  return files.map((file) => (isSettings(file) ? {...file, text: edit(file.text)} : file))
}

function withAdvice(failed: Failure, kit: KitContent, advice: string | undefined): Failure {
  if (advice === undefined || failed.kind === 'interrupted' || failed.kind === 'terminated') return failed

  const {container, folder, repository = folder} = kit
  const isAbsent = repository?.startsWith('/') === true && (failed.kind === 'not-found' || !fs.existsSync(repository))
  if (container !== undefined && isAbsent) {
    const steps = containerSteps(container, {hasExports: true, storages: []}).map(
      ({command, why}, index) => prose`${index + 1}. ${why}: ${command}`,
    )
    const where = `That folder is on ${kitDiskText(container)}. If the container still runs, you need only the last step.`
    return {...failed, hint: joinProse([where, ...steps, withoutContainer(container, kit)], '\n')}
  }

  const server = kit.storages?.find(({type}) => type === 'pbs')?.storage
  const lastResort =
    server !== undefined &&
    prose`If only the storage ${server} survived, add it as the kit describes it, and run: ${homelab`autopilot recover --storage ${server}`}`
  return {...failed, hint: joinProse([advice, failed.hint, lastResort], '. ')}
}

/** Builds a recovery bundle from the config files embedded in a recovery kit. */
function bundleInKit({config = {}}: KitContent): StoredBundle {
  const index: BundleIndex = {
    version: 1,
    destination: PRIMARY,
    config: Object.entries(config).map(([file, text]) => ({path: file, text})),
    guests: [],
    storages: [],
    lacks: [],
  }
  return {index, time: Date.now(), exportFiles: new Map(), skipped: []}
}

/**
 * Writes the files for manual recovery steps into the working folder: the nodes' system files and the storage secrets.
 */
function unpackBundle(
  {environment}: RecoveryHost,
  folder: string,
  {exportFiles, index, time}: StoredBundle,
  fromKit: BundleIndex['storages'],
): Result<Bundle, Failure> {
  const {auditIgnore, context, deployment, destination, home, lacks} = index
  const nodeFiles = (index.nodeFiles ?? []).map(NODE_FILE.fromStored)
  const files: ConfigFile[] = nodeFiles.map((file) => ({
    path: `nodes/${file.node}${file.path}`,
    text: file.base64,
    binary: 'data',
  }))
  const secretFile = (name: string, text: string): string => {
    files.push({path: `storages/${name}`, text})
    return path.join(folder, 'storages', name)
  }

  const names = new Set([...fromKit, ...index.storages].map(({storage}) => storage))
  const storages = [...names].map((name): BackupStorage => {
    const [printed, saved] = [fromKit, index.storages].map((list) => list.find(({storage}) => storage === name))
    const storage = STORAGE.fromStored({...printed, ...saved} as BundleIndex['storages'][number])
    return {...storage, command: addCommand(storage, secretFile)}
  })
  const known = context && {endpoints: context.endpoints, ssh: SSH.fromStored(context.ssh ?? {})}
  const nodeFolder = nodeFiles.length === 0 ? undefined : path.join(folder, 'nodes')
  return writeFiles(folder, files, 'replace', environment).map(() => ({
    time,
    destination,
    exportFiles,
    guests: index.guests.map(GUEST.fromStored),
    storages,
    lacks,
    ...defined({auditIgnore, context: known, deployment, home, nodeFolder}),
  }))
}

function writeWorkingConfig(
  host: RecoveryHost,
  folder: string,
  files: readonly ConfigFile[],
  {guests}: Bundle,
): ResultAsync<string, Failure> {
  return safeTry(async function* () {
    const settings = yield* settingsIn(host, folder, files)
    for (const file of [GUESTS_FILE, STORED_GUESTS_FILE]) {
      yield* tryWriting(folder, () => fs.rmSync(path.join(folder, file), {force: true}))
    }

    yield* writeFiles(folder, [...files, ...guestFiles(GUESTS_FILE, settings, guests)], 'replace', host.environment)
    return ok(path.join(folder, AUTOPILOT_FILE))
  })
}

/**
 * Adds the guests that were found on the storages to the temporary config. Fails with `refused` if it cannot be written.
 * @param settings the temporary config, as `openRecovery` wrote it
 */
export function addStoredGuests(
  host: RecoveryHost,
  settings: AutopilotSettings,
  {guests}: Bundle,
): Result<unknown, Failure> {
  const files = guestFiles(STORED_GUESTS_FILE, settings, guests)
  return writeFiles(path.dirname(settings.file), files, 'replace', host.environment)
}

function guestFiles(file: string, {services, skipped}: AutopilotSettings, guests: Bundle['guests']): ConfigFile[] {
  const unlisted = guests
    .filter(({service}) => ![...services, ...skipped].some(({name}) => name === service))
    .map(({service, type, vmid}) => ({name: service, type: type === 'qemu' ? 'vm' : 'lxc', vmid}))
  return unlisted.length === 0 ? [] : [{path: file, text: JSON.stringify(unlisted)}]
}

/**
 * Loads settings from in-memory config files. They are written to a new temporary folder first, so that they cannot
 * overwrite the files of another running recovery.
 */
function settingsIn(
  host: RecoveryHost,
  folder: string,
  files: readonly ConfigFile[],
): ResultAsync<AutopilotSettings, Failure> {
  const scratch = `${folder}-${host.environment.unique()}`
  const settings = files.filter((file) => isSettings(file))
  const loaded = writeFiles(scratch, settings, 'replace', host.environment).asyncAndThen(() =>
    loadConfig(host, path.join(scratch, AUTOPILOT_FILE)),
  )
  return withCleanup(loaded, () => fs.promises.rm(scratch, {recursive: true, force: true}))
}

function isSettings(file: ConfigFile): boolean {
  return file.path === AUTOPILOT_FILE || file.path.startsWith('services.d/')
}

/** Returns the recovery's working folder. Each source has its own. */
function workingFolder({environment}: RecoveryHost, source: string): string {
  return path.join(recoveryFolder(environment), createHash('sha256').update(source).digest('hex').slice(0, 12))
}

function keyFiles(key: string | undefined): ConfigFile[] {
  return key === undefined ? [] : [{path: SIGNING_KEY, text: `${key.trim()}\n`}]
}
