import {Flags} from '@oclif/core'
import {allContextsFlag} from '../../../cli/flags.js'
import {ListCommand, type FlagValues} from '../../../cli/list-command.js'
import {nodeStorageColumns, storageColumns} from '../../../cli/storage/table.js'
import {StorageService, type NodeStorageRow, type StorageRow} from '../../../services/storage/storages.js'

const storageListFlags = {
  'by-node': Flags.boolean({description: 'Show one line per storage and node.'}),
  ...allContextsFlag,
}

export default class StorageList extends ListCommand<NodeStorageRow | StorageRow, FlagValues<typeof storageListFlags>> {
  static override summary = 'List storages with their nodes and free space.'
  static override description = `The table has one line for each node of a local storage. Other formats have one entry with the total across its nodes, unless you use --by-node. To find a full storage, use maxUsedFraction, which belongs to the fullest node. byNode has the figures of each node.

A storage has the status "partly" if only some of its nodes can use it. A storage has the status "unknown" if no node can use it or all its nodes are offline.`
  static override hiddenAliases = ['proxmox:storage:ls']
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --by-node --sort usedFraction:desc',
    "<%= config.bin %> <%= command.id %> --jq '.[] | select(.maxUsedFraction > 0.9).storage'",
    "<%= config.bin %> <%= command.id %> --jq '.[] | select(.shared).storage'",
  ]

  static override flags = storageListFlags

  protected readonly noun = 'storages'
  protected override readonly ofCluster = true
  protected columns = storageColumns

  protected async fetch(flags: FlagValues<typeof storageListFlags>) {
    const storages = await this.use(StorageService)
    if (!flags['by-node']) return storages.list({splitsLocal: this.format === 'table'})

    this.columns = nodeStorageColumns
    return storages.listByNode()
  }
}
