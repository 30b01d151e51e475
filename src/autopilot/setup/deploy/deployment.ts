import {X509Certificate} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {err, ok, okAsync, Result, ResultAsync, safeTry} from 'neverthrow'
import {NodeRoutes} from '../../../cli/node/node-routes.js'
import {localSink, localSource} from '../../../cli/process/local-file.js'
import type {Runtime} from '../../../cli/process/runtime.js'
import {pullFromContainer, pushToContainer} from '../../../cli/shell/container-files.js'
import {NO_AGENT, Ssh} from '../../../cli/shell/ssh.js'
import {AUTOPILOT_FILE, digestOf} from '../../../config/autopilot-files.js'
import type {ContextSettings} from '../../../config/configuration.js'
import {
  forgetDeployment,
  deploymentIdentity,
  recordDeployment,
  type DeploymentRecord,
} from '../../../config/deployments.js'
import {secretsFolder, stateFolder, type AppEnvironment} from '../../../config/locations.js'
import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {guestLabel, type Guest} from '../../../domain/guest.js'
import {ignoreFailure} from '../../../domain/minor-failure.js'
import {shellScript} from '../../../domain/shell/script.js'
import {isLoginKeyRefused} from '../../../domain/shell/ssh-messages.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {awakeTime} from '../../../domain/time/clock.js'
import {until} from '../../../domain/time/until.js'
import type {Pve} from '../../../repositories/pve.js'
import {AddressService} from '../../../services/guest/addresses.js'
import {DeleteService} from '../../../services/guest/delete.js'
import type {WaitOptions} from '../../../services/operation/wait-options.js'
import {CERTIFICATE_FILE} from '../../cli/serve.js'
import {addressesOf} from '../../core/programs/lookup.js'
import {outermost} from '../../core/programs/paths.js'
import {AUTOPILOT_STATE_SECRETS, CREDENTIALS_LINK} from '../../core/secret-paths.js'
import type {AutopilotSettings} from '../../core/settings/settings.js'
import {CLUSTER_EXPORT, destinationsOf, localFolder} from '../../core/settings/target.js'
import {readDisks, tokenOf} from '../../platforms/proxmox/deployed.js'
import {DeployedAccess} from './access.js'
import {findApiRoute} from './api-route.js'
import {isBackupDisk, withoutProtection} from './backup-disk.js'
import {DeployedContainer, PROGRAM} from './container.js'
import {filesToDeploy, loginFiles, publicFiles, FOLDER, PUBLIC_FOLDER, RENEW} from './files.js'
import {aclOf, apiGrants} from './grants.js'
import {DeployedKey} from './key.js'
import {checkSigningKey, NEW_SIGNING_KEY, type Rescue} from './lost-secrets.js'
import {withKitNeeds} from './needs.js'
import {checksumOf} from './program.js'
import {readNeeds} from './read-needs.js'
import {resumeJobs, waitForJobs} from './running-jobs.js'
import linkCredentials from './scripts/link-credentials.sh'
import unpackState from './scripts/unpack-state.sh'
import {moveSecrets} from './secrets-move.js'
import {shareSigningKey} from './signing-key.js'

const PORT = 8417
const ANSWER_MS = 90_000
const STATE = '/root/.local/share/homelab'
const CREDENTIALS = `${FOLDER}-dashboard`
const PACKED = '/var/tmp/homelab-state.tgz'

export interface DeployParts {
  readonly pve: Pve
  /** The settings with which this machine connects to the cluster. */
  readonly context: ContextSettings
  readonly environment: AppEnvironment
  readonly runtime: Runtime
  readonly signal: AbortSignal
  readonly options: WaitOptions
  /** False if the dashboard is served over plain HTTP. */
  readonly tls: boolean
}

interface Deployed {
  readonly url: string
  /** The dashboard token of the deployed autopilot. */
  readonly token: string
  /** SHA-256 of the dashboard's certificate. */
  readonly fingerprint?: string
  readonly version: string
  /** Problems found inside the container, such as missing files or unreachable hosts. */
  readonly problems: readonly string[]
}

interface InstallOptions extends Pick<DeploymentRecord, 'adoptedAt'> {
  /** The path of the standalone Linux binary. */
  readonly file: string
  /** The version of homelab on this machine. */
  readonly version: string
  /** See `ChosenProgram`. */
  readonly sources?: string
  readonly isAdoption: boolean
  /** True to replace the API token and the SSH key, which the backup of a restored container may hold. */
  readonly renews: boolean
  readonly rescue: Rescue
  /** The secret files of this machine that an adoption could not bring back. */
  readonly absent: readonly string[]
}

