import {err, errAsync, ok, ResultAsync, type Result} from 'neverthrow'
import {backupStoragesToList, type BackupPlace} from '../../domain/backup/places.js'
import {
  decideRetention,
  formatRetention,
  keepsAll,
  parseRetention,
  type Retention,
  type RetentionMark,
} from '../../domain/backup/retention.js'
import {parseSavedConfig, type SavedConfig} from '../../domain/backup/saved-config.js'
import {NAMED, wasSkipped} from '../../domain/cluster/stalled.js'
import {defined} from '../../domain/defined.js'
import {fail, failure, isOutcomeUnknown, type Failure} from '../../domain/failure.js'
import {hidesVariables} from '../../domain/guest-config/variables.js'
import {guestLabel, guestNoun, type Guest, type GuestType} from '../../domain/guest.js'
import {isSameGuest, vmCreationTime} from '../../domain/guest/identity.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {isInFuture} from '../../domain/time/clock.js'
import {isTimeZone} from '../../domain/time/zone.js'
import {NodeRepository} from '../../repositories/node/nodes.js'
import {BackupRepository, type BackupVolume, type PruneEntry} from '../../repositories/storage/backups.js'
import {followingMigration} from '../lookup/follow-guest.js'
import {makePlan, type Plan, type TaskResult} from '../operation/plan.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {TaskService} from '../task/tasks.js'
import {BackupChangeService} from './change.js'
import {skippedBackupsText, type BackupPlaces} from './find.js'
import type {Owner} from './owners.js'

interface PruneRequest {
  readonly places: BackupPlaces
  /** Default: the retention policy of each storage. */
  readonly keep?: Retention
  /** By default all guests with backups, including deleted ones. */
  readonly owners?: readonly Owner[]
  /** Prune even if the server would delete different backups than we calculated. */
  readonly trustServer: boolean
}

interface PruneDecision {
  readonly volume: string
  readonly createdAt: string
  readonly mark: RetentionMark
}

/** The pruning of one guest's backups on one storage, as `--dry-run` prints it. */
export interface PrunePreview {
  readonly storage: string
  readonly node: string
  readonly vmid: number
  readonly type: GuestType
  /** The retention policy, e.g. `keep-last=3`. */
  readonly keep: string
  readonly removed: number
  /** Newest first. */
  readonly backups: readonly PruneDecision[]
  /**
   * Set if extra backups are kept because a deleted guest, or a guest on another server, has backups with this VMID.
   * The server does not tell them apart.
   */
  readonly formerGuest?: true
}

interface Pruned extends PrunePreview, TaskResult {}

/** `owner` is the guest's label, which has no name if the guest was deleted. */
export type PrunePlan = Plan<PrunePreview, Pruned> & {readonly owner: string}

/**
 * Deletes old backups by a retention policy. The server selects the backups, and its selection is verified before
 * anything is deleted.
 */
export class BackupPruneService extends Service {
  private readonly backups = this.pve.repository(BackupRepository)
  private readonly changes = this.pve.service(BackupChangeService)
  private readonly nodes = this.pve.repository(NodeRepository)
  private readonly tasks = this.pve.service(TaskService)
  private readonly serverClock = this.pve.serverClock

  /** A plan for each guest and storage with backups. */
  plan(request: PruneRequest): ResultAsync<PrunePlan[], Failure> {
    return this.cluster.resources(undefined, request.places.storages ?? 'all').andThen((resources) => {
      const placed = backupStoragesToList(resources, request.places)
      if (placed.isErr()) return errAsync(placed.error)
      return new ResultAsync(this.planAll(placed.value.requested, request, resources.guests)).map((previews) =>
        previews.map((preview) => ({
          owner: ownerLabel(preview, resources.guests),
          ...makePlan<PrunePreview, Pruned>({
            preview,
            changes: preview.removed > 0,
            destructive: true,
            apply: (options) => new ResultAsync(this.prune(preview, options)),
          }),
        })),
      )
    })
  }

