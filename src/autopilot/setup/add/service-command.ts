import path from 'node:path'
import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import type {Typed} from '../../../cli/ask-missing.js'
import {textFlag, textsFlag} from '../../../cli/flags.js'
import type {Question} from '../../../cli/terminal/questions.js'
import {defined} from '../../../domain/defined.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {homelab, prose, type Prose} from '../../../domain/text/advice.js'
import {counted} from '../../../domain/text/lines.js'
import type {Secret} from '../../../domain/text/secret.js'
import {expiredAt} from '../../backup/prune.js'
import {checkNotAdopting} from '../../backup/removed.js'
import {unsupportedExclude} from '../../backup/unsupported-excludes.js'
import {draftText} from '../../config/draft.js'
import type {Insertion} from '../../config/insert.js'
import type {Autopilot} from '../../core/autopilot.js'
import {isWithin, linkFreePaths, localPath} from '../../core/programs/paths.js'
import {addressOf, hostOf} from '../../core/programs/remote-host.js'
import {checkTar} from '../../core/programs/system.js'
import {sshAddress} from '../../core/settings/fields.js'
import {validName} from '../../core/settings/known-guest.js'
import type {AutopilotSettings, ServiceSettings} from '../../core/settings/settings.js'
import {primaryTarget, storesFiles, targetsOf} from '../../core/settings/target.js'
import {confined} from '../../platforms/files/confinement/confinement.js'
import {chooseLogin} from '../../platforms/files/host-login.js'
import type {Fields} from '../../platforms/service-kind.js'
import {chooseBackend} from '../init/backend.js'
import {AddCommand, addFlags, checkName, type Addition} from './command.js'
import {PendingPassword} from './copy.js'
import {checkDestination} from './destination-check.js'
import {parseRoot, rootSetting, type DestinationAddress} from './destination.js'
import {checkReadable} from './folders.js'
import {refusalOf, rootQuestions, typedAnswer, unanswered} from './questions.js'
import {repositoryPassword, rootLoginFlags} from './repository-password.js'
import {findSnapshotFolders, offerSnapshotExclusion} from './snapshots.js'

export const serviceFlags = {
  name: textFlag('Name of the new service. Default: the name of the folder.', 'NAME'),
  host: textFlag(
    'SSH host that has the folder, e.g. ops@nas. sudo is used there if it needs no password. Default: this machine.',
    'HOST',
  ),
  exclude: textsFlag('Exclude files by a name pattern such as *.tmp, or an absolute path. Can be repeated.', 'PATTERN'),
  root: textFlag(
    'Folder or restic repository in which to store file backups. Required for the first folder.',
    'DESTINATION',
  ),
  ...rootLoginFlags,
  ...addFlags,
}

export interface ServiceFlags {
  readonly name?: string | undefined
  readonly host?: string | undefined
  readonly exclude?: readonly string[] | undefined
  readonly root?: string | undefined
  readonly 'password-file'?: string | undefined
  readonly 'environment-file'?: string | undefined
}

/** The properties of a new service that depend on whether it is a folder or a Compose project. */
export interface NewService {
  readonly noun: string
  readonly type: string
  readonly folder: string
  readonly name: string
  readonly settings: Fields
  /** True if a service on the same host already backs up the same data. */
  isSame(service: ServiceSettings): boolean
}

/** Base class for the `autopilot add` commands that add a service with file backups. */
export abstract class AddServiceCommand extends AddCommand {
  /** The password that the user has given for the repository in `--root`. */
  private password: Secret | undefined
  /** True if the config file already says where to store file backups. */
  private hasRoot = false

  /** Returns the prompt for the new service's path. Used only if the command line gives no path. */
  protected abstract pathQuestion(host: string | undefined): Question

  /** Describes the service for a path that the user has entered. */
  protected abstract newService(typed: string, flags: ServiceFlags): NewService

  /** Returns the flags with the login that the new service will use. `--skip-test` contacts no host. */
  protected async withLogin<F extends ServiceFlags & {'skip-test': boolean}>(flags: F): Promise<F> {
    if (flags.host === undefined || flags['skip-test']) return flags
    return {...flags, host: await chooseLogin(flags.host, this.programs, (text) => this.note(text))}
  }

