import {createHash, randomUUID} from 'node:crypto'
import path from 'node:path'
import {err, ok, type Result} from 'neverthrow'
import {parseBackupVolume} from '../../domain/backup/backup.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import type {Autopilot} from '../autopilot.js'
import {storageKey, type CopyTarget} from '../settings/copy.js'
import {isGuestService} from '../services/list.js'
import type {BackupSettings, ServiceSettings} from '../settings/settings.js'
import type {BackupStore, FileStore} from '../settings/store.js'
import {checkBackupFolder, doesAnswer} from '../state/backup-folder.js'
import {ArchiveStore} from './archives.js'
import {namedStorage} from './destination.js'
import {GuestBackups} from './guests.js'
import {defined} from '../../domain/defined.js'
import {SigningKey} from './signing.js'
import type {RepositoryMemory} from './restic/repository.js'
import {addressOfFiles, isSamePlace} from './places.js'
import {ResticStore} from './restic/store.js'

const GUEST_TIMEOUT_MS = 12 * 3_600_000
/** Time for a disk or server to answer, which may have been asleep. */
const ANSWER_MS = 20_000

/** The stores for backups of guests and of files. Each is opened on first use. */
export class BackupStores {
  #guests: Promise<Result<BackupStore, Failure>> | undefined
  #files: Result<FileStore, Failure> | undefined
  /** Whether each folder answers. */
  readonly #answers = new Map<string, Promise<boolean>>()
  readonly #copies = new Map<string, Promise<Result<BackupStore, Failure>>>()

  constructor(private readonly autopilot: Autopilot) {}