  /** Prunes the backups of one guest, and checks the result. */
  async prune(plan: PrunePreview, waitOptions: WaitOptions): Promise<Result<Pruned, Failure>> {
    const {keep, node, storage, type, vmid} = plan
    if (plan.removed === 0) return ok(plan)
    if (plan.formerGuest === true) return this.deleteEach(plan, waitOptions)

    const sent = await this.backups.prune(node, storage, {keep, vmid, type})
    if (sent.isErr() && sent.error.kind !== 'outcome-unknown') return err(sent.error)

    const ended = sent.isOk()
      ? await this.tasks.waitOk(sent.value, `pruning of ${guestNoun(type)} ${vmid} on ${storage}`, waitOptions)
      : ok(undefined)
    if (ended.isErr()) return err(ended.error)

    const listed = await this.backups.list(node, storage, vmid, NAMED)
    if (listed.isErr()) return err(listed.error)

    const remainingVolumes = new Set(listed.value.map(({volume}) => volume))
    const wrong = plan.backups.filter(({mark, volume}) => remainingVolumes.has(volume) === (mark === 'remove'))
    if (wrong.length > 0) {
      if (sent.isErr()) return err(sent.error)
      return fail('task-failed', `the backups on ${storage} are not as expected after pruning`, {
        hint: prose`For the log: ${homelab`proxmox task log ${sent.value}`}`,
        upid: sent.value,
        details: {reason: 'not-as-planned', volumes: wrong.map(({volume}) => volume)},
      })
    }

    return ok({...plan, ...defined({task: ended.value})})
  }

  private async planAll(
    places: readonly BackupPlace[],
    request: PruneRequest,
    guests: readonly Guest[],
  ): Promise<Result<PrunePreview[], Failure>> {
    const {onSkipped} = request.places
    const plans: PrunePreview[] = []
    for (const place of places) {
      const planned = await this.planOne(place, request, guests)
      if (planned.isOk()) plans.push(...planned.value)
      else if (onSkipped === undefined || !wasSkipped(planned.error)) return err(planned.error)
      else await onSkipped(skippedBackupsText({node: place.nodes[0] ?? '', storage: place.storage}))
    }

    return ok(plans.sort((a, b) => a.vmid - b.vmid))
  }

  private async planOne(
    {nodes, storage}: BackupPlace,
    request: PruneRequest,
    guests: readonly Guest[],
  ): Promise<Result<PrunePreview[], Failure>> {
    const [node] = nodes
    if (node === undefined) return ok([])

    const rules =
      request.keep === undefined ? await this.configured(node, storage) : ok<Retention, Failure>(request.keep)
    if (rules.isErr()) return err(rules.error)

    const keep = formatRetention(rules.value)
    // Some releases refuse to preview a policy that keeps everything.
    if (keepsAll(rules.value)) return ok([])

    const {isNamed} = request.places
    const owners = request.owners ?? [undefined]
    const entries: PruneEntry[] = []
    for (const owner of owners) {
      const decided = await this.backups.prunePlan(node, storage, {keep, ...owner}, {isNamed})
      if (decided.isErr()) return err(decided.error)

      entries.push(...decided.value)
    }

    const listed = await this.backups.list(node, storage, undefined, {isNamed})
    if (listed.isErr()) return err(listed.error)

    const checkFutureDates = request.trustServer ? undefined : this.checkFutureDates(storage, entries)
    const refusal = unprotectedUpload(listed.value, entries) ?? checkFutureDates
    if (refusal !== undefined) return err(refusal)

    const checked = request.trustServer
      ? ok(undefined)
      : await this.compare(node, storage, entries, listed.value, rules.value)
    if (checked.isErr()) return err(checked.error)

    const ownership = await this.ownership(node, entries, rules.value, guests, request)
    const uploads = new Set(listed.value.filter(({uploaded}) => uploaded).map(({volume}) => volume))
    return ownership.map(({foreign, skipped}) => {
      const owned = entries.filter(({vmid, volume}) => !uploads.has(volume) && !skipped.some((id) => id === vmid))
      return plansOf(owned, {keep, node, storage}, foreign)
    })
  }