  protected override async questions(typed: Typed): Promise<readonly Question[]> {
    if (this.container === undefined) this.unwrap(await this.checkThisMachine())

    const given = typed.flags as ServiceFlags
    // The answers are tried with the login that `withLogin` will choose and report.
    const isAsked = given.host !== undefined && typed.args['path'] === undefined
    const flags = isAsked ? {...given, host: await chooseLogin(given.host, this.programs, () => {})} : given
    const hasRoot = flags.root !== undefined || (this.hasConfig() && storesFiles((await this.fileSettings()).backup))
    const refusal = async (folder: string, root: string | undefined): Promise<string | undefined> => {
      const parsed = this.rootOf(root)
      if (parsed.isErr()) return refusalOf(parsed)
      if (this.initialText !== undefined || !this.hasConfig()) this.startConfig(parsed.value, 'files')

      // The name is asked separately, and a taken one must not count against the folders.
      const trial = {...flags, root, name: 'new-service'}
      return this.refusal(this.serviceAddition(this.newService(folder, trial), trial), typed.flags)
    }

    const folder: Question = {
      ...this.pathQuestion(hostFlag(flags)),
      refusal: async (answer) => (hasRoot ? refusal(answer, flags.root) : undefined),
    }
    const name: Question = {
      ...typedAnswer,
      key: '--name',
      ask: 'Name for its backups:',
      usual: (answers) => serviceName(localPath(answers['path']?.[0] ?? '', this.environment)),
    }
    const questions = [
      ...(typed.args['path'] === undefined ? [folder, name] : []),
      ...(hasRoot ? [] : rootQuestions((root, answers) => refusal(answers['path']![0]!, root))),
    ]
    return unanswered(questions, typed)
  }

  private startConfig(root: DestinationAddress | undefined, backend: 'files' | 'restic'): void {
    // `rootInsertions` adds a repository together with its password.
    const choices = this.isEncrypted(root) ? {password: {}} : {root: root?.address, backend}
    this.initialText = draftText(undefined, choices)
  }

  private isEncrypted(root: DestinationAddress | undefined): boolean {
    return (root?.repository ?? this.password) !== undefined
  }

  /**
   * Prepares a new config file if there is none. Ends the command with the complete command line if nothing says where
   * the backups go.
   */
  protected async prepareConfig(flags: ServiceFlags & {'dry-run': boolean}): Promise<void> {
    const {environment, programs, prompt} = this
    if (this.container === undefined) this.unwrap(await this.checkThisMachine())

    const hasConfig = this.hasConfig()
    this.hasRoot = hasConfig && storesFiles((await this.fileSettings()).backup)
    const root = this.unwrap(this.rootOf(flags.root))
    if (root === undefined && !this.hasRoot) {
      const line = homelab`${this.commandWords} ${this.argv} --root ~/backups`
      this.fail('usage', 'no folder for the backups is set yet', {
        hint: prose`Name one, preferably on another disk: ${line}`,
      })
    }

    if (this.hasRoot && (flags['password-file'] ?? flags['environment-file']) !== undefined) {
      this.fail('usage', '--password-file and --environment-file are only for the first --root', {
        hint: 'Omit them: the config file already says where to store file backups',
      })
    }

    if (root === undefined || this.hasRoot) return

    const request = {destination: root, flag: '--password-file', file: flags['password-file'], flags} as const
    this.password = await repositoryPassword(this, programs, request)
    if (hasConfig) return

    const choice = {
      root: root.key === 'root' ? root.address : undefined,
      backend: this.isEncrypted(root) ? ('restic' as const) : undefined,
      storesFiles: true,
      isAsked: prompt.possible && !flags['dry-run'],
      uid: environment.uid,
    }
    this.startConfig(root, await chooseBackend(this, choice, programs))
  }