  /** Returns the store for the backups of a service. Connects to the cluster only for guests. */
  async of(service: Pick<ServiceSettings, 'type'>): Promise<Result<BackupStore, Failure>> {
    if (isGuestService(service)) return (this.#guests ??= this.guests(this.autopilot.settings.backup))
    return (await this.awake(this.autopilot.settings.backup)).andThen(() => this.forFiles())
  }

  /** Fails if the disk or server of a folder does not answer. */
  private async awake(backup: BackupSettings): Promise<Result<void, Failure>> {
    const address = addressOfFiles(backup) ?? ''
    if (!path.isAbsolute(address)) return ok()
    const answer = this.#answers.get(address) ?? doesAnswer(address, ANSWER_MS)
    this.#answers.set(address, answer)
    return (await answer)
      ? ok()
      : fail('unreachable', `${address} does not answer`, {hint: 'Check its disk, or the server that it is on'})
  }

  /** Returns the store for backups of files. Fails also if its disk was removed since it was opened. */
  forFiles(): Result<FileStore, Failure> {
    const {backup} = this.autopilot.settings
    this.#files ??= this.files(backup)
    return this.#files.andThen((store) => this.checkFolder(backup, {accept: false, create: false}).map(() => store))
  }

  /** Returns the store for files with a backup, which may be a copy in a further place. */
  async holding(service: ServiceSettings, placeName: string | undefined): Promise<Result<FileStore, Failure>> {
    const place = this.autopilot.settings.copies.find(({name}) => name === placeName)
    const store = place === undefined ? this.of({type: 'generic'}) : this.forCopies({place, service})
    return (await store) as Result<FileStore, Failure>
  }

  /**
   * Returns the store for the copies of a service. Guests can be backed up again, to another storage of the cluster. Fails if that
   * is where the backups or other copies are: they would count twice, and be deleted by the rules for both.
   */
  async forCopies({place: {backup, name}, service}: Omit<CopyTarget, 'name'>): Promise<Result<BackupStore, Failure>> {
    const {backup: usual, copies} = this.autopilot.settings
    const storage = isGuestService(service) ? storageKey(backup) : undefined
    const isAgain = storage !== undefined
    const awake = isAgain ? ok() : await this.awake(backup)
    if (awake.isErr()) return err(awake.error)
    const isSame = isGuestService(service)
      ? isAgain && storage === (service.storage ?? (usual.server ? storageKey(usual) : namedStorage(usual)))
      : isSamePlace(backup, usual)
    const first = copies.find(
      (other) =>
        other.name === name || (isAgain ? storageKey(other.backup) === storage : isSamePlace(other.backup, backup)),
    )
    if (isSame) return err(noPlace(name, service))
    if (first !== undefined && first.name !== name) return err(noPlace(name, service, first.name))

    const key = `${name} ${isAgain}`
    const opened = this.#copies.get(key) ?? (isAgain ? this.guests(backup, true) : Promise.resolve(this.files(backup)))
    this.#copies.set(key, opened)
    return opened
  }

  private async guests(backup: BackupSettings, isCopy = false): Promise<Result<BackupStore, Failure>> {
    const waitOptions = () => this.autopilot.installation.waitOptions(GUEST_TIMEOUT_MS)
    const isOwnRun = (run: string): boolean => this.autopilot.state.runs(1, run).length > 0
    return (await this.autopilot.cluster()).map(
      (pve) =>
        new GuestBackups(pve, backup, waitOptions, isCopy, (service) => this.storagesOfCopies(service), isOwnRun),
    )
  }

  /** Goes by what is recorded, not by the settings: a place of copies may have been the storage of the backups before. */
  private storagesOfCopies({name}: ServiceSettings): string[] {
    const {settings, state} = this.autopilot
    const storages = (of: string): string[] => state.backups(of).flatMap(({id}) => parseBackupVolume(id)?.storage ?? [])
    const own = storages(name)
    return settings.copies.flatMap((place) => storages(`${name}@${place.name}`)).filter((one) => !own.includes(one))
  }

  /** The command that accepts another folder or repository in the place of a known one, and whether it is running. */
  private accepting(backup: BackupSettings): {readonly accept: boolean; readonly verb: 'copy' | 'run'} {
    const {installation, settings} = this.autopilot
    const isMain = backup === settings.backup
    return {accept: installation.folderUse === (isMain ? 'accept' : 'accept-copies'), verb: isMain ? 'run' : 'copy'}
  }

  /** Repositories on this computer are recognised by their folder. The address may contain a password. */
  private memoryOf(repository: string, backup: BackupSettings): RepositoryMemory {
    const {state} = this.autopilot
    const {accept, verb} = this.accepting(backup)
    const key = `restic ${createHash('sha256').update(repository).digest('hex')}`
    const [damage, read, files, day] = [`${key} damaged`, `${key} read`, `${key} files`, `${key} day`]
    const isHere = path.isAbsolute(repository)
    return {
      verb,
      ...defined({known: isHere || accept ? undefined : state.rootId(key)}),
      remember: (id) => void (isHere || state.setRootId(key, id)),
      get readUntil() {
        return state.lastTime(read)
      },
      set readUntil(value) {
        if (value !== undefined) state.setLastTime(read, value)
      },
      get fileCount() {
        return state.lastTime(files)
      },
      set fileCount(value) {
        if (value !== undefined) state.setLastTime(files, value)
      },
      get readDay() {
        return state.lastTime(day)
      },
      set readDay(value) {
        if (value !== undefined) state.setLastTime(day, value)
      },
      get isDamaged() {
        return state.rootId(damage) === 'yes'
      },
      set isDamaged(value) {
        if (value !== this.isDamaged) state.setRootId(damage, value ? 'yes' : 'no')
      },
    }
  }

  /** Returns the key of this installation, which the first backup makes. A backup without a signature is better than none. */
  key(): SigningKey | undefined {
    const {folderUse, keyFile} = this.autopilot.installation
    try {
      return keyFile === undefined ? undefined : SigningKey.read(keyFile, folderUse !== 'read')
    } catch {
      return undefined
    }
  }

  private checkFolder(
    backup: BackupSettings,
    use: {readonly accept: boolean; readonly create: boolean},
  ): Result<void, Failure> {
    const {backend, repository, root} = backup
    const {verb} = this.accepting(backup)
    const folder = backend === 'restic' && path.isAbsolute(repository ?? '') ? repository : root
    return folder === undefined
      ? ok()
      : checkBackupFolder(folder, this.autopilot.state, {...use, verb, newId: () => randomUUID()})
  }

  private files(backup: BackupSettings): Result<FileStore, Failure> {
    const {installation, programs, settings, timing} = this.autopilot
    const {backend, repository, repositoryPassword, root, variables} = backup
    // A place with a login of its own gets no other.
    const login = variables?.() ?? ok(installation.storageVariables)
    if (login.isErr()) return err(login.error)
    if (root === undefined && (backend === 'files' || repository === undefined)) {
      return err(
        failure('config-invalid', 'no folder chosen for backups of files', {
          hint: `Set backup.root in ${settings.file}, e.g. /mnt/backups`,
        }),
      )
    }

    const {folderUse} = installation
    const {accept} = this.accepting(backup)
    const checked = this.checkFolder(backup, {accept, create: folderUse !== 'read'})
    const address = addressOfFiles(backup) ?? ''
    return checked.map(() =>
      backend === 'files'
        ? new ArchiveStore(
            root ?? '',
            backup,
            programs,
            () => timing.now(),
            this.key(),
            () => this.checkFolder(backup, {accept: false, create: false}),
          )
        : new ResticStore(
            ...([address, repositoryPassword, programs] as const),
            ...([() => randomUUID(), timing, this.memoryOf(address, backup)] as const),
            ...([login.value, this.key()] as const),
          ),
    )
  }
}

/**
 * The failure if there can be no copies in a place, because others are there.
 * @param first the place with the other copies; undefined for the backups themselves
 */
export function noPlace(name: string, service: Pick<ServiceSettings, 'name'>, first?: string): Failure {
  const what = first === undefined ? 'backups' : `copies in ${first}`
  return failure('config-invalid', `${name} is where the ${what} of ${service.name} are, so it has no copies`, {
    hint: `Choose another place for ${name} in backup.copies`,
  })
}
