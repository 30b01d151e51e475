import {ok, type Result} from 'neverthrow'
import {leftOutDisks, unsavedDisks, wasSaved} from '../../domain/audit/contents.js'
import {enabledJobs} from '../../domain/audit/coverage.js'
import {
  timeOf,
  type ClusterFacts,
  type GuestConfig,
  type GuestFacts,
  type InspectedBackup,
} from '../../domain/audit/facts.js'
import {lifetimeOf, madeElsewhere} from '../../domain/audit/lifetime.js'
import {newestFirst, type Backup} from '../../domain/backup/backup.js'
import {isUsable} from '../../domain/backup/coverage.js'
import {parseSavedConfig, type SavedConfig} from '../../domain/backup/saved-config.js'
import {isOutcomeUnknown, type Failure} from '../../domain/failure.js'
import type {Guest} from '../../domain/guest.js'
import {haveSameUid, isBackupOf, uidOf} from '../../domain/guest/identity.js'
import {parsePropertyString} from '../../domain/text/property-string.js'
import {isInFuture} from '../../domain/time/clock.js'
import {MappingRepository} from '../../repositories/cluster/mappings.js'
import {GuestRepository} from '../../repositories/guest/guests.js'
import type {Pve} from '../../repositories/pve.js'
import {BackupRepository} from '../../repositories/storage/backups.js'
import {passedThroughControllers} from '../device/controllers.js'
import {followingMigration} from '../lookup/follow-guest.js'
import {Inventory} from '../lookup/inventory.js'
import type {AuditRequests} from './requests.js'

/** Enough for 7 daily, 4 weekly and 12 monthly backups. */
const MAX_SEARCHED = 24

/** A memory of the configurations in backups, which never change. */
export interface SavedConfigs {
  get(backup: Backup): SavedConfig['values'] | undefined
  set(backup: Backup, values: SavedConfig['values']): void
}

export function currentConfig(pve: Pve, guest: Guest): PromiseLike<Result<GuestConfig, Failure>> {
  return followingMigration(pve.repository(Inventory), guest, (located) =>
    pve.repository(GuestRepository).config(located, {current: true}),
  )
}

/** Reads the facts of single guests. That usually takes two requests: the current and the last saved configuration. */
export class GuestFactsReader {
  private readonly isFromElsewhere: (backup: Backup) => boolean
  private readonly backupsOf: ReadonlyMap<number | undefined, readonly Backup[]>

  constructor(
    private readonly pve: Pve,
    private readonly requests: AuditRequests,
    private readonly facts: ClusterFacts,
    private readonly savedConfigs?: SavedConfigs,
  ) {
    this.backupsOf = Map.groupBy(facts.backups, ({vmid}) => vmid)
    this.isFromElsewhere = madeElsewhere(facts)
  }

  async read(guest: Guest): Promise<GuestFacts> {
    const {facts, pve} = this
    const backups = (this.backupsOf.get(guest.vmid) ?? [])
      .filter(({type}) => type === guest.type)
      // A damaged backup stays in the list, because the rules report it.
      .filter((backup) => (isUsable(backup) || backup.verified === false) && !isInFuture(timeOf(backup), facts.nowMs))
    const unread = {guest, backups, foreign: [], controllers: []}
    if (facts.nodes.get(guest.node)?.isOnline !== true) return unread

    const answer = await this.requests.send(guest.node, () => currentConfig(pve, guest))
    if (answer.isErr()) return {...unread, failure: answer.error}

    const config = answer.value
    const controllers = await this.requests.send(guest.node, async () =>
      ok(await passedThroughControllers(pve, guest, config)),
    )
    return {
      guest,
      config,
      controllers: controllers.unwrapOr([]),
      mappedFolders: await this.mappedFolders(guest, config),
      ...(await this.sortByOwner(guest, config, backups)),
    }
  }

  private async mappedFolders({node}: Guest, config: GuestConfig): Promise<Map<string, string>> {
    const folders = new Map<string, string>()
    const keys = Object.keys(config).filter((key) => /^virtiofs\d+$/.test(key))
    if (keys.length === 0) return folders

    const mappings = await this.requests.send(node, () => this.pve.repository(MappingRepository).list('dir'))
    for (const key of keys) {
      const id = parsePropertyString(String(config[key]), {defaultKey: 'dirid'}).get('dirid')
      const mapping = mappings.unwrapOr([]).find((candidate) => candidate.id === id)
      // A directory mapping has one path for each node.
      const path = mapping?.paths[mapping.nodes.indexOf(node)]
      if (path !== undefined) folders.set(key, path)
    }

    return folders
  }

