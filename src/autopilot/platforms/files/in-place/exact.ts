import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {withCleanup} from '../../../core/drivers/payload.js'
import type {ByteString} from '../../../core/programs/tar-format.js'
import {hasAttributes, setAttributes, setExtendedAttributes} from './attributes.js'
import {compareWithHost} from './compare.js'
import type {BackupSource} from './contents.js'
import {foldersWithAttributes} from './hard-links.js'
import {PackedPaths, type JournalEntry} from './journal.js'
import {checkWritableOrAdvise} from './owner.js'
import type {FilePlacement} from './roots.js'
import {checkSpace, discardStaged, stage} from './staging.js'
import {type LiveFile, type RestoreSite} from './survey.js'
import {swap} from './swap.js'
import {copyString} from './tree.js'

/** Safety margin for a possible difference between the clocks of this machine and the remote host. */
const CLOCK_MARGIN_MS = 3_600_000

interface ExactRestore {
  readonly site: RestoreSite
  readonly source: BackupSource
  readonly placement: FilePlacement
  readonly id: string
  /** When the backup was made, in ms since 1970. */
  readonly time: number
  /**
   * Called before the restore changes its first file. Not called if there is nothing to do: the files already match the
   * backup, and no database is loaded.
   */
  onChange(planned: Pick<JournalEntry, 'displaced' | 'listing' | 'stores'>): Promise<void>
  /** Called if some files could not get their owners, as with rootless Docker. */
  readonly onLostOwners: () => void
}

/** Checks for obstacles to a restore while the service is still running. Fails with `refused` or `no-capacity`. */
export function checkRestore({
  placement: {tree},
  site,
}: Pick<ExactRestore, 'placement' | 'site'>): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const changes = yield* compareWithHost(site, tree, {readsContents: false})
    yield* discardStaged(site, changes)
    yield* checkSpace(site, tree, changes)
    return checkWritableOrAdvise(site, tree, changes)
  })
}

/**
 * Makes the restored paths match the backup exactly, and returns warnings. Changed files are extracted to a temporary
 * folder and then moved into place, so that a killed restore leaves no incomplete file. Passes on the failures of
 * `compareWithHost`, `stage` and `swap`.
 */
export function restoreExactly(restore: ExactRestore): ResultAsync<string[], Failure> {
  const {id, placement, site, source, time} = restore
  const {tree} = placement
  const listing = new PackedPaths()
  const withExtended: ByteString[] = []
  let hasOtherAttributes = false

  function onFile(file: LiveFile): void {
    const {ctime, gid, mode, mtime, path, type, uid} = file
    const wanted = tree.get(path)
    const isAdjusted = wanted?.mode !== undefined && !hasAttributes(wanted, file)
    hasOtherAttributes ||= isAdjusted
    // Save a file's mode, owner and modification time for `--undo` only if the restore changes them. An undo must not
    // reset them on other files, which the user may have edited in the meantime.
    listing.add(isAdjusted || type === 'directory' ? {path, type, mode, uid, gid, mtime} : {path, type})
    const mayHaveChanged = ctime * 1000 > time - CLOCK_MARGIN_MS
    if (wanted?.extended !== undefined && mayHaveChanged && ['directory', 'file'].includes(type)) {
      withExtended.push(copyString(path))
    }
  }

  return safeTry(async function* () {
    const changes = yield* compareWithHost(site, tree, {readsContents: true, onFile})
    const {displaced, incoming} = changes
    const replace = (): ResultAsync<void, Failure> =>
      safeTry(async function* () {
        yield* discardStaged(site, changes)
        yield* checkSpace(site, tree, changes)
        yield* checkWritableOrAdvise(site, tree, changes)
        const staged = yield* stage(site, source, placement, changes)
        return swap(site, changes, {id, displaced, incoming: staged}, (displacement) =>
          restore.onChange({...displacement, listing: listing.blocks()}),
        )
      })
    const hasChanges = displaced.length + incoming.length + site.dataDirectories.length > 0 || hasOtherAttributes
    yield* withCleanup(hasChanges ? replace() : okAsync(), async () => discardStaged(site, changes))

    const unset = yield* setAttributes(site, tree, changes.isSuperuser, restore.onLostOwners)
    const kept = withExtended.filter((path) => tree.get(path)?.state === 'same')
    const unextracted = [...new Set([...kept, ...foldersWithAttributes(tree, changes.relinks)])]
    return ok([...changes.warnings, ...unset, ...(yield* setExtendedAttributes(site, tree, unextracted))])
  })
}
