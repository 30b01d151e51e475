import {Args, Flags} from '@oclif/core'
import {BaseCommand} from '../../../cli/base-command.js'
import {runChange} from '../../../cli/change.js'
import {
  alwaysWaitFlags,
  confirmFlags,
  dryRunFlag,
  durationFlag,
  selectorFlag,
  textFlag,
  textsFlag,
} from '../../../cli/flags.js'
import {drainedStorageText, storageDrainText, storageDrainService} from '../../../cli/migration/storage-drain.js'
import {overcommitFlag} from '../../../cli/placement-flags.js'
import {isCloudInitVolume} from '../../../domain/device/disks.js'
import {EXIT_CODES} from '../../../domain/failure.js'
import {homelab} from '../../../domain/text/advice.js'
import {DAY_MS} from '../../../domain/time/duration.js'

export default class StorageDrain extends BaseCommand {
  static override summary = 'Move all disks of a storage to another one.'
  static override description = [
    'Moves the disks of VMs, containers and templates one at a time, and a template after its linked clones. VMs keep running. Each old volume is deleted after its move has succeeded. Detached volumes, those of no guest, backups and ISO images stay, and the plan lists them.',
    'The plan checks that all disks fit. A disk cannot move if it has snapshots, linked clones that stay, replication or a pending change, or if another guest also uses it. It also cannot move if its guest is locked, a protected container, or the server of the target storage. Nothing moves then, and the exit code is 8. To go on without such a guest, use --exclude.',
    'The drain stops at the first failure. To resume it, run the same command again on the same machine. That also starts a guest that the drain has left stopped.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> local-lvm --to nas --node pve1 --dry-run',
    '<%= config.bin %> <%= command.id %> local-lvm --to nas --node pve1 --shutdown --exclude db',
    '<%= config.bin %> <%= command.id %> nas --to local-lvm --node pve1 --shutdown -l tag=production',
  ]
  static override args = {storage: Args.string({description: 'Storage to move the disks from.', required: true})}
  static override flags = {
    to: Flags.string({description: 'Storage to move the disks to.', helpValue: 'STORAGE', required: true}),
    node: textFlag(
      'Move only the disks of the guests on this node. Required for a local storage in a cluster.',
      'NODE',
    ),
    ...selectorFlag,
    exclude: textsFlag('Leave the disks of this guest where they are. Can be repeated.', 'GUEST'),
    shutdown: Flags.boolean({
      description:
        'Shut down each running container while its disks move, and each VM while its TPM state moves. They are started again afterwards.',
    }),
    ...overcommitFlag,
    ...confirmFlags,
    ...dryRunFlag,
    ...alwaysWaitFlags,
    timeout: durationFlag({
      description:
        'Maximum time to wait for all moves. On timeout, the command exits with code 124 and the current move keeps running. Default: 1d.',
      env: 'HOMELAB_TIMEOUT',
      helpGroup: 'Waiting',
    }),
  }

  protected override readonly logsSteps = true

  override async run() {
    const {args, flags: given} = await this.parse(StorageDrain)
    const flags = {...given, timeout: given.timeout ?? DAY_MS}
    const {storage} = args
    const {exclude = [], node, overcommit, selector: selectors = [], shutdown: mayStop, to} = flags
    const drains = await storageDrainService(this, storage)
    const request = {storage, to, node, selectors, exclude, mayStop, overcommit}
    const plan = await this.unwrap(drains.plan(request, flags['dry-run'] ? undefined : this.waitOptions(flags)))
    if (!plan.preview.possible) {
      if (flags['dry-run']) this.endWith(EXIT_CODES.refused)
      else this.note(storageDrainText(plan.preview))
    }

    return runChange(this, plan, flags, {
      progress: `drain ${storage}`,
      planned: storageDrainText,
      done: drainedStorageText,
      question: `Move the disks from "${storage}" to "${to}", and delete the old volumes?`,
      check: () => homelab`proxmox storage content ${storage} ${node === undefined ? [] : ['--node', node]}`,
      // A running VM keeps its old cloud-init drive open, and Proxmox VE writes a new one at each start.
      problems: ({notDeleted}) =>
        notDeleted
          .filter((volume) => !isCloudInitVolume(volume))
          .map((volume) => `${volume} was moved, but Proxmox VE could not delete it`),
      nameKey: 'storage',
    })
  }
}
