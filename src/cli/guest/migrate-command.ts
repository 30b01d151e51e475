import {Flags} from '@oclif/core'
import {ok, type Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import type {MoveRequest} from '../../domain/migration/preconditions.js'
import {formatSize} from '../../domain/text/size.js'
import {heldBySeries} from '../../services/migration/held-by-series.js'
import {MigrateService, type MovedGuest, type MovePreview} from '../../services/migration/migrate.js'
import {PlacementService, type AlternativeNode} from '../../services/placement/explain.js'
import {BackupLosses} from '../../services/storage/backup-losses.js'
import {countFlag, durationFlag, nativeFlag, bandwidthFlag, textFlag} from '../flags.js'
import type {FlagValues} from '../list-command.js'
import {overcommitFlag, memoryCeilingFlag, policyOf} from '../placement-flags.js'
import {
  GuestActionCommand,
  type AskWhen,
  guestActionFlags,
  isSelection,
  type GuestActionFlags,
  type ReadWords,
} from './action-command.js'
import {deleteSeriesFlag, offerSeriesDeletion} from './series-offer.js'

const MANNER_TEXT = {online: 'without downtime', restart: 'with a restart', offline: 'stopped'}

/**
 * Default number of parallel migrations. It is low, because the nodes' networks and disks also serve the running
 * guests.
 */
const PARALLEL = 2
/** Value of `--to` that selects the best other node. */
const AUTO = 'auto'

/** Flags for VMs and containers. */
const migrateFlags = {
  ...guestActionFlags,
  ...nativeFlag,
  parallel: countFlag({
    default: PARALLEL,
    description: 'Number of guests to migrate in parallel.',
    env: 'HOMELAB_PARALLEL',
    max: 16,
  }),
  to: Flags.string({
    default: AUTO,
    description: 'Node to migrate to, or "auto" to choose one.',
    helpValue: 'NODE|auto',
  }),
  'target-storage': textFlag(
    'Storage for the disks on the target node, or OLD:NEW pairs, e.g. local-lvm:ceph,nas:ceph.',
    'STORAGE|PAIRS',
  ),
  bandwidth: bandwidthFlag({
    description: 'Limit the bandwidth per second, e.g. 50MiB. The default unit is KiB.',
  }),
  ...memoryCeilingFlag,
  ...overcommitFlag,
  ...deleteSeriesFlag,
}

/** Flags for VMs only, which can be migrated online with their local disks. */
export const vmMigrateFlags = {
  ...migrateFlags,
  'with-local-disks': Flags.boolean({description: 'Copy local disks to the target node during a live migration.'}),
}

/** Flags for containers only, which are restarted by a migration. */
export const lxcMigrateFlags = {
  ...migrateFlags,
  restart: Flags.boolean({description: 'Shut down a running container, migrate it, and start it again.'}),
  grace: durationFlag({description: 'Time to wait for the container to shut down. Default: 3m.'}),
}

type MigrateFlags = GuestActionFlags &
  FlagValues<typeof migrateFlags> &
  Partial<FlagValues<typeof vmMigrateFlags & typeof lxcMigrateFlags>>

/** Migrates guests to another node, after checking what Proxmox VE reports about the preconditions. */
export abstract class GuestMigrateCommand extends GuestActionCommand<MigrateFlags, MovedGuest, MovePreview> {
  static override args = GuestActionCommand.args

  protected readonly verb = 'move'
  protected readonly past = 'moved'
  private places: ReadonlyMap<number, Result<AlternativeNode, Failure>> = new Map()
  private losesBackups = false
  private deletesSeries = false

  protected override get ask(): AskWhen {
    return this.losesBackups ? 'always' : 'selection'
  }

  /** `migrate web pve2` is short for `migrate web --to pve2`, unless a guest is named pve2. */
  protected override async resolveArguments(read: ReadWords<MigrateFlags>): Promise<ReadWords<MigrateFlags>> {
    const {flags, names} = read
    const last = names.at(-1)
    if (last === undefined || flags.to !== AUTO || (names.length === 1 && !isSelection(flags))) return read

    const isNode = await this.unwrap((await this.use(MigrateService)).isNode(last))
    return isNode ? {names: names.slice(0, -1), flags: {...flags, to: last}} : read
  }

  protected override async prepare(guests: readonly Guest[], flags: MigrateFlags): Promise<void> {
    this.deletesSeries = await offerSeriesDeletion(this, flags, async () =>
      heldBySeries(await this.pve(), {
        includes: ({vmid}) => guests.some((guest) => guest.vmid === vmid),
        policy: {...policyOf(flags, await this.settings()), localDisks: true},
        to: flags.to === AUTO ? undefined : flags.to,
      }),
    )
    if (flags.to === AUTO) await this.choosePlaces(guests, flags)

    const targets = new Map<number, string>()
    for (const guest of guests) {
      const place = this.placeOf(guest, flags)
      if (place.isOk() && place.value.node !== guest.node) targets.set(guest.vmid, place.value.node)
    }

    const {isLoss, warnings} = await (await this.use(BackupLosses)).ofMigrations(targets)
    for (const warning of warnings) await this.warning(warning)

    this.losesBackups = isLoss
  }

  private placeOf({vmid}: Guest, flags: MigrateFlags): Result<{readonly node: string}, Failure> {
    return this.places.get(vmid) ?? ok({node: flags.to})
  }

  protected async plan(guest: Guest, flags: MigrateFlags) {
    const service = await this.use(MigrateService)
    return this.placeOf(guest, flags).asyncAndThen(({node}) =>
      service.plan(guest, {...requestFrom(flags, node), deletesSeries: this.deletesSeries}),
    )
  }

  private async choosePlaces(guests: readonly Guest[], flags: MigrateFlags): Promise<void> {
    if (flags['target-storage'] !== undefined) {
      this.fail('usage', '--to auto cannot be combined with --target-storage', {
        hint: 'Name the node that has this storage: --to NODE',
        details: {field: 'to'},
      })
    }

    const placements = await this.use(PlacementService)
    const policy = policyOf(flags, await this.settings())
    this.places = await this.unwrap(
      placements.bestOtherNodes(guests, ({status, type}) => ({
        ...policy,
        deletesSeries: this.deletesSeries,
        // Local disks of stopped guests and of containers are always copied; only online migrations need the flag.
        localDisks: flags['with-local-disks'] === true || type === 'lxc' || status === 'stopped',
      })),
    )
    for (const guest of guests) {
      const place = this.places.get(guest.vmid)
      if (place?.isOk() === true) this.note(`${guestLabel(guest)}: to ${place.value.node} (${place.value.reason})`)
    }
  }

  protected override sentence(moved: MovedGuest): string {
    if (!moved.changed) return `${guestLabel(moved)} is already on ${moved.node}`
    if (moved.upid !== undefined) return moved.upid

    const how = MANNER_TEXT[moved.manner ?? 'offline']
    return `${guestLabel(moved)} moved from ${moved.from} to ${moved.node}, ${how}`
  }

  protected override planned(guest: Guest, {copies = [], running, to}: MovePreview): string {
    if (running === undefined) return `${guestLabel(guest)} is already on ${to}`
    return [
      `would move ${guestLabel(guest)} from ${guest.node} to ${to} (${running ? 'running' : 'stopped'})`,
      ...copies.map(
        ({key = '', sizeBytes, volume}) =>
          `  copies ${key} ${volume}${sizeBytes === undefined ? '' : `, ${formatSize(sizeBytes)}`}`,
      ),
    ].join('\n')
  }
}

function requestFrom(flags: MigrateFlags, target: string): MoveRequest {
  const {bandwidth, grace, overcommit, restart} = flags
  return {
    target,
    ...(overcommit === true && {overcommit}),
    ...(restart === true && {restart}),
    ...(flags['with-local-disks'] === true && {localDisks: true}),
    ...(flags['target-storage'] !== undefined && {storageMap: flags['target-storage']}),
    ...(bandwidth !== undefined && {bandwidthKib: bandwidth}),
    ...(grace !== undefined && {shutdownSeconds: Math.ceil(grace / 1000)}),
  }
}
