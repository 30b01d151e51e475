import {err, ok, type Result} from 'neverthrow'
import {leftOutText, lossesOf, replacedParts} from '../settings/parts.js'
import type {BackupPart, Contents, ServiceBackup} from '../settings/run.js'
import {isGuestService} from '../services/list.js'
import {backupFolders, isForeign, isRunOfOtherFile, placeOfFiles, sharingFiles} from './places.js'
import type {ServiceSettings} from '../settings/settings.js'
import type {BackupStore} from '../settings/store.js'
import {decideRetention, keepsAll} from '../../domain/backup/retention.js'
import {failure, type Failure} from '../../domain/failure.js'
import {formatSize} from '../../domain/text/size.js'
import {doesAnswer} from '../state/backup-folder.js'
import {BackupCheck} from './check.js'
import {BackupStores} from './stores.js'
import {POST_FAILED, removeLeftovers} from './host-files.js'
import {failureText, ServiceRuns, type Notice, type RunOptions} from '../runs/service-runs.js'
import {CHANGED, type KnownBackup, type ServiceStep} from '../state/state.js'

export interface BackupOptions extends RunOptions {
  /** Accepts changes that look like mistakes, e.g. an empty backup folder. */
  readonly accept: boolean
}

/** The new backup of a service, which was verified. */
export interface ServiceResult {
  readonly service: string
  readonly run: string
  readonly backup: string
  readonly time: string
  readonly sizeBytes: number
  /** Old backups that were deleted after this one was made. */
  readonly deleted: readonly string[]
  readonly warnings?: readonly string[]
  /** The parts of the service that are not in the backup. */
  readonly leftOut?: readonly BackupPart[]
  /** Further places to which the backup was copied. */
  readonly copies?: readonly string[]
}

/** What a backup of a service would do, for `--dry-run`. */
export interface BackupPreview {
  readonly service: string
  readonly destination: string
  /** Old backups that would be deleted. */
  readonly delete: readonly string[]
}

/** Runs that back up services. Interrupted ones can be continued. */
export class BackupRuns extends ServiceRuns<ServiceResult, BackupOptions> {
  protected readonly kind = 'backup'
  protected override readonly canRepeat = true

  /** Returns where a backup would be stored now, and which old ones would be deleted. */
  async preview(service: ServiceSettings): Promise<Result<BackupPreview, Failure>> {
    const store = await this.autopilot.part(BackupStores).of(service)
    if (store.isErr()) return err(store.error)
    const [place, stored] = [await store.value.place(service), await store.value.list(service)]
    if (place.isErr()) return err(place.error)
    return stored.map((backups) => {
      const own = backups.filter((backup) => !isForeign(this.autopilot, service, backup))
      const expired = this.expired(service.name, own, {id: '', time: this.autopilot.timing.now()})
      return {service: service.name, destination: place.value, delete: expired.map(({id}) => id)}
    })
  }

  protected notice(result: Result<ServiceResult, Failure>): Notice {
    return result.match(
      ({leftOut = [], sizeBytes, warnings = []}): Notice => ({
        event: 'backup_success',
        text: [`backed up: ${formatSize(sizeBytes)}`, ...leftOut.map((part) => leftOutText(part)), ...warnings].join(
          '\n',
        ),
      }),
      (failed) => ({event: 'backup_failed', text: failureText(failed)}),
    )
  }

