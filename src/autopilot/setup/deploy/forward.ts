import {randomUUID} from 'node:crypto'
import {once} from 'node:events'
import {err, ok, Result, ResultAsync, safeTry} from 'neverthrow'
import * as z from 'zod/mini'
import type {BaseCommand} from '../../../cli/base-command.js'
import {NodeRoutes} from '../../../cli/node/node-routes.js'
import type {ContainerConnection} from '../../../cli/shell/container-files.js'
import {runInContainer, type ContainerRun} from '../../../cli/shell/container-shell.js'
import {NO_AGENT, Ssh} from '../../../cli/shell/ssh.js'
import {digestOf} from '../../../config/autopilot-files.js'
import type {DeploymentRecord} from '../../../config/deployments.js'
import {defined} from '../../../domain/defined.js'
import {EXIT_CODES, fail, failure, type Failure} from '../../../domain/failure.js'
import type {Guest} from '../../../domain/guest.js'
import {ignoreFailure} from '../../../domain/minor-failure.js'
import type {SshSettings} from '../../../domain/shell/ssh-command.js'
import {homelab, prose, sentences, type Prose} from '../../../domain/text/advice.js'
import type {Pve} from '../../../repositories/pve.js'
import {
  isRestore,
  localPathFlag,
  remoteVariables,
  remoteArguments,
  type TypedCommand,
} from '../../cli/remote/command-line.js'
import {adoptCommand, readDisks} from '../../platforms/proxmox/deployed.js'
import {exposureWarning, isSecretsVolume} from '../../platforms/proxmox/secrets-volume.js'
import {ENVIRONMENT, PROGRAM} from './container.js'
import {deployedContainer} from './identity.js'

/** The CLI commands that start the daemon. They are refused if the autopilot already runs in its own container. */
const DAEMONS = new Set(['autopilot:install', 'autopilot:serve'])

/**
 * Wrapper script that passes signals to a remote command, because SSH does not do that without a terminal. It reads the
 * signal name from stdin. End of input means that ssh was killed, usually by Ctrl-C.
 */
const WITH_SIGNALS = `exec 3<&0
{ read -r name <&3; kill -s "\${name:-INT}" $$; } >/dev/null 2>&1 &
exec "$@" </dev/null 3<&-`
/**
 * Wrapper script that redirects a remote command's stdout to a file, because the terminal would mix it with prompts and
 * progress. The file is private and kept in memory, because the output can have secrets.
 */
const TO_FILE = `trap 'rm -f "$0"' HUP; trap : INT; (umask 077; : >"$0") && "$@" >"$0"`
const FROM_FILE = 'cat "$0" && rm "$0"'

const errorSchema = z.object({error: z.object({code: z.string(), message: z.string(), hint: z.optional(z.string())})})

interface Forwarding {
  readonly command: BaseCommand
  readonly typed: TypedCommand
  readonly record: DeploymentRecord
  connect(): Promise<Result<{readonly pve: Pve; readonly ssh: SshSettings | undefined}, Failure>>
}

/**
 * Runs a command in the container of a deployed autopilot, and returns its exit code. Fails with `refused` if the command would
 * start a second daemon or use a path on this machine, and with the failure of the connection if the container cannot be reached.
 */
export async function forward(forwarding: Forwarding): Promise<Result<number, Failure>> {
  const {command, record} = forwarding
  const refusal = checkForwardable(forwarding)
  if (refusal.isErr()) return err(refusal.error)

  command.note(`running this command in the container ${record.name}, where the autopilot is deployed`)
  await warnOfChanges(forwarding)
  return findContainer(forwarding)
    .andThrough(({container}) => ResultAsync.fromSafePromise(warnOfExposure(forwarding, container)))
    .andThen((place) => run(forwarding, place))
    .mapErr((failed) => unreachable(forwarding, failed))
}

/**
 * Runs the typed command with other flags in the container of a deployed autopilot, and returns its JSON output. Fails
 * with the command's own error, with `unexpected` if the output does not match the schema, or like `forward`.
 */
