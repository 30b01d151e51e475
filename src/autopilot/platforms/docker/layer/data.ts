/**
 * Collects the facts about a container's own layer for `judgeLayer`. No backup holds that layer, and it is deleted when
 * the container is replaced.
 */

import {posix} from 'node:path'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import * as z from 'zod/mini'
import type {Failure} from '../../../../domain/failure.js'
import {DAY_MS} from '../../../../domain/time/duration.js'
import {isWithin} from '../../../core/programs/paths.js'
import {addressOf} from '../../../core/programs/remote-host.js'
import {inspect, type Docker} from '../backup/definitions.js'
import {isSystemPath, type Container} from '../compose/types.js'
import {DockerRecords} from '../records.js'
import {ancestorsOf, isTemporary, mountPointsOf, parseChanges, SOFTWARE} from './changes.js'
import {isBinary, signatureOf} from './contents.js'
import {hasContents, readFiles, type ContainerFile} from './files.js'
import {readImageFiles, readPackages, type ImageFiles} from './origins.js'
import {databasesIn, needsImage, judgeLayer, SETUP_MS, type LayerFacts, type LayerVerdict} from './rule.js'

type LayerRecord = Pick<LayerFacts, 'files' | 'hasOnlyEmptyMounts' | 'setups' | 'used'> & {readonly isCompared: boolean}

const LAYERS = new DockerRecords<LayerRecord>('layers', 45 * DAY_MS)
const IMAGES = new DockerRecords<ImageFiles>('images', 60 * DAY_MS)
const MAX_SETUPS = 1000
/** SQLite's log, and the names of databases that may still be empty. */
const DATABASE_NAME = /(?:\.(?:db|sqlite)3?|-wal)$/
const timesSchema = z.object({Created: z.string(), State: z.object({StartedAt: z.string()})})

/**
 * Judges what a container has written outside its mounts. Fails like `Programs.run`.
 * @param waived the service's `not_backed_up`. Each entry waives a path in the container, and everything below it.
 * @param purpose `docker cp` holds the container's lock, so a backup reads only databases, changed files of the image,
 * and new paths. An update reads everything, and also takes files that are too large to save for data.
 */
export function readLayer(
  container: Container,
  waived: readonly string[],
  daemon: Docker,
  purpose: 'backup' | 'update' = 'update',
): ResultAsync<LayerVerdict, Failure> {
  const {host, programs} = daemon
  const keyOf = (id: string) => [addressOf(host), id]
  return safeTry(async function* () {
    const known = LAYERS.load(keyOf(container.id), programs)
    const image = IMAGES.load(keyOf(container.image), programs)
    const isReusable = purpose === 'backup' && known?.isCompared === (image !== undefined)
    const reusable = isReusable ? known : {setups: known?.setups ?? []}
    let facts: LayerFacts = {...(yield* readFacts(container, waived, reusable, daemon)), image, used: known?.used}
    let verdict = judgeLayer(facts)

    // A container can outlive its image.
    if (
      image === undefined &&
      container.imageSource !== undefined &&
      needsImage(verdict, facts, purpose === 'update')
    ) {
      const read = yield* await readImageFiles(container, daemon)
      IMAGES.save(keyOf(container.image), read, programs)
      // The remembered files have no digests.
      if (isReusable) facts = yield* readFacts(container, waived, {setups: facts.setups}, daemon)

      facts = {...facts, image: read, used: known?.used}
      verdict = judgeLayer(facts)
    }

    LAYERS.save(keyOf(container.id), recordOf(facts, verdict), programs)
    return ok(purpose === 'update' && verdict.data.length === 0 ? {...verdict, data: verdict.oversized} : verdict)
  })
}

function readFacts(
  container: Container,
  waived: readonly string[],
  {files: known = [], hasOnlyEmptyMounts = true, setups = []}: Partial<LayerRecord>,
  daemon: Docker,
): ResultAsync<LayerFacts, Failure> {
  const {host, programs} = daemon
  const {id} = container
  const mountPoints = mountPointsOf(container)
  const skipped = [...mountPoints, ...waived.filter((entry) => entry.startsWith('/'))]
  const needsDigest = (file: ContainerFile) =>
    !(SOFTWARE.test(file.path) && isBinary(file)) && !/\/logs?\//.test(file.path)
  return safeTry(async function* () {
    const changes = yield* parseChanges(yield* await programs.run({command: 'docker', args: ['diff', id], host}))
    const folders = new Set([...changes.keys()].map((path) => posix.dirname(path)))
    const isWanted = (path: string) => !isTemporary(path) && !skipped.some((folder) => isWithin(path, folder))
    const unread = new Set([...changes.keys()].filter((path) => !folders.has(path) && isWanted(path)))
    if (unread.size === 0) return ok({changes, files: [], createdAt: 0, setups, mountPoints, hasOnlyEmptyMounts})

    const reused = known.filter(({path}) => unread.delete(path))
    const read = yield* readFiles(container, [...unread], daemon, {needsDigest})
    const mayBePackaged = read.some(({path}) => changes.get(path) === true || SOFTWARE.test(path))
    const packaged = mayBePackaged ? yield* readPackages(container, changes, daemon) : new Map<string, number>()
    const fresh = read.map((file) => ({...file, head: signatureOf(file.head), installedAt: packaged.get(file.path)}))

    const [times] = yield* inspect('container', [id], timesSchema, daemon)
    // A package manager writes its list in the middle of an installation.
    const installations = [...new Set(packaged.values())].flatMap((time) => [time - SETUP_MS, time])
    return ok({
      changes,
      files: [...reused, ...fresh],
      createdAt: Date.parse(times!.Created),
      setups: [...new Set([...setups, ...installations, Date.parse(times!.State.StartedAt)])].slice(-MAX_SETUPS),
      mountPoints,
      hasOnlyEmptyMounts: hasOnlyEmptyMounts && (yield* areMountsEmpty(container, daemon)),
    })
  })
}

function areMountsEmpty({id, mounts}: Container, daemon: Docker): ResultAsync<boolean, Failure> {
  const forData = mounts.filter(({source, type}) => ['bind', 'volume'].includes(type) && !isSystemPath(source))
  const paths = mountPointsOf({mounts: forData})
  return safeTry(async function* () {
    for (const path of paths) if (yield* await hasContents(id, path, daemon)) return ok(false)

    return ok(forData.length > 0)
  })
}

/** Leaves out the files that the next backup must read again. Only copies keep their digest, which may reveal a password. */
function recordOf({changes, files, hasOnlyEmptyMounts, image, setups}: LayerFacts, {own, used}: LayerVerdict) {
  // Beside empty mounts, one file that a start has created may come to hold all data.
  const watched = new Set([...databasesIn(files, changes), ...(hasOnlyEmptyMounts ? own : [])].map(({path}) => path))
  const digests = new Set<string | undefined>(image?.digests)
  const settled = files
    .filter(({path}) => changes.get(path) === true && !DATABASE_NAME.test(path))
    .filter(({path}) => ![...ancestorsOf(path), path].some((part) => watched.has(part)))
    .map((file) => (digests.has(file.digest) ? file : {...file, digest: undefined}))
  return {files: settled, hasOnlyEmptyMounts, setups, used, isCompared: image !== undefined}
}