  protected async work(
    run: string,
    service: ServiceSettings,
    {accept}: BackupOptions,
  ): Promise<Result<ServiceResult, Failure>> {
    const {settings, state} = this.autopilot
    const half = [service, ...sharingFiles(service, settings.services)]
      .flatMap(({name}) => state.openRestores(name))
      .find(({result}) => result?.['inPlace'] === true)
    if (half !== undefined && !accept) return err(notRestored(service.name, half))
    state.closeRestores(service.name, run)
    const store = await this.autopilot.part(BackupStores).of(service)
    if (store.isErr()) return err(store.error)
    if (!isGuestService(service)) await removeLeftovers(state)
    const onTask = (upid: string): void => state.setTask(run, service.name, upid)
    const earlier = accept ? [] : await this.earlier(service, store.value)
    const isOurs = (one: string): boolean => state.runs(1, one).length > 0
    const others = settings.services.filter(({name}) => name !== service.name)
    const isGone = !accept && (await this.isNewestGone(service, store.value))
    const folders = isGuestService(service) ? [] : await answering(backupFolders(settings))
    const missingIn = (backup: Contents): string[] =>
      accept ? [] : [...lossesOf(backup, earlier), ...replacedParts(backup, earlier, service.paths.length > 0)]
    const counts = (backup: Contents): boolean => missingIn(backup).length === 0
    const options = {run, accept, backupFolders: folders, counts, earlier, isOurs, onTask, others}
    const made = await store.value.make(service, options)
    const verified = made.andThen((backup) => plausible(backup, missingIn(backup)))
    const problem = verified.isErr() ? verified.error.message : undefined
    if (made.isOk()) state.putBackup(made.value, problem === undefined ? 'verified' : 'unverified', problem)
    if (verified.isErr()) return err(verified.error)
    const backup = verified.value
    const pruned = await this.prune(service, store.value, backup)
    const warnings = [...(backup.warnings ?? []), ...pruned.warnings]
    const stopped = warnings.find((text) => text.startsWith(POST_FAILED))
    if (stopped !== undefined) return err(notStarted(service.name, backup.id, stopped))
    if (isGone) return err(deletedBefore(service.name, backup.id))
    const leftOut = (backup.parts ?? []).filter((part) => part.leftOut !== undefined)
    return ok({
      ...{service: service.name, run, backup: backup.id, time: new Date(backup.time).toISOString()},
      ...{sizeBytes: backup.sizeBytes, deleted: pruned.deleted},
      ...(warnings.length > 0 && {warnings}),
      ...(leftOut.length > 0 && {leftOut}),
    })
  }

  /** True if somebody else has deleted the newest good backup, which would not be seen any more after a new one was made. */
  private async isNewestGone(service: ServiceSettings, store: BackupStore): Promise<boolean> {
    const {settings, state} = this.autopilot
    const newest = state.newestBackup(service.name, 'verified')
    const place = placeOfFiles(settings.backup, service)
    const isElsewhere = place !== undefined && state.places(service.name)[0]?.place !== place
    if (newest === undefined || isElsewhere || isRunOfOtherFile(this.autopilot, newest.run)) return false
    const stored = await store.list(service)
    if (stored.isErr() || stored.value.some(({id}) => id === newest.id)) return false
    // That of a guest may be on the storage that was used before.
    const found = await store.verify(service, newest, newest.checksum)
    const isFile = place !== undefined
    if (found.isOk() || found.error.details?.['isReplaced'] === true) return false
    return found.error.kind === 'check-failed' || (isFile && found.error.kind === 'not-found')
  }

  /** Returns the backups with which a new one is compared. After the state was lost, the stored ones are recorded again first. */
  private async earlier(service: ServiceSettings, store: BackupStore): Promise<readonly KnownBackup[]> {
    const {state} = this.autopilot
    const isOwn = (backup: ServiceBackup): boolean => !isForeign(this.autopilot, service, backup)
    const isLost = !state.backups(service.name).some((backup) => isOwn(backup))
    const own = isLost ? (await store.list(service)).unwrapOr([]).filter((backup) => isOwn(backup)) : []
    if (own.length > 0) this.autopilot.part(BackupCheck).record(service, own)
    // What was in a backup that was damaged or written to later is still known.
    const isKnown = ({parts, state: is, trace}: KnownBackup): boolean =>
      is === 'verified' || trace === CHANGED || (is === 'damaged' && !!parts)
    return state.backups(service.name).filter((backup) => isKnown(backup))
  }

