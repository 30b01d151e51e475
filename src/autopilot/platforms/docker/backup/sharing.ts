import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import type {Programs} from '../../../core/programs/program.js'
import type {ServiceSettings} from '../../../core/settings/settings.js'
import type {Sharing} from '../../files/kind.js'
import {listContainers} from '../containers.js'
import {isMember} from './create.js'
import {currentRecord} from './describe.js'
import {neighborsOf} from './host.js'
import {storedPathOf, type ApplicationRecord} from './record.js'
import {writtenByOthers} from './roots.js'
import {isSetAside} from './set-aside.js'

const NO_APPLICATION: ApplicationRecord = {version: 1, containers: [], volumes: [], networks: [], links: []}

/** Finds the parts of `paths` that the containers of other applications can write to. Fails like `Programs.run`. */
export function readSharing(
  service: ServiceSettings,
  paths: readonly string[],
  programs: Programs,
): ResultAsync<Sharing, Failure> {
  const {exclude, host, platform: storage} = service
  return safeTry(async function* () {
    // A failed update may have left no container.
    const record = yield* currentRecord(service, programs).orElse((failed) =>
      failed.kind === 'not-found' ? ok(NO_APPLICATION) : err(failed),
    )
    const others = (yield* await listContainers([], host, programs)).filter((container) => {
      return !isMember(record, container) && !isSetAside(container)
    })
    const neighbors = yield* neighborsOf(others, {host, programs})
    const projectFolder = record.compose && storedPathOf(record, record.compose.folder)
    const mounts = [...record.containers, ...(record.services ?? [])].flatMap((user) => user.mounts)
    return ok({
      shared: writtenByOthers(paths, projectFolder, {exclude, neighbors, storage}),
      writable: mounts.filter(({isReadOnly}) => !isReadOnly).map(({source}) => storedPathOf(record, source)),
    })
  })
}