  /**
   * Returns the `foreign` volumes, which the server would delete only because it counts all backups with one VMID as those
   * of one guest. If several guests are pruned, containers that hide their configuration are `skipped`.
   */
  private async ownership(
    node: string,
    entries: readonly PruneEntry[],
    keep: Retention,
    guests: readonly Guest[],
    {owners, places: {onSkipped}, trustServer}: PruneRequest,
  ): Promise<Result<{foreign: ReadonlySet<string>; skipped: number[]}, Failure>> {
    const skipped: number[] = []
    const foreignVolumes: PruneEntry[] = []
    for (const guest of guests) {
      const counted = entries.filter(
        ({mark, type, vmid}) => (mark === 'keep' || mark === 'remove') && type === guest.type && vmid === guest.vmid,
      )
      if (counted.every(({mark}) => mark === 'keep')) continue

      const config = await followingMigration(this.cluster, guest, (located) => this.guests.config(located))
      if (config.isErr() && (trustServer || config.error.kind === 'not-found')) continue
      if (config.isErr()) {
        const maySkip = hidesVariables(config.error) && owners?.length !== 1 && onSkipped !== undefined
        if (!maySkip) return err(unknownOwner(guest, config.error))

        await onSkipped(`the backups of ${guestLabel(guest)} are not pruned: ${config.error.message}`)
        skipped.push(guest.vmid)
        continue
      }

      const foreign = await this.ofOtherServers(node, guest, config.value, counted)
      if (foreign.isErr()) return err(foreign.error)

      // Proxmox VE reuses the VMIDs of deleted VMs. Apply the policy to each of these VMs separately. Unlike
      // `isBackupOf`, this ignores uids, so it errs toward keeping: a restored guest also keeps its earlier backups.
      const items = counted
        .filter((entry) => !foreign.value.includes(entry))
        .map((entry) => ({
          entry,
          time: entry.time,
          group: entry.time * 1000 < vmCreationTime(config.value) ? 'former' : 'own',
        }))
      if (foreign.value.length === 0 && items.every(({group}) => group === 'own')) continue

      const zone = (await this.nodes.timeZone(node)).unwrapOr(undefined)
      const decided = decideRetention(items, keep, zone !== undefined && isTimeZone(zone) ? zone : 'UTC')
      foreignVolumes.push(...foreign.value, ...decided.filter(({mark}) => mark === 'keep').map(({item}) => item.entry))
    }

    const removed = foreignVolumes.filter(({mark}) => mark === 'remove')
    return ok({foreign: new Set(removed.map(({volume}) => volume)), skipped})
  }

  /**
   * Returns the backups of guests on other servers that had the same VMID during this guest's lifetime, e.g. on a
   * shared NAS. A backup whose configuration cannot be extracted counts as this guest's.
   */
  private async ofOtherServers(
    node: string,
    {type}: Guest,
    config: Readonly<Record<string, unknown>>,
    entries: readonly PruneEntry[],
  ): Promise<Result<PruneEntry[], Failure>> {
    const others: {entry: PruneEntry; saved: SavedConfig['values']}[] = []
    for (const entry of entries) {
      const text = await this.backups.config(node, entry.volume)
      if (text.isErr() && isOutcomeUnknown(text.error)) return err(text.error)
      if (text.isErr()) continue

      const saved = parseSavedConfig(text.value).values
      if (!isSameGuest(type, config, saved)) others.push({entry, saved})
    }

    const concurrent = others.filter(({entry}) => entry.time * 1000 >= vmCreationTime(config))
    return ok(
      others
        .filter((other) => concurrent.some((known) => known === other || isSameGuest(type, known.saved, other.saved)))
        .map(({entry}) => entry),
    )
  }

  private async deleteEach(plan: PrunePreview, waitOptions: WaitOptions): Promise<Result<Pruned, Failure>> {
    const {node, storage, type, vmid} = plan
    for (const {createdAt, mark, volume} of plan.backups) {
      if (mark !== 'remove') continue

      const backup = {volume, storage, node, type, vmid, time: createdAt, shared: false, protected: false}
      const deleted = await this.changes.delete(backup, waitOptions)
      if (deleted.isErr()) return err(deleted.error)
    }

    return ok(plan)
  }

  /**
   * Refuses to prune if a backup is dated in the future. It would count as the newest, and the real newest backup could
   * be deleted.
   */
  private checkFutureDates(storage: string, entries: readonly PruneEntry[]): Failure | undefined {
    const now = this.serverClock.now()
    const ahead = entries.filter(({mark, time, type, vmid}) => {
      const counts = mark === 'keep' || mark === 'remove'
      const costs = entries.some((other) => other.mark === 'remove' && other.vmid === vmid && other.type === type)
      return counts && costs && isInFuture(time * 1000, now)
    })
    if (ahead.length === 0) return undefined

    const volumes = ahead.map(({volume}) => volume)
    return failure('refused', `backups on ${storage} have a date in the future; nothing was deleted`, {
      hint: `Check the clocks. Delete or protect ${volumes.join(', ')}, or prune anyway with --trust-server`,
      details: {reason: 'dated-in-future', volumes},
    })
  }

