import {posix} from 'node:path'
import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {errorOutput, fail, failure, type Failure} from '../../../domain/failure.js'
import {isOutOfSpace} from '../../../domain/shell/system-messages.js'
import {formatSize} from '../../../domain/text/size.js'
import {KIB} from '../../../domain/units.js'
import {containerShell, withScratchContainer} from './containers.js'
import {lacksServerFeature} from './database-messages.js'
import {ENGINES} from './list.js'
import {CHANGE_OWNER, imageFor, loadAndCompare, loadInto, NAME_USER, NOBODY, type DumpToLoad} from './load.js'
import type {StoredDump} from './manifest.js'
import type {Shell} from './shell.js'

const DATA_DIRECTORY = '/homelab-scratch'
/** A loaded database is usually at least this much larger than its dump, because of its indexes. */
const DUMP_FACTOR = 3
/** Shell script that prints the free KiB in the folder `$1`. */
const FREE_KIB = 'set -- $(df -Pk "$1" | tail -n 1); echo "$4"'

interface DumpToTest extends DumpToLoad {
  /** See `DatabaseSummary.liveBytes`. */
  readonly liveBytes: number | undefined
}

/** Fails with `not-supported` if a host cannot run containers, and with `unreachable` if a remote one is down. */
export function requireDocker(host: Shell): ResultAsync<unknown, Failure> {
  const reason = `Docker is not available on ${host.host?.destination ?? 'this machine'}`
  return host.run('docker version').mapErr((failed) => asObstacle(failed, host, reason))
}

/**
 * Loads a dump in a container without a network or mounts, and discards the result. A dump can run any command, so a
 * test never loads it with the programs of this machine. A dump that was made outside a container is loaded with the
 * official image of its server's version.
 *
 * Fails with `check-failed` if the dump is faulty, and with `not-supported` if it cannot be tested here.
 */
export function testLoad(load: DumpToTest, host: Shell): ReturnType<typeof loadAndCompare> {
  const {dump, folder, image: own} = load
  const user = own === undefined ? NOBODY : (dump.user ?? NOBODY)
  return safeTry(async function* () {
    const image = own ?? (yield* officialImage(dump).asyncAndThen((name) => findOrPull(dump, name, host)))
    return withScratchContainer({key: folder, image, isTest: true}, host, (id) => {
      const asRoot = containerShell(host, id, '0:0', DATA_DIRECTORY)
      return requireSpace(load, host, asRoot.run(FREE_KIB, {args: ['/']}))
        .andThen(() => asRoot.run(`${NAME_USER}\nmkdir -- "$2" && ${CHANGE_OWNER}`, {args: [user, DATA_DIRECTORY]}))
        .andThen(() => loadAndCompare(dump, folder, containerShell(host, id, user, DATA_DIRECTORY)))
    })
  }).mapErr((failed) => {
    const lacksFeature = own === undefined && lacksServerFeature(failed)
    const isFaulty = failed.kind === 'check-failed' && !lacksFeature && !isOutOfSpace(errorOutput(failed))
    return isFaulty ? failed : asObstacle(failed, host)
  })
}

/** Like `loadInto`, but with the limits of a test. Fails with `not-supported` if there is too little free space. */
export function testLoadInto(load: DumpToTest, directory: string, host: Shell): ReturnType<typeof loadInto> {
  return requireSpace(load, host, host.run(FREE_KIB, {args: [posix.dirname(directory)]}))
    .mapErr((failed) => asObstacle(failed, host))
    .andThen(() => loadInto({...load, isTest: true}, directory, host))
    .mapErr((failed) => (isOutOfSpace(errorOutput(failed)) ? asObstacle(failed, host) : failed))
}

/** Estimates the disk space that a dump takes while it is loaded: the tables, their indexes and the server's log. */
export function loadedBytes(engine: string, dumpBytes: number, liveBytes?: number): number {
  const estimatedBytes = dumpBytes * DUMP_FACTOR
  const logBytes = ENGINES.find(({name}) => name === engine)?.dumper.logBytes(liveBytes ?? estimatedBytes) ?? 0
  return Math.max(estimatedBytes, liveBytes ?? 0) + logBytes
}

/** Fails with `no-capacity` if a load would take more than half of the free space, which live containers may need. */
function requireSpace(
  {dump, folder, liveBytes}: DumpToTest,
  host: Shell,
  freeKib: ResultAsync<string, Failure>,
): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const freeBytes = Number.parseInt(yield* freeKib, 10) * KIB
    const dumpKib = yield* host.run('du -sk -- "$1" || echo 0', {args: [folder]})
    const neededBytes = loadedBytes(dump.engine, Number.parseInt(dumpKib, 10) * KIB, liveBytes)
    // An image may lack `df`.
    if (Number.isNaN(freeBytes) || neededBytes <= freeBytes / 2) return ok()

    const needs = `with its indexes and log, it needs about ${formatSize(neededBytes)}`
    const limit = `a test may use only half of the ${formatSize(freeBytes)} that are free`
    return fail('no-capacity', `there is too little free space to load it: ${needs}, and ${limit}`)
  })
}

/** Returns the official Docker image for the server that made a dump. Fails with `not-supported` if there is none. */
export function officialImage({contents, engine}: Pick<StoredDump, 'contents' | 'engine'>): Result<string, Failure> {
  const version = contents.settings['version'] ?? ''
  const tag = /^\d+(?:\.\d+)?/.exec(version)?.[0]
  if (tag === undefined) return fail('not-supported', 'the version of its server is unknown')
  if (engine === 'postgresql') return ok(`postgres:${tag}`)
  return ok(`${version.includes('MariaDB') ? 'mariadb' : 'mysql'}:${tag}`)
}

function findOrPull(dump: StoredDump, image: string, host: Shell): ResultAsync<string, Failure> {
  return imageFor({...dump, container: {image}}, (name) => name, host).map((id) => id ?? image)
}

function asObstacle(failed: Failure, {host}: Shell, reason = failed.message): Failure {
  // A test is retried when its host is back.
  if (host !== undefined && failed.kind === 'unreachable') return failed
  return failed.kind === 'interrupted' || failed.kind === 'terminated' ? failed : failure('not-supported', reason)
}