  /** Returns the absolute path of the folder on its host. */
  protected folderOf(typed: string, flags: ServiceFlags): string {
    const host = hostFlag(flags)
    if (host === undefined) {
      const folder = localPath(typed, this.environment)
      this.refuseIfDeployed(folder, 'To back up the folder over SSH, add --host USER@HOST')
      return folder
    }

    if (!sshAddress.safeParse(host).success) {
      this.fail('usage', `--host: invalid value "${host}"`, {hint: 'Use an SSH address such as root@nas'})
    }

    if (!typed.startsWith('/')) this.fail('usage', `a path on ${host} must be absolute, but ${typed} is not`)
    return path.posix.resolve(typed)
  }

  /** Parses `--root`. A folder in the autopilot's container is not on this machine, and gets no drive letter. */
  private rootOf(typed: string | undefined): Result<DestinationAddress | undefined, Failure> {
    if (typed === undefined) return ok(undefined)

    const isInContainer = this.container !== undefined && typed.startsWith('/')
    return isInContainer ? ok({key: 'root', address: path.posix.resolve(typed)}) : parseRoot(typed, this.environment)
  }

  /** Ends the command if an exclude pattern is not supported, and shows how to write it. */
  private checkExcludes({folder}: NewService, flags: ServiceFlags): void {
    const {cwd, home} = this.environment
    const isLocal = hostFlag(flags) === undefined
    for (const pattern of flags.exclude ?? []) {
      // The shell completes paths from the current folder, while a Compose file spells them from its own.
      const isFromCwd = isLocal && isWithin(path.resolve(cwd, pattern), folder)
      const unsupported = unsupportedExclude(pattern, isFromCwd ? cwd : folder, isLocal ? home : undefined)
      if (unsupported !== undefined) this.fail('usage', unsupported.message, {hint: unsupported.hint})
    }
  }

  /** Offers to exclude the snapshot folders of a new service, and then tests and saves it. */
  protected async addService(service: NewService, flags: ServiceFlags & {'dry-run': boolean; 'skip-test': boolean}) {
    const addition = this.serviceAddition(service, flags)
    if (flags['skip-test']) return this.add(addition, flags)

    const autopilot = await this.openWith(await this.settingsWith(addition), 'read')
    const added = autopilot.settings.services.find(({name}) => name === service.name)!
    const folders = await findSnapshotFolders(added, confined(autopilot, added).programs)
    const patterns = await offerSnapshotExclusion(this, folders, !flags['dry-run'])
    if (patterns.length === 0) return this.add(addition, flags)

    const exclude = [...(flags.exclude ?? []), ...patterns]
    return this.add(this.serviceAddition(service, {...flags, exclude}), flags)
  }

  protected serviceAddition(service: NewService, flags: ServiceFlags): Addition {
    this.checkExcludes(service, flags)
    const {folder, name, noun, settings, type} = service
    const host = hostFlag(flags)
    const address = addressOf(host === undefined ? undefined : hostOf(host))
    const root = this.unwrap(this.rootOf(flags.root))
    const needsPassword = root?.repository !== undefined && !this.hasRoot
    const password =
      this.password ?? (needsPassword ? new PendingPassword(root.address, this.environment).value : undefined)
    const variables = flags['environment-file'] && localPath(flags['environment-file'], this.environment)
    const entry = {name, type, ...defined({host}), ...settings, ...defined({exclude: flags.exclude})}
    return {
      noun,
      name,
      secrets: defined({repository_password: password}),
      insertions(current, secretKeys) {
        const same = current.services.find((other) => addressOf(other.host) === address && service.isSame(other))
        if (same !== undefined) {
          return fail('already-exists', `${folder} already belongs to the service ${same.name}`, {
            hint: prose`To change that service: ${homelab`autopilot edit`}`,
          })
        }

        return checkName('service', name, [...current.services, ...current.skipped])
          .andThen(() => rootInsertions(current, root, {...secretKeys, ...defined({environment_file: variables})}))
          .map((insertions) => [...insertions, {keys: ['services'], value: [entry]}])
      },
      test: (autopilot, _, warnings) => this.testService(service, autopilot, warnings),
      next: ['back it up now', homelab`autopilot backup run ${name}`],
    }
  }