export async function ask<T>(
  forwarding: Forwarding,
  flags: readonly string[],
  schema: z.ZodMiniType<T>,
): Promise<Result<T, Failure>> {
  const {command, record, typed} = forwarding
  await warnOfChanges(forwarding)
  const program = [PROGRAM, ...typed.id.split(':'), ...flags, '--json']
  const words = ['/usr/bin/env', ...ENVIRONMENT, ...remoteVariables({...typed, definitions: {}}, {}), ...program]
  const streams = {tty: false, isQuiet: true, stdin: 'none', stdout: 'keep', stderr: 'keep'} as const
  const ended = await findContainer(forwarding).andThen(({batch, container, ssh, target}) =>
    runInContainer(ssh, container, target, {command: words, batch, signal: command.signal, ...streams}),
  )
  if (ended.isErr()) return err(unreachable(forwarding, ended.error))

  const output = Result.fromThrowable((): unknown => JSON.parse(Buffer.from(ended.value.stdout).toString()))().unwrapOr(
    {},
  )
  const answer = schema.safeParse(output)
  if (answer.success) return ok(answer.data)

  const {code, hint, message} = errorSchema.safeParse(output).data?.error ?? {}
  // An older version may not know the command.
  if (message !== undefined && code !== 'usage') {
    const kind = code !== undefined && Object.hasOwn(EXIT_CODES, code) ? (code as Failure['kind']) : 'unexpected'
    return fail(kind, message, defined({hint}))
  }

  return fail(
    'unexpected',
    `the autopilot in the container ${record.name} gave no valid answer: ${message ?? `exit code ${ended.value.exitCode}`}`,
    {
      hint: prose`It may run another version. To upgrade it: ${homelab`autopilot deploy`}`,
    },
  )
}

async function warnOfChanges({command, record}: Forwarding): Promise<void> {
  if (digestOf(record.file) === record.digest) return

  await command.warning(
    prose`${record.file} has changed since it was deployed, and the container uses the earlier version. To apply it: ${homelab`autopilot deploy`}`,
  )
}

/** An older program in the container does not warn, and none can be sure to see the backup option of its volume. */
async function warnOfExposure({command, connect, record, typed}: Forwarding, container: Guest): Promise<void> {
  if (typed.id !== 'autopilot:status') return

  const disks = await (await connect()).asyncAndThen(({pve}) => readDisks(pve, container)).unwrapOr(undefined)
  if (disks === undefined || (record.checksSecrets && !disks.some((disk) => isSecretsVolume(disk)))) return

  const warning = exposureWarning(container, disks)
  if (warning !== undefined) await command.warning(warning)
}

function unreachable({command, record}: Forwarding, failed: Failure): Failure {
  if (command.signal.aborted) {
    return failure('interrupted', 'interrupted', {
      hint: prose`To see which steps have finished: ${homelab`autopilot runs`}`,
    })
  }

  const {hint, kind, message} = failed
  // A dead or reinstalled node does not answer, or not to this login. Other failures have their own advice.
  const mayBeLost = kind !== 'not-found' && kind !== 'refused'
  return {
    ...failed,
    message: `cannot reach the autopilot in the container ${record.name}: ${message}`,
    hint: sentences(
      hint,
      mayBeLost && lostContainerAdvice(record, command.runtime.platform),
      'To run this command on this machine, add --local',
    ),
  }
}

/** Returns the recovery kit's steps for a lost container. A plain `deploy` would start without the old backups. */
export function lostContainerAdvice({name}: DeploymentRecord, platform: NodeJS.Platform): Prose {
  const restore =
    platform === 'linux'
      ? homelab`autopilot recover --storage STORAGE`
      : homelab`proxmox backup restore VMID --vmid VMID`
  return sentences(
    prose`If the container is lost, follow the recovery kit, which names its storage and VMID. Restore it: ${restore}`,
    prose`Then adopt it: ${adoptCommand(name, 'VMID')}`,
  )
}

