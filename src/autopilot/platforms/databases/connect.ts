import {randomUUID} from 'node:crypto'
import {err, ok, okAsync, ResultAsync, safeTry, type Result} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {shellScript} from '../../../domain/shell/script.js'
import {asUser} from '../../core/programs/as-user.js'
import {containerShell, readImage, withScratchContainer, writersOf, type Writer} from './containers.js'
import type {DatabaseConnection, Database, Dumper} from './engine.js'
import type {StoredDump} from './manifest.js'
import requireHostServer from './scripts/require-host-server.sh'
import {Shell} from './shell.js'

const NUMERIC_USER = /^\d+:\d+$/

/** Shell script that prints the owner of `$1`, and then the current user. */
const OWNER = 'stat -L -c %u:%g -- "$1" && id -u'
const REQUIRE_HOST_SERVER = shellScript([requireHostServer])

/** A connection to a database server, together with the server details that a restore needs, such as its container. */
export interface DatabaseSession extends Pick<StoredDump, 'container' | 'user'> {
  readonly connection: DatabaseConnection
  /** Name of the server's container. */
  readonly containerName?: string
}

/**
 * Logs in to a database server and passes the session to `use`. It first tries from each container that mounts the data
 * directory, and then from the host. If all attempts fail, returns the first failure.
 */
export function withSession<T>(
  database: Database,
  dumper: Dumper,
  {host, writers}: {readonly host: Shell; readonly writers: readonly Writer[]},
  use: (session: DatabaseSession) => ResultAsync<T, Failure>,
): ResultAsync<T, Failure> {
  const {declared, name, path} = database
  const image = declared?.image
  if (path !== undefined) {
    const attempts = writers
      .filter((writer) => writer.path !== undefined)
      .map((writer) => () => inContainer(writer, writer.path!))
    return firstSuccess([...attempts, () => onHost(path)]).andThen(use)
  }

  if (image === undefined) return dumper.connect(database, host).andThen((connection) => use({connection}))
  return withScratchContainer({key: `${name} ${randomUUID()}`, image, usesHostNetwork: true}, host, (id) =>
    dumper
      .connect(database, containerShell(host, id, '65534:65534', undefined))
      .andThen((connection) => use({connection, container: {image}})),
  )

  function inContainer(writer: Writer, inside: string): ResultAsync<DatabaseSession, Failure> {
    const {id, name: containerName} = writer
    return safeTry(async function* () {
      const configured = yield* configuredUser(writer, host)
      const asConfigured = containerShell(host, id, configured, inside)
      // The application may have replaced the container's programs, so they get no user that it does not have.
      const isRoot = configured.startsWith('0:')
      const user = isRoot ? userOf(yield* asConfigured.run(OWNER, {args: [inside]})) : configured
      const asOwner = user === configured ? [] : [containerShell(host, id, user, inside)]
      const connection = yield* connectWith([...asOwner, asConfigured])
      const {digest, id: imageId} = await readImage(writer, host)
      return ok({connection, containerName, user, container: {image: imageId, path: inside, ...defined({digest})}})
    })
  }

  function onHost(directory: string): ResultAsync<DatabaseSession, Failure> {
    return safeTry(async function* () {
      // A container can imitate a server. It must get neither the logins of the host, nor a dump that the host loads.
      const containers = yield* writersOf(directory, host, true)
      if (containers.length > 0) yield* host.run(REQUIRE_HOST_SERVER, {args: [directory]})

      const printed = yield* host.run(`${OWNER} && stat -L -c %U -- "$1"`, {args: [directory]})
      const [, ownUid, ownerName] = printed.split('\n')
      const user = userOf(printed)
      const own = new Shell(host.programs, host.host, directory)
      const shells = [ownUid === '0' ? userShell(host, user, directory) : own]
      // Any other account could imitate a server too, so it does not get to see root's logins.
      if (ownUid === '0' && (ownerName === dumper.account || declared !== undefined)) shells.push(own)

      return ok({connection: yield* connectWith(shells), user})
    })
  }

  /** Prefers a login that can dump everything. For example, only root may be able to read a password file. */
  function connectWith([shell, ...others]: readonly Shell[]): ResultAsync<DatabaseConnection, Failure> {
    const first = dumper.connect(database, shell!)
    if (others.length === 0) return first

    return safeTry(async function* () {
      const connected = await first
      if (connected.isOk() && !connected.value.isLimited) return connected

      return ok(yield* connectWith(others).orElse(() => connected))
    })
  }
}

/**
 * Returns the `UID:GID` that a container is configured with. A name or a missing group is looked up in a new container
 * of its image, because the application may have changed its own /etc/passwd.
 */
function configuredUser(writer: Writer, host: Shell): ResultAsync<string, Failure> {
  if (['', '0', 'root', 'root:root'].includes(writer.user)) return okAsync('0:0')
  if (NUMERIC_USER.test(writer.user)) return okAsync(writer.user)

  return safeTry(async function* () {
    const image = await readImage(writer, host)
    const printed = yield* withScratchContainer({key: randomUUID(), image: image.id}, host, (id) =>
      containerShell(host, id, writer.user, undefined).run('printf %s:%s "$(id -u)" "$(id -g)"'),
    )
    if (NUMERIC_USER.test(printed)) return ok(printed)

    return fail('task-failed', `cannot look up the user ${writer.user} of the container ${writer.name}`, {
      hint: 'Set the user of the container as UID:GID',
    })
  })
}

/**
 * Returns a shell that runs commands as another user, without the autopilot's environment variables. Switching users
 * requires root.
 */
export function userShell(host: Shell, user: string, dataPath: string): Shell {
  return new Shell(host.programs, host.host, dataPath, asUser(user))
}

/** Validates a `UID:GID` that a container printed, since its output is untrusted. */
function userOf(printed: string): string {
  return /^\d+:\d+/.exec(printed)?.[0] ?? '0:0'
}

function firstSuccess<T>(attempts: readonly (() => ResultAsync<T, Failure>)[]): ResultAsync<T, Failure> {
  async function run(): Promise<Result<T, Failure>> {
    const failures: Failure[] = []
    for (const attempt of attempts) {
      const result = await attempt()
      if (result.isOk()) return result

      failures.push(result.error)
    }

    return err(failures[0]!)
  }

  return new ResultAsync(run())
}