  private testService(
    {folder, name}: NewService,
    autopilot: Autopilot,
    warnings: Prose[],
  ): ResultAsync<string, Failure> {
    const {drivers, programs, settings} = autopilot
    const service = settings.services.find((candidate) => candidate.name === name)!
    const isDeployed = this.container !== undefined
    return safeTry(async function* () {
      if (!service.backup) {
        return fail('conflict', `${name} would not be backed up on schedule, because backup.enabled is false`, {
          hint: prose`To turn backups on: ${homelab`autopilot edit`}`,
        })
      }

      const inView = confined(autopilot, service).programs
      const [reachable = folder] = yield* linkFreePaths([folder], {host: service.host, programs: inView})
      warnings.push(...(yield* checkReadable(reachable, service.host, inView)))
      if (service.host !== undefined) yield* await checkTar(programs, service.host)

      yield* drivers.source(service).check()
      // If the autopilot runs in its own container, the backup folder is there too, and cannot be checked from this
      // machine.
      if (isDeployed) return ok(`${folder} is readable`)

      const target = primaryTarget(settings, service)
      warnings.push(...(yield* checkDestination(autopilot, target.destination, {services: [service]})))
      const address = yield* (yield* drivers.destination(target)).describe()
      yield* await checkNotAdopting(autopilot, service, folder)
      warnings.push(...expiryWarnings(autopilot, service))
      return ok(`${folder} is readable, and its backups will go to ${address}`)
    })
  }
}

/** A service that is added again has lost its own retention policy, but not its backups. */
function expiryWarnings(autopilot: Autopilot, service: ServiceSettings): Prose[] {
  const expired = targetsOf(autopilot.settings, service).flatMap((target) => {
    const newest = Math.max(...autopilot.catalog.replicas(target).map(({receipt}) => receipt.time))
    return Number.isFinite(newest) ? expiredAt(autopilot, target, newest) : []
  })
  if (expired.length === 0) return []

  const loss = `the retention policy deletes ${counted(expired.length, 'earlier backup')} of ${service.name} after its next backup`
  return [prose`${loss}. To keep them, first change the policy: ${homelab`autopilot edit`}`]
}

/** Returns the default name of the service for a folder. */
export function serviceName(folder: string): string {
  return validName(path.basename(folder), 'folder')
}

/**
 * Returns the SSH host from `--host`, or undefined for this machine. `localhost` also means this machine, as it does in
 * `autopilot init`.
 */
function hostFlag({host}: {readonly host?: unknown}): string | undefined {
  return typeof host === 'string' && host !== 'localhost' ? host : undefined
}

/**
 * Sets the destination of file backups when the first file-based service is added. Fails with `conflict` on an attempt
 * to change it later, because the existing backups would no longer be found.
 * @param login the settings that open a repository
 */
function rootInsertions(
  {backup, copies}: AutopilotSettings,
  root: DestinationAddress | undefined,
  login: Fields,
): Result<Insertion[], Failure> {
  if (root === undefined) return ok([])
  if (storesFiles(backup)) {
    if ([backup.root, backup.repository].includes(root.address)) return ok([])
    return fail('conflict', 'cannot use --root: the config file already says where to store file backups', {
      hint: prose`Omit --root. To store backups in a second destination: ${homelab`autopilot add copy`}`,
    })
  }

  const changesBackend = Object.keys(login).length > 0 && backup.backend !== 'restic'
  // Copies inherit the backend, and restic would not list their archives.
  if (changesBackend && copies.some((copy) => copy.backup.root !== undefined)) {
    return fail('conflict', 'cannot use a restic repository for --root: the config file has "backend: files"', {
      hint: prose`Move that setting to each entry of backup.copies, and set backup.backend to restic: ${homelab`autopilot edit`}`,
    })
  }

  const settings = {...rootSetting(root), ...(changesBackend && {backend: 'restic'}), ...login}
  return ok(Object.entries(settings).map(([key, value]) => ({keys: ['backup', key], value})))
}