function checkForwardable({record: {file, name}, typed}: Forwarding): Result<void, Failure> {
  const details = {container: name}
  if (DAEMONS.has(typed.id)) {
    return fail(
      'refused',
      `${file} is deployed to the container ${name}, so a second daemon would run every job twice`,
      {
        hint: prose`To move the autopilot to this machine, first run: ${homelab`autopilot deploy --remove`}. If the container no longer exists, add --local`,
        details,
      },
    )
  }

  const flag = localPathFlag(typed)
  if (flag === undefined) return ok(undefined)

  const containerCommand = homelab`proxmox lxc exec ${name} -- env HOME=/root ${PROGRAM} ${remoteArguments(typed)}`
  const onHost = isRestore(typed.id) ? 'To restore to a folder on the host of the service, use --to HOST:DIR. ' : ''
  const hint = prose`${onHost}To use the path on this machine, add --local. To use it in the container: ${containerCommand}`
  return fail('refused', `${flag} uses a path on this machine, but the autopilot runs in the container ${name}`, {
    hint,
    details,
  })
}

function findContainer({command, connect, record, typed}: Forwarding): ResultAsync<ContainerConnection, Failure> {
  return safeTry(async function* () {
    const {pve, ssh} = yield* await connect()
    const container = yield* deployedContainer(pve, record.name)
    if (container === undefined) {
      return fail('not-found', 'the container does not exist', {
        hint: sentences(
          lostContainerAdvice(record, command.runtime.platform),
          prose`To create a new container instead: ${homelab`autopilot deploy`}`,
          prose`To remove the deployment: ${homelab`autopilot deploy --remove`}`,
        ),
      })
    }

    const target = yield* new NodeRoutes(command.runtime, pve, ssh).target(container.node)
    const batch = typed.flags['no-input'] === true
    return ok({ssh: new Ssh(command.runtime, pve, NO_AGENT), container, target, batch, signal: command.signal})
  })
}

function run(
  {command, typed}: Forwarding,
  {batch, container, ssh, target}: ContainerConnection,
): ResultAsync<number, Failure> {
  const {interruption, runtime, signal} = command
  const environment = ['/usr/bin/env', ...ENVIRONMENT, ...remoteVariables(typed, runtime.env)]
  const program = [PROGRAM, ...remoteArguments(typed)]
  const start = (words: readonly string[], options: Partial<ContainerRun>): ResultAsync<number, Failure> =>
    runInContainer(ssh, container, target, {
      command: [...environment, ...words],
      tty: false,
      isQuiet: true,
      batch,
      stdin: 'none',
      stdout: 'pass',
      stderr: 'pass',
      ...options,
    }).map(({exitCode}) => exitCode)

  command.progress.stop()
  const canPrompt = runtime.stdin.isTTY && runtime.stderr.isTTY && !batch
  if (canPrompt && runtime.stdout.isTTY) return start(program, {tty: true, stdin: 'pass', signal})
  if (canPrompt && typed.flags['yes'] === false) {
    const file = `/dev/shm/homelab-${randomUUID()}`
    const stdout = async (bytes: Uint8Array): Promise<void> => runtime.stderr.write(bytes)
    return start(['/bin/sh', '-c', TO_FILE, file, ...program], {tty: true, stdin: 'pass', stdout, signal}).andThen(
      (exitCode) => start(['/bin/sh', '-c', FROM_FILE, file], {}).map((printed) => exitCode || printed),
    )
  }

  async function* signals(): AsyncGenerator<Uint8Array> {
    if (!signal.aborted) await once(signal, 'abort')

    yield Buffer.from(interruption.stopped === 'terminated' ? 'TERM\n' : 'INT\n')
  }

  const running = start(['/bin/sh', '-c', WITH_SIGNALS, 'sh', ...program], {stdin: signals()})
  // After Ctrl-C or SIGTERM, wait for the command in the autopilot's container to exit. It still has to clean up and
  // tell the user how to resume.
  interruption.lastWork = async () => ignoreFailure(await running, 'the caller gets the same result')
  return running
}
