import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {LOADING_FOLDER} from '../../../core/drivers/metadata.js'
import {NO_FOLLOW} from '../../../core/programs/no-follow.js'
import {isWithin} from '../../../core/programs/paths.js'
import {inPhase} from '../../../core/programs/progress.js'
import {toText, type ByteString} from '../../../core/programs/tar-format.js'
import {loadBeside, type LoadingPlace, type PreparedDatabases, type StagedDumps} from '../../databases/restore.js'
import {quote, runScript} from './host.js'
import type {FilePlacement} from './roots.js'
import {displacementBase, survey, type RestoreSite} from './survey.js'
import {rebase} from './tree.js'

/** Loads the dumps of a restore beside the live data, so that a dump that does not load changes nothing. */
export interface Loading {
  /** The temporary folders, which the restore must leave alone. */
  readonly folders: readonly ByteString[]
  /** True if no folder is among the service's files, where the running application could replace it with a link. */
  readonly isOutOfReach: boolean
  load(): ResultAsync<StagedDumps, Failure>
  /** Deletes the temporary folders, and those of killed restores. */
  discard(): ResultAsync<void, Failure>
}

const NO_LOADING: Loading = {folders: [], isOutOfReach: true, load: () => okAsync(new Map()), discard: () => okAsync()}

/**
 * Chooses a temporary folder on the filesystem of each data directory. It cannot be in the private folder of the other
 * staged files, because the server's account must reach it. Returns the failures of `runCommand`.
 * @param dataDirectories by their paths in the backup
 */
export function planLoading(
  databases: PreparedDatabases | undefined,
  dataDirectories: readonly ByteString[],
  {id, placement, site}: {readonly id: string; readonly placement: FilePlacement; readonly site: RestoreSite},
): ResultAsync<Loading, Failure> {
  if (databases === undefined || site.dataDirectories.length === 0) return okAsync(NO_LOADING)

  const prefix = `${LOADING_FOLDER}-${encodeURIComponent(site.service)}@`
  const name = prefix + id
  return safeTry(async function* () {
    const found = yield* survey(site, placement.tree, () => true)
    const bases = new Set<ByteString>()
    const folders = new Map<string, LoadingPlace>()
    const folderIn = (base: ByteString): ByteString => rebase(`/${name}`, '/', base)
    for (const stored of dataDirectories) {
      const directory = placement.pathOf(stored)
      if (directory === undefined) continue

      // Ask about a file in the directory, because the directory itself may be a mount point.
      const base = displacementBase(`${directory}/${name}`, site.roots, found)
      bases.add(base)
      folders.set(toText(stored), {temporary: toText(folderIn(base)), target: toText(directory)})
    }

    const remove = `remove ./${quote(prefix)}*`
    const creating = [...bases].map((base) => `make_and_enter ${quote(base)}; ${remove}; mkdir -m 711 ${quote(name)}`)
    const deleting = [...bases].map((base) => `enter ${quote(base)}; ${remove}`)
    const lasting = {...site, programs: site.programs.uninterruptible()}
    return ok({
      folders: [...bases].map((base) => folderIn(base)),
      isOutOfReach: [...bases].every((base) => !site.roots.some(({top}) => isWithin(base, top))),
      load: () =>
        runScript(site, 'create a folder for the restored databases', [NO_FOLLOW, ...creating]).andThen(() =>
          inPhase('loading databases', () => loadBeside(databases, folders, found.isSuperuser)),
        ),
      discard: () => runScript(lasting, 'delete temporary files', [NO_FOLLOW, ...deleting]),
    })
  })
}
