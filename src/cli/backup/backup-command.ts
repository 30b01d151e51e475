import {Args} from '@oclif/core'
import type {Backup} from '../../domain/backup/backup.js'
import {defined} from '../../domain/defined.js'
import type {Prose} from '../../domain/text/advice.js'
import {type WithCreatedAt} from '../../domain/time/output.js'
import {BackupInventoryService} from '../../services/backup/find.js'
import {BaseCommand} from '../base-command.js'
import {textFlag} from '../flags.js'
import type {Column} from '../output/columns.js'
import {asBytes, asTime} from '../output/human.js'

export const backupArg = Args.string({
  description:
    'Name or VMID of a guest for its latest (newest) backup, GUEST@oldest, GUEST@2026-01-31 or "GUEST@2026-01-31 03:30:05" (local time), or a volume ID.',
  required: true,
})

export const backupNodeFlag = {
  node: textFlag('Node that stores the backup, if several have the same volume ID.', 'NODE'),
}

function asTick(value: unknown): string {
  if (typeof value !== 'boolean') return ''
  return value ? 'yes' : 'no'
}

const asFirstLine = (value: unknown): string => String(value ?? '').split('\n')[0] ?? ''

export const backupColumns: readonly Column<WithCreatedAt<Backup>>[] = [
  {key: 'createdAt', header: 'TIME', format: asTime},
  {key: 'vmid', header: 'VMID', align: 'right'},
  {key: 'guest', whole: true},
  {key: 'type', default: false},
  {key: 'sizeBytes', header: 'SIZE', format: asBytes, align: 'right'},
  {key: 'format', default: false},
  {key: 'protected', format: asTick, rank: 1},
  {key: 'verified', format: asTick, default: false},
  {key: 'encrypted', format: asTick, default: false},
  {key: 'notes', format: asFirstLine, rank: 3},
  {key: 'storage', default: false, whole: true, terminal: {default: true}},
  {key: 'node', default: false},
  {key: 'shared', format: asTick, default: false},
  {key: 'volume', whole: true, rank: 2},
]

export const backupFields: readonly Column<WithCreatedAt<Backup>>[] = [
  ...backupColumns.map((column) => ({...column, default: true})),
  {key: 'path'},
]

/** Base of commands for a single backup. */
export abstract class BackupCommand<R extends object = object> extends BaseCommand<R> {
  /** True if the command changes no backup. It may then choose one although a storage was skipped. */
  protected readonly onlyReads: boolean = false

  protected async backup(text: string, node?: string): Promise<Backup> {
    const inventory = await this.use(BackupInventoryService)
    const onUnseen = (warning: Prose) => this.warning(warning)
    const onSkipped = this.onlyReads ? onUnseen : undefined
    return this.unwrap(inventory.find(text, defined({node, onSkipped, onUnseen})))
  }
}