  /** Deletes expired backups that the autopilot has made. The new backup is always kept. */
  private async prune(
    service: ServiceSettings,
    store: BackupStore,
    made: ServiceBackup,
  ): Promise<{readonly deleted: readonly string[]; readonly warnings: readonly string[]}> {
    const {settings, state} = this.autopilot
    if (state.isTemporary) return {deleted: [], warnings: ['old backups were kept, because nothing can be recorded']}
    const listed = await store.list(service)
    if (listed.isErr()) return {deleted: [], warnings: [`old backups were kept: ${listed.error.message}`]}
    const own = listed.value.filter((backup) => !isForeign(this.autopilot, service, backup))
    const check = new BackupCheck(this.autopilot)
    check.record(service, own)
    await check.reread(service, store)
    const old = this.expired(service.name, own, made)
    if (old.length === 0) return {deleted: [], warnings: []}
    const deleted = await store.delete(service, old)
    if (deleted.isErr()) return {deleted: [], warnings: [`old backups were kept: ${deleted.error.message}`]}
    state.syncBackups(
      service.name,
      own.filter((backup) => !old.includes(backup)),
      placeOfFiles(settings.backup, service),
    )
    return {deleted: old.map(({id}) => id), warnings: []}
  }

  /**
   * Returns the backups that the retention does not keep in addition to the new one. Those with a later date are neither deleted
   * nor counted, because a clock was wrong.
   */
  private expired(
    name: string,
    own: readonly ServiceBackup[],
    made: Pick<ServiceBackup, 'id' | 'time'>,
  ): ServiceBackup[] {
    const {settings, state} = this.autopilot
    const {retention} = settings.backup
    if (keepsAll(retention)) return []
    const known = new Map(state.backups(name).map((backup) => [backup.id, backup.state]))
    // Whoever can write to the backup folder must not be able to decide what is deleted.
    const isTrusted = ({id, trust}: ServiceBackup): boolean => trust !== 'changed' && known.get(id) !== 'unknown'
    const others = own.filter(
      (backup) => backup.id !== made.id && backup.time <= made.time && state.isOurs(backup) && isTrusted(backup),
    )
    // Damaged and unverified backups are counted separately: they must not replace good ones, but expire as well.
    const counted = [
      {backup: undefined, time: made.time / 1000, group: name},
      ...others.map((backup) => ({
        ...{backup, time: backup.time / 1000, protected: backup.protected === true},
        group: (known.get(backup.id) ?? 'verified') === 'verified' ? name : `bad ${name}`,
      })),
    ]
    return decideRetention(counted, retention, settings.timeZone).flatMap(({item, mark}) =>
      mark === 'remove' ? (item.backup ?? []) : [],
    )
  }
}

/** Leaves out folders whose server is dead: an access to them would never end. */
async function answering(folders: readonly string[]): Promise<readonly string[]> {
  const answers = await Promise.all(folders.map((folder) => doesAnswer(folder)))
  return folders.filter((_, index) => answers[index])
}

/** The present state is neither the old nor the restored one, and must not become the newest good backup. */
function notRestored(name: string, {run, service}: ServiceStep): Failure {
  const whose = service === name ? 'its restore' : `the restore of ${service}, which has the same files,`
  return failure('refused', `${name} was not backed up, because ${whose} was not completed`, {
    hint: `To complete it: homelab autopilot resume ${run}. To keep ${name} as it is: homelab autopilot backup run ${name} --accept-changes`,
    details: {reason: 'restore-open', run},
  })
}

function notStarted(name: string, backup: string, problem: string): Failure {
  return failure('task-failed', `${name} was backed up, but may still be stopped: ${problem}`, {
    hint: 'Check whether it works, or start it by hand',
    details: {backup},
  })
}

function deletedBefore(name: string, backup: string): Failure {
  return failure('task-failed', `${name} was backed up, but its last backup before that was deleted by somebody else`, {
    hint: `To see what is left: homelab autopilot backup list ${name}`,
    details: {backup},
  })
}

/** Fails if much is missing in a backup: if the disk with the files is not mounted, the backup is valid but empty. */
function plausible(backup: ServiceBackup, losses: readonly string[]): Result<ServiceBackup, Failure> {
  const {id, service, sizeBytes} = backup
  if (losses.length === 0) return ok(backup)
  const leftOut = backup.parts?.filter((part) => part.leftOut !== undefined).map((part) => leftOutText(part)) ?? []
  return err(
    failure('check-failed', `the backup of ${service} does not count: ${[...losses, ...leftOut].join('; ')}`, {
      hint: `Check whether all its files are there, e.g. a disk is mounted. If so: homelab autopilot backup run ${service} --accept-changes`,
      details: {backup: id, sizeBytes, losses},
    }),
  )
}
