import {ok} from 'neverthrow'
import {listingWarning} from '../../domain/cluster/stalled.js'
import {EXIT_CODES} from '../../domain/failure.js'
import {FILE_KINDS, type FileContent, type VolumeFile} from '../../domain/file/file.js'
import {VolumeFileService} from '../../services/file/files.js'
import {textFlag} from '../flags.js'
import {ListCommand, type FlagValues} from '../list-command.js'
import {leftOut} from '../storage/table.js'
import type {placeFlags} from './flags.js'
import {fileColumns} from './table.js'

/** Lists the files of one kind on the storages of the cluster. */
export abstract class FileListCommand extends ListCommand<VolumeFile, FlagValues<typeof placeFlags>> {
  static override description =
    'A file on shared storage is listed once, not once per node. Offline nodes are skipped with a warning. The exit code is 9 if a storage cannot be read.'
  static override flags = {
    storage: textFlag('Filter by storage.', 'NAME'),
    node: textFlag('Filter by node.', 'NAME'),
  }

  protected abstract readonly content: FileContent
  protected override readonly ofCluster = true
  protected readonly columns = fileColumns

  protected get noun(): string {
    return FILE_KINDS[this.content].plural
  }

  protected async fetch({node, storage}: FlagValues<typeof placeFlags>) {
    const service = await this.use(VolumeFileService)
    const {files, unread, unseen} = await this.unwrap(service.list(this.content, {node, storage}))
    for (const place of unseen) await this.warning(leftOut(place))

    for (const cause of unread) await this.warning(listingWarning(cause))
    if (unread.length > 0) this.endWith(EXIT_CODES.partial)
    return ok([...files])
  }
}