type Step = readonly [text: string, work: () => Promise<Result<unknown, Failure>> | ResultAsync<unknown, Failure>]

/**
 * Installs the autopilot in a container, or removes it. Each step checks the current state first, so repeating the
 * command resumes an interrupted deployment or upgrades homelab.
 */
export class Deployment {
  readonly #access: DeployedAccess
  readonly #key: DeployedKey

  constructor(
    private readonly parts: DeployParts,
    private readonly settings: AutopilotSettings,
    private readonly container: Guest,
  ) {
    this.#access = parts.pve.service(DeployedAccess)
    this.#key = new DeployedKey(parts, settings, container.name ?? '')
  }

  /**
   * Installs and starts the autopilot in the container.
   */
  async install({
    absent,
    adoptedAt,
    file,
    isAdoption,
    renews,
    rescue,
    sources,
    version: ownVersion,
  }: InstallOptions): Promise<Result<Deployed, Failure>> {
    const {container, parts, settings} = this
    const {context, environment, options, signal} = parts
    const name = container.name ?? ''
    const opened = await openContainer(this.parts, this.container)
    const address = await parts.pve.service(AddressService).first(container, {family: 4})
    if (opened.isErr()) return err(opened.error)
    if (address.isErr()) return err(address.error)

    const needs = await readNeeds(parts.pve, settings, 'deployed-token', parts.runtime.usesDns ? {addressesOf} : {})
    if (needs.isErr()) return err(needs.error)

    const [inside, ip] = [opened.value, address.value.address.address]
    const acl = aclOf(apiGrants(withKitNeeds(needs.value, settings, container.vmid)))
    const digest = digestOf(settings.file)
    const program = {file, sha256: await checksumOf(file), version: ownVersion, ...defined({sources})}
    const record = {...this.identity, digest, program, checksSecrets: true as const, ...defined({adoptedAt})}
    const problems: string[] = []
    let secret: string | undefined
    let login = context
    const readFiles = () => new ResultAsync(filesToDeploy(settings, environment, signal, absent))
    const secureCopy = () => shareSigningKey(inside, environment, options.onWarning).andThen(readFiles)
    const done = await this.carryOut([
      ['install packages', () => inside.installPackages()],
      this.waitStep(inside),
      [
        'test the API addresses',
        () =>
          findApiRoute(parts.pve, context, inside, options.onWarning).map((route) => (login = {...context, ...route})),
      ],
      ['copy the homelab binary', () => copyProgram(inside, program)],
      [
        'prepare the volume for secrets',
        () => moveSecrets({pve: parts.pve, inside, secureCopy, onWarning: options.onWarning}),
      ],
      ['restore the autopilot state', () => this.restoreState(inside).andThen(() => moveCredentials(inside))],
      ['check for lost secrets', () => this.checkLostKey(inside, rescue).map((found) => problems.push(...found))],
      this.keyStep(inside, rescue.kit?.signing_key),
      [
        'create an API token',
        async () => {
          const works = await inside.run(
            'test the API token',
            `${renews ? `touch ${RENEW}; ` : ''}[ ! -e ${RENEW} ] && [ -s ~/.config/homelab/secrets/cluster ] && ${PROGRAM} proxmox node list >/dev/null 2>&1 && echo yes || true`,
          )
          if (works.isErr() || works.value === 'yes') return works
          return (await this.#access.newToken(name, options)).map((value) => (secret = value))
        },
      ],
      ['grant privileges to the API token', () => this.#access.grant(name, acl, options)],
      [
        'copy the configuration',
        () =>
          readFiles().andThen((all) =>
            inside
              .pushFiles([...all, ...loginFiles(login, tokenOf(name), secret, environment)])
              .andThen(() => inside.pushFiles(publicFiles(all), PUBLIC_FOLDER)),
          ),
      ],
      [
        'authorize the SSH key of the container',
        () => this.#key.authorize(inside, container, needs.value).map((found) => problems.push(...found)),
      ],
      ['record the deployment', async () => recordDeployment(environment, record)],
      // The block on new jobs expires during a slow deployment, so wait for running jobs again before the restart.
      this.waitStep(inside),
      ...(isAdoption && adoptedAt !== undefined ? [exportStep(inside, adoptedAt)] : []),
      [
        'start the autopilot',
        () =>
          inside.run(
            'start the autopilot',
            `${PROGRAM} autopilot install --reset --listen 0.0.0.0:${PORT} ${parts.tls ? '--tls' : '--no-tls'} --host "$1" --host "$2" && systemctl daemon-reload && systemctl enable -q homelab-autopilot && systemctl restart homelab-autopilot`,
            {words: [ip, name]},
          ),
      ],
      ['wait for the dashboard', () => this.answers(inside)],
    ])
    await resumeJobs(inside)
    if (done.isErr()) {
      const started = await inside.run('start the autopilot', 'systemctl start homelab-autopilot')
      ignoreFailure(started, 'a step may have stopped the daemon, but a new container has none')
      return err(done.error)
    }

    const checked = await inside.run(
      'validate the config file',
      `${PROGRAM} autopilot validate --online --json || true`,
    )
    const token = await inside.run('read the dashboard token', `cat ${CREDENTIALS}/dashboard-token`)
    const certificate = parts.tls ? await certificateOf(inside) : {}
    const version = await inside.run('read the homelab version', `${PROGRAM} --version`)
    return token.andThen((text) =>
      checked.map((report) => ({
        url: `${parts.tls ? 'https' : 'http'}://${ip}:${PORT}/`,
        ...certificate,
        token: text,
        version: version.unwrapOr('').split(' ')[0] ?? '',
        problems: allProblems(problems, problemsIn(report)),
      })),
    )
  }

  /** Saves the deployed autopilot's state to a file on this machine, then deletes its container and API token. */
  async remove(): Promise<Result<string | undefined, Failure>> {
    const {container, parts} = this
    const {options, pve} = parts
    const name = container.name ?? ''
    const opened = await openContainer(this.parts, this.container)
    if (opened.isErr()) return err(opened.error)

    const inside = opened.value
    const deletion = pve.service(DeleteService)
    const done = await this.carryOut([
      this.waitStep(inside),
      this.keyStep(inside),
      ['save the autopilot state', () => this.saveState(inside)],
      [
        'delete the container',
        async () => {
          const jobs = await deletion.guestJobs()
          return withoutProtection(pve, container, () =>
            deletion
              .plan(container, {stopFirst: true, purge: true, unreferencedDisks: false}, jobs)
              .andThen((plan) => plan.apply(options)),
          )
        },
      ],
      ['delete the deployment record', async () => forgetDeployment(parts.environment, this.identity)],
      ['delete the API token', () => this.#access.forget(name, options)],
    ])
    if (done.isErr()) await resumeJobs(inside)
    return done.map(() => (fs.existsSync(this.savedStateFile) ? this.savedStateFile : undefined))
  }

  private get identity(): Omit<DeploymentRecord, 'digest'> {
    return deploymentIdentity(this.settings, this.parts.context.name, this.container.name ?? '')
  }

  private waitStep(inside: DeployedContainer): Step {
    return ['check for running jobs', () => waitForJobs(inside, this.parts.options, this.parts.pve.clock)]
  }

  private keyStep(inside: DeployedContainer, printed?: string): Step {
    return [
      'share the signing key with the container',
      () => shareSigningKey(inside, this.parts.environment, this.parts.options.onWarning, {printed}),
    ]
  }

  /** Returns the problems of a container that has lost its volume. Fails like `checkSigningKey`. */
  private checkLostKey(inside: DeployedContainer, rescue: Rescue): ResultAsync<string[], Failure> {
    const {environment, options} = this.parts
    const test = `[ -e ${FOLDER}/${AUTOPILOT_FILE} ] || [ ! -e ${PUBLIC_FOLDER} ] || echo yes`
    return inside.run('check for lost secrets', test).andThen((isLost) => {
      if (isLost !== 'yes') return ok([])

      options.onWarning?.(
        'the dashboard gets new tokens, push URLs and a new certificate, because the old ones are lost',
      )
      const hasKey = rescue.kit?.signing_key ?? fs.existsSync(path.join(secretsFolder(environment), 'backup-key'))
      return hasKey ? ok([]) : checkSigningKey(rescue).map(() => [NEW_SIGNING_KEY])
    })
  }

  private get savedStateFile(): string {
    return savedStateFile(this.parts.environment, this.container.name ?? '')
  }

  private async carryOut(steps: readonly Step[]): Promise<Result<void, Failure>> {
    const {options, signal} = this.parts
    for (const [index, [text, work]] of steps.entries()) {
      if (signal.aborted) {
        return fail('interrupted', `interrupted before the step "${text}"`, {
          hint: 'Run the same command again to continue',
        })
      }

      options.onStep?.({text, fraction: index / steps.length})
      const done = await work()
      if (done.isErr()) return err(done.error)
    }

    return ok(undefined)
  }

  private answers(inside: DeployedContainer): Promise<Result<void, Failure>> {
    const {pve, signal} = this.parts
    const ask = `bash -c 'exec 3<>/dev/tcp/127.0.0.1/${PORT} && printf "GET /login HTTP/1.0\\r\\n\\r\\n" >&3 && read -r answer <&3'`
    return until<Result<void, Failure>>(
      async () => ((await inside.run('connect to the dashboard', ask)).isOk() ? ok(undefined) : undefined),
      {
        clock: pve.clock,
        signal,
        pauseMs: 1000,
        deadline: awakeTime(pve.clock) + ANSWER_MS,
        late: (why) =>
          fail(why, `the autopilot in ${guestLabel(this.container)} does not respond`, {
            hint: prose`To read its log: ${homelab`proxmox lxc exec ${this.container.vmid} -- journalctl -u homelab-autopilot -n 50`}`,
          }),
      },
    )
  }

  /**
   * Fails with `refused` if backups are stored inside the autopilot's container, because deleting the container would
   * delete them too.
   */
  async checkBackups(): Promise<Result<void, Failure>> {
    const disks = await readDisks(this.parts.pve, this.container)
    if (disks.isErr()) return err(disks.error)

    // A mount point may hold backups that the config file no longer names.
    const mountPoints = disks.value.filter((disk) => isBackupDisk(disk)).map(({mountPath}) => mountPath)
    const configured = destinationsOf(this.settings).flatMap(({backup}) => [backup.root, localFolder(backup)])
    const folders = outermost([...new Set(compact([...configured, ...mountPoints]))])
    const opened = await openContainer(this.parts, this.container)
    const listNonEmptyFolders = `for folder do [ ! -d "$folder" ] || [ -z "$(find "$folder" -type f -print -quit)" ] || echo "$folder"; done`
    const found = await opened.asyncAndThen((inside) =>
      inside.run('check for stored backups', listNonEmptyFolders, {words: folders}),
    )
    return found.andThen((text) =>
      text === ''
        ? ok(undefined)
        : fail('refused', `${guestLabel(this.container)} holds backups in ${text.split('\n').join(', ')}`, {
            hint: 'Copy the backups elsewhere first, or add --delete-backups to delete them with the container. Backups on a storage of the node are kept',
          }),
    )
  }

  private saveState(inside: DeployedContainer): ResultAsync<unknown, Failure> {
    const {runtime} = this.parts
    const {savedStateFile} = this
    const key = './root/.config/homelab/secrets/backup-key'
    const pack = `[ -e ${STATE}/autopilot ] || exit 0
systemctl stop homelab-autopilot 2>/dev/null; umask 077; cd / && tar -czf ${PACKED} .${STATE} $(ls -d ${key} .${CREDENTIALS} 2>/dev/null) && echo packed`

    return safeTry(async function* () {
      const text = yield* inside.run('archive the autopilot state', pack)
      // The container may have no state to download, for example after an interrupted deployment. Do not overwrite an
      // earlier download in that case.
      if (text !== 'packed') return ok()

      fs.mkdirSync(path.dirname(savedStateFile), {recursive: true, mode: 0o700})
      const {sink} = yield* localSink(runtime, savedStateFile, '')
      yield* pullFromContainer(inside.place, PACKED, sink)
      return sink.commit()
    })
  }

  /** Restores the state that `deploy --remove` saved for a container with this name. */
  private restoreState(inside: DeployedContainer): ResultAsync<unknown, Failure> {
    const {runtime} = this.parts
    const {savedStateFile} = this
    if (!fs.existsSync(savedStateFile)) return okAsync(undefined)

    return safeTry(async function* () {
      const stateExists = yield* inside.run('check for an existing autopilot state', `[ ! -e ${STATE} ] || echo yes`)
      if (stateExists === 'yes') return ok()

      const {bytes} = yield* localSource(runtime, savedStateFile)
      yield* pushToContainer(inside.place, PACKED, bytes)
      return inside.run('restore the autopilot state', shellScript([unpackState]), {words: [PACKED, STATE, FOLDER]})
    })
  }
}

/** Returns the file in which `deploy --remove` saves the state of the container with this name. */
export function savedStateFile(environment: AppEnvironment, name: string): string {
  return path.join(stateFolder(environment), 'deployed', `${name}.tgz`)
}

/**
 * Prepares to run scripts in a container. SSH never prompts, because the spinner would erase its question. Fails if this
 * machine has no SSH route to the container's node.
 */
export async function openContainer(parts: DeployParts, container: Guest): Promise<Result<DeployedContainer, Failure>> {
  const {context, pve, runtime, signal} = parts
  const target = await new NodeRoutes(runtime, pve, context.ssh).target(container.node)
  return target.map(
    (found) =>
      new DeployedContainer({ssh: new Ssh(runtime, pve, NO_AGENT), container, target: found, batch: true, signal}),
  )
}

/**
 * Reads the dashboard's TLS certificate over SSH and returns its fingerprint, so that the user can compare it with the
 * one in the browser.
 */
async function certificateOf(inside: DeployedContainer): Promise<Pick<Deployed, 'fingerprint'>> {
  const pem = await inside.run('read the certificate', `cat ${CREDENTIALS}/${CERTIFICATE_FILE}`)
  const parse = Result.fromThrowable((text: string) => ({fingerprint: new X509Certificate(text).fingerprint256}))
  return pem.andThen(parse).unwrapOr({})
}

function moveCredentials(inside: DeployedContainer): ResultAsync<unknown, Failure> {
  const state = `${STATE}/autopilot`
  const words = [state, CREDENTIALS, `${state}/${CREDENTIALS_LINK}`, ...AUTOPILOT_STATE_SECRETS, CERTIFICATE_FILE]
  return inside.run("move the dashboard's tokens", shellScript([linkCredentials]), {words})
}

function copyProgram(
  inside: DeployedContainer,
  {file, sha256}: {file: string; sha256: string},
): ResultAsync<unknown, Failure> {
  return inside
    .programSum()
    .andThen((known) => (known === sha256 ? ok(undefined) : inside.pushProgram(fs.createReadStream(file), sha256)))
}

/** The next export describes the reinstalled cluster, and retention could delete the last one of the old cluster for it. */
function exportStep(inside: DeployedContainer, adoptedAt: number): Step {
  const text = 'protect the last export of the old cluster'
  // An older daemon would keep the new program out of the state database. An installation without a cluster has no export.
  const script = `systemctl stop homelab-autopilot 2>/dev/null
${PROGRAM} autopilot backup protect ${CLUSTER_EXPORT} --before "$1" >/dev/null 2>&1 || true`
  return [text, () => inside.run(text, script, {words: [new Date(adoptedAt).toISOString()]})]
}

/**
 * Lists the problems with the container's SSH key, and then those that the container has found. If the key is in place
 * everywhere, a refused login probably comes from an address that its `from=` option does not allow.
 */
export function allProblems(ofKey: readonly string[], found: readonly string[]): string[] {
  if (ofKey.length > 0) return [...ofKey, ...found]

  const hint =
    'If the host sees the container under a different IP address, for example because of NAT, add that address to deploy.ssh_from'
  return found.map((problem) => (isLoginKeyRefused(problem) ? `${problem}. ${hint}` : problem))
}

/** Extracts the problems from the output of `autopilot validate --online --json`. */
function problemsIn(report: string): readonly string[] {
  try {
    const {databases = [], error, results = []} = JSON.parse(report) as ValidationReport
    const problems = error === undefined ? [] : [error.message]
    for (const result of results) {
      if (result.error !== undefined) problems.push(`${result.target}: ${result.error.message}`)
    }

    for (const {problem, service} of databases) {
      if (problem !== undefined) problems.push(`${service}: ${problem}`)
    }

    return problems
  } catch {
    return ['the deployed autopilot could not validate its config file']
  }
}

interface ValidationReport {
  readonly databases?: readonly {readonly service: string; readonly problem?: string}[]
  readonly error?: {readonly message: string}
  readonly results?: readonly {readonly target: string; readonly error?: {readonly message: string}}[]
}