  /** Reading every backup would take minutes. This reads the newest on each storage in use, and one suspicious older one. */
  private async sortByOwner(
    guest: Guest,
    config: GuestConfig,
    listed: readonly Backup[],
  ): Promise<Pick<GuestFacts, 'backups' | 'foreign'>> {
    const {createdMs, deletedMs} = lifetimeOf(guest, config, this.facts)
    const foreign = new Set(
      await this.ofEarlierGuests(
        guest,
        config,
        listed.filter((backup) => timeOf(backup) < createdMs),
      ),
    )
    const inspected = new Map<Backup, InspectedBackup>()
    const inspect = async (backup: Backup): Promise<InspectedBackup> => {
      const result = inspected.get(backup) ?? (await this.inspect(backup, guest))
      inspected.set(backup, result)
      if (result.saved !== undefined && !isBackupOf(guest.type, config, result.saved, backup.time)) foreign.add(backup)
      return result
    }

    const candidates = listed.filter((backup) => !foreign.has(backup) && isUsable(backup))
    const byJob = enabledJobs(guest, this.facts).map((job) => candidates.filter(({storage}) => storage === job.storage))
    for (const backups of [candidates, ...byJob]) {
      for (const backup of backups) {
        const {unreadable} = await inspect(backup)
        const failures = backups.filter((other) => inspected.get(other)?.unreadable !== undefined).length
        // A second failure points to the storage instead of the archives.
        if (unreadable === undefined ? !foreign.has(backup) : failures > 1 || isOutcomeUnknown(unreadable)) break
      }
    }

    const older = candidates.filter((backup) => !inspected.has(backup))
    const suspect =
      older.find((backup) => timeOf(backup) < deletedMs || this.isFromElsewhere(backup)) ??
      older.find(({notes}) => notes !== candidates[0]?.notes)
    if (suspect !== undefined && foreign.size === 0) await inspect(suspect)

    await searchLeftOutDisks(guest, config, candidates, inspect)
    return {
      backups: listed.filter((backup) => !foreign.has(backup)).map((backup) => inspected.get(backup) ?? backup),
      foreign: [...foreign].sort(newestFirst),
    }
  }

  /** Backups from before a guest's creation are another guest's, unless their uid says otherwise: a restore replaces the creation time. */
  private async ofEarlierGuests(
    guest: Guest,
    config: GuestConfig,
    early: readonly Backup[],
  ): Promise<readonly Backup[]> {
    const newest = early.find((backup) => isUsable(backup))
    if (newest === undefined || uidOf(config) === undefined) return early

    const {saved = {}} = await this.inspect(newest, guest)
    return haveSameUid(config, saved) === true ? [] : early
  }

  private async inspect(backup: Backup, guest: Guest): Promise<InspectedBackup> {
    if (backup.detailsHidden) return backup

    const known = this.savedConfigs?.get(backup)
    if (known !== undefined) return {...backup, saved: known}

    // Asking the guest's own node spreads the work over the cluster.
    const isOnOwnNode = this.facts.usage.some(
      ({available, node, storage}) => available && node === guest.node && storage === backup.storage,
    )
    const node = backup.shared && isOnOwnNode ? guest.node : backup.node
    const text = await this.requests.send(node, () => this.pve.repository(BackupRepository).config(node, backup.volume))
    if (text.isErr()) return {...backup, unreadable: text.error}

    const saved = parseSavedConfig(text.value).values
    this.savedConfigs?.set(backup, saved)
    return {...backup, saved}
  }
}

/** Inspects backups until each disk that is left out, or that the newest lacks, was found in one. */
async function searchLeftOutDisks(
  {type}: Guest,
  config: GuestConfig,
  backups: readonly Backup[],
  inspect: (backup: Backup) => Promise<InspectedBackup>,
): Promise<void> {
  const newest = backups[0] && (await inspect(backups[0])).saved
  let wanted = [...leftOutDisks(type, config), ...unsavedDisks(type, config, newest ?? config)]
  for (const backup of sampleOf(backups)) {
    if (wanted.length === 0) return

    const {saved, unreadable} = await inspect(backup)
    if (unreadable !== undefined && isOutcomeUnknown(unreadable)) return
    if (saved !== undefined && isBackupOf(type, config, saved, backup.time)) {
      wanted = wanted.filter((disk) => !wasSaved(type, config, disk, saved))
    }
  }
}

/** At most `MAX_SEARCHED` evenly spaced backups. The oldest comes first, because it most likely has a disk that dropped out. */
function sampleOf(backups: readonly Backup[]): Backup[] {
  const step = Math.ceil(backups.length / MAX_SEARCHED)
  return backups.toReversed().filter((_, index) => index % step === 0)
}