  private configured(node: string, storage: string): ResultAsync<Retention, Failure> {
    return this.backups.defaults(node, storage).andThen(({keep}) => {
      const rules = keep === undefined ? ok<Retention, Failure>({all: true}) : parseRetention(keep)
      return rules.isOk() && keepsAll(rules.value) ? err(noRules(storage)) : rules
    })
  }

  /** Compares the backups that the server would delete with our own calculation. */
  private async compare(
    node: string,
    storage: string,
    entries: readonly PruneEntry[],
    listed: readonly BackupVolume[],
    keep: Retention,
  ): Promise<Result<void, Failure>> {
    const timeZone = await this.nodes.timeZone(node).unwrapOr(undefined)
    if (timeZone === undefined || !isTimeZone(timeZone)) return ok(undefined)

    const guarded = new Map(listed.map((row) => [row.volume, row.protected]))
    const own = decideRetention(
      entries.map((entry) => ({
        entry,
        time: entry.time,
        protected: guarded.get(entry.volume) ?? entry.mark === 'protected',
        ...(entry.type !== undefined &&
          entry.vmid !== undefined &&
          entry.mark !== 'renamed' && {group: `${entry.type}/${entry.vmid}`}),
      })),
      keep,
      timeZone,
    )
    const different = own.filter(({item, mark}) => (mark === 'remove') !== (item.entry.mark === 'remove'))
    if (different.length === 0) return ok(undefined)
    return fail(
      'refused',
      `node ${node} would delete different backups on ${storage} than expected; nothing was deleted`,
      {
        hint: `Check ${different.map(({item}) => item.entry.volume).join(', ')}. If the server is right, use --trust-server`,
        details: {
          reason: 'retention-differs',
          differences: different.map(({item, mark}) => ({
            volume: item.entry.volume,
            server: item.entry.mark,
            expected: mark,
          })),
        },
      },
    )
  }
}

function plansOf(
  entries: readonly PruneEntry[],
  at: {readonly keep: string; readonly node: string; readonly storage: string},
  spared: ReadonlySet<string>,
): PrunePreview[] {
  const groups = new Map<string, PrunePreview & {backups: PruneDecision[]}>()
  for (const {time, type, vmid, volume, ...entry} of [...entries].sort((a, b) => b.time - a.time)) {
    // Backups without a known guest are never pruned.
    if (vmid === undefined || type === undefined) continue

    const key = `${type}/${vmid}`
    const isSpared = spared.has(volume)
    const mark = isSpared ? 'keep' : entry.mark
    const group = groups.get(key) ?? {...at, vmid, type, removed: 0, backups: []}
    group.backups.push({volume, createdAt: new Date(time * 1000).toISOString().replace('.000Z', 'Z'), mark})
    groups.set(key, {
      ...group,
      removed: group.removed + (mark === 'remove' ? 1 : 0),
      ...(isSpared && {formerGuest: true}),
    })
  }

  return [...groups.values()]
}

/** Refuses to prune if the server would count an upload among the backups of the guest that has its VMID. */
function unprotectedUpload(listed: readonly BackupVolume[], entries: readonly PruneEntry[]): Failure | undefined {
  const upload = listed.find(
    (row) => row.uploaded && !row.protected && entries.some(({volume}) => volume === row.volume),
  )
  if (upload === undefined) return undefined

  const {volume} = upload
  return failure(
    'refused',
    `the upload ${volume} is not protected, so it would count as a backup of another guest; nothing was deleted`,
    {
      hint: prose`Delete it, or protect it: ${homelab`proxmox backup protect ${volume}`}`,
      details: {reason: 'unprotected-upload', volume},
    },
  )
}

function noRules(storage: string): Failure {
  return failure('usage', `missing retention policy: storage ${storage} has none`, {
    hint: 'Add one, e.g. --keep-last 3 --keep-weekly 4',
    details: {storage, field: 'keep'},
  })
}

/** Without a guest's configuration, its backups cannot be told from those of another guest with its VMID. */
function unknownOwner({type, vmid}: Guest, cause: Failure): Failure {
  return {
    ...cause,
    message: `cannot tell which backups belong to ${guestNoun(type)} ${vmid}, so nothing was deleted: ${cause.message}`,
    hint: `Try again later, or select other guests. If no other guest has ever had the VMID ${vmid} on this storage, use --trust-server`,
  }
}

function ownerLabel({type, vmid}: PrunePreview, guests: readonly Guest[]): string {
  const guest = guests.find((candidate) => candidate.vmid === vmid && candidate.type === type)
  return guest === undefined ? `${guestNoun(type)} ${vmid}` : guestLabel(guest)
}
