import os from 'node:os'
import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {fanOut} from '../../services/operation/fan-out.js'
import type {ServiceBackup} from '../settings/run.js'
import {isGuestService} from '../services/list.js'
import {isForeign, isRunOfOtherFile, placeOfFiles} from './places.js'
import type {ServiceSettings} from '../settings/settings.js'
import type {BackupStore} from '../settings/store.js'
import {failure, type Failure} from '../../domain/failure.js'
import {isInFuture} from '../../domain/time/clock.js'
import {counted} from '../../domain/text/lines.js'
import {CHANGED, type BackupState} from '../state/state.js'
import type {Autopilot} from '../autopilot.js'
import {addressOf} from '../programs/program.js'
import {Outbox} from '../channels/outbox.js'
import {BackupStores} from './stores.js'

const REREAD_MS = 28 * 24 * 3_600_000
const YEAR_MS = 365 * 24 * 3_600_000
/** Maximum length of the name of a Linux computer. */
const LONGEST_NAME = 64

export interface FoundBackup extends ServiceBackup {
  readonly state: BackupState
  /**
   * The origin of a backup that was not made of this service on this computer or its present storage: `another computer (attic)`,
   * `former VM 101`.
   */
  readonly from?: string
  /** Name of the further place, for a copy. */
  readonly place?: string
}

export interface BackupChoice {
  /** Default: the newest verified backup. */
  readonly id?: string
  /** Latest time of the backup, in ms since 1970. */
  readonly before?: number
}

const LOOKS = 4

export const UNSIGNED = 'has no signature of this computer, so it may have been changed'

/** Lists and verifies stored backups. */
export class BackupCheck {
  constructor(private readonly autopilot: Autopilot) {}

  /**
   * Looks for the stored backups of services, and records what was found. Failures are recorded as well, because a backup counts
   * as ok only if it was seen recently.
   */
  async look(services: readonly ServiceSettings[]): Promise<void> {
    const {signal, state} = this.autopilot
    await fanOut(
      services.filter(({backup, isGone}) => backup || isGone),
      ({name}) => name,
      async (service) => {
        const newest = state.newestBackup(service.name, 'verified')
        const stored = await this.stored(service, true)
        // The backups of a deleted guest may be deleted without a message.
        if (service.isGone) return ok(undefined)
        const left = state.backups(service.name)
        const isThere = newest === undefined || left.some(({id}) => id === newest.id)
        if (stored.isErr() || isThere || isRunOfOtherFile(this.autopilot, newest.run)) return ok(undefined)
        const text = left.length === 0 ? 'all its backups are gone' : `its newest backup is gone: ${newest.id}`
        this.autopilot.part(Outbox).queue('backup_failed', service.name, text)
        return ok(undefined)
      },
      {parallel: LOOKS, signal},
    )
  }

  /**
   * Returns all backups in the place of a service, and separately those that this computer has made, which are also recorded.
   * @param isRead read first what was changed there
   */
  private async stored(
    service: ServiceSettings,
    isRead = false,
  ): Promise<Result<{readonly all: readonly ServiceBackup[]; readonly own: readonly ServiceBackup[]}, Failure>> {
    const {state} = this.autopilot
    const store = await this.autopilot.part(BackupStores).of(service)
    const read = (isRead && store.isOk() ? await store.value.readChanged?.() : undefined) ?? ok()
    const sound = store.isErr() ? err(store.error) : read.map(() => store.value)
    const stored = sound.isErr() ? err(sound.error) : await sound.value.list(service)
    if (stored.isErr()) {
      state.putLook(service.name, stored.error.message)
      return err(stored.error)
    }

    const own = stored.value.filter((backup) => !isForeign(this.autopilot, service, backup))
    this.record(service, own)
    return ok({all: stored.value, own})
  }

  /** Records which backups this computer has in the place of a service, and reports those that have lost data. */
  record({name, type}: ServiceSettings, own: readonly ServiceBackup[]): void {
    const {settings, state} = this.autopilot
    const bad = state.syncBackups(name, own, placeOfFiles(settings.backup, {name, type}))
    state.putLook(name, undefined)
    if (bad.length === 0) return
    const lost = bad.filter(({problem}) => problem === undefined).length
    const text = `${counted(lost, 'backup')} lost data, because files in the repository were damaged. New backups store it again`
    const texts = [...(lost === 0 ? [] : [text]), ...bad.flatMap(({problem}) => problem ?? [])]
    this.autopilot.part(Outbox).queue('backup_failed', name, texts.join('\n'))
  }

  /**
   * Lists the stored backups, newest first.
   * @param withOthers also list backups of former guests and on other storages, for which every storage is read, even a slow one
   */
  async list(service: ServiceSettings, withOthers = true): Promise<Result<FoundBackup[], Failure>> {
    const {settings, state} = this.autopilot
    const store = await this.autopilot.part(BackupStores).of(service)
    if (store.isErr()) return err(store.error)
    const stored = await this.stored(service)
    if (stored.isErr()) return err(stored.error)
    const {all, own} = stored.value
    const foreign = all.filter((backup) => !own.includes(backup))
    const others = (withOthers ? await store.value.others?.(service) : undefined) ?? ok([])
    // Other storages may be places for copies, of which more is known.
    const copies = settings.copies.flatMap(({name}) => state.backups(`${service.name}@${name}`))
    return others.map((found) =>
      [
        ...state.backups(service.name),
        ...foreign.map((backup) => ({
          ...{...backup, from: originOf(service, backup)},
          state: stateOf(backup),
        })),
        ...found.map((backup) => ({
          ...backup,
          state: copies.find(({id}) => id === backup.id)?.state ?? stateOf(backup),
        })),
      ].sort((a, b) => b.time - a.time),
    )
  }

  /** Returns a hint with the places of earlier backups, if the service was backed up to other places before. */
  elsewhere(service: ServiceSettings): string | undefined {
    const {settings, state, timing} = this.autopilot
    const here = placeOfFiles(settings.backup, service)
    const places = state
      .places(service.name)
      .filter(({newest, place}) => place !== here && newest > timing.now() - YEAR_MS)
      .map(({place}) => place)
    return places.length === 0
      ? undefined
      : `Earlier backups of ${service.name} are in ${places.join(' and ')}. To use them: --file with a copy of the autopilot file from then`
  }

  /** Verifies the newest backup, or all of them. Fails with `check-failed` if one is damaged or missing. */
  async verify(
    service: ServiceSettings,
    all: boolean,
  ): Promise<Result<{readonly checked: readonly string[]}, Failure>> {
    const {settings, state} = this.autopilot
    const store = await this.autopilot.part(BackupStores).of(service)
    if (store.isErr()) return err(store.error)
    const stored = await store.value.list(service)
    if (stored.isErr()) return err(stored.error)
    const own = stored.value.filter((backup) => !isForeign(this.autopilot, service, backup))
    const place = placeOfFiles(settings.backup, service)
    const [last = {place}] = state.places(service.name)
    // After the place was changed, backups in the former place do not count as missing. After the state was lost, the newest
    // must not be the only one that is known.
    if (last.place !== place || state.newestBackup(service.name) === undefined)
      state.syncBackups(service.name, own, place)
    const known = state.backups(service.name)
    // Backups that are recorded but not stored any more are missing. On a new computer, only backups of the former one exist, so
    // those are verified.
    const hasOwn = own.length + known.length > 0
    const expected = hasOwn ? [...own, ...known] : stored.value
    const backups = [...new Map<string, ServiceBackup>(expected.map((one) => [one.id, one])).values()]
      .sort((a, b) => b.time - a.time)
      .slice(0, all ? undefined : 1)
    if (backups.length === 0) {
      return err(
        failure('check-failed', `no backup found`, {
          hint: this.elsewhere(service) ?? `To make one: homelab autopilot backup run ${service.name}`,
        }),
      )
    }

    const problems: string[] = []
    for (const backup of backups) {
      const recorded = known.find(({id}) => id === backup.id)?.checksum
      const checked = await store.value.verify(service, backup, recorded)
      if (checked.isErr() && checked.error.kind !== 'check-failed') return err(checked.error)
      const isUnknown = backup.trust === 'unsigned' && recorded === undefined
      const doubt = isUnknown ? `${backup.id} can be read, but ${UNSIGNED}` : undefined
      const problem = checked.isErr() ? checked.error.message : doubt
      this.putVerified(backup, problem, hasOwn)
      if (problem !== undefined) problems.push(problem)
    }

    if (problems.length === 0) return ok({checked: backups.map(({id}) => id)})
    return err(
      failure('check-failed', problems.join('; '), {
        hint: `To make a new backup: homelab autopilot backup run ${service.name}`,
        details: {service: service.name, damaged: problems.length, checked: backups.length},
      }),
    )
  }

  private putVerified(backup: ServiceBackup, problem: string | undefined, isOwn = true): void {
    const {state} = this.autopilot
    state.transaction(() => {
      if (isOwn) state.putRead(backup, problem)
      if (problem !== undefined)
        this.autopilot.part(Outbox).queue('backup_failed', backup.service, `damaged backup: ${problem}`)
    })
  }

  /**
   * Reads backups that somebody has written to since they were verified, and the one that was not read for the longest time, if
   * that is four weeks, so that no damaged one takes the place of those that the retention deletes. The oldest one without a
   * signature is signed. Repositories of restic are read in parts instead.
   */
  async reread(service: ServiceSettings, store: BackupStore): Promise<void> {
    const {settings, state, timing} = this.autopilot
    if (!isGuestService(service) && settings.backup.backend === 'restic') return
    const unknown = state.backups(service.name).filter((backup) => backup.state === 'unknown')
    const [oldest] = state
      .backups(service.name)
      .filter((backup) => backup.state === 'verified' && backup.checkedAt < timing.now() - REREAD_MS)
      .sort((a, b) => a.checkedAt - b.checkedAt)
    const changed = state.backups(service.name).filter(({trace}) => trace === CHANGED)
    for (const backup of [...changed, ...unknown.slice(-1), ...(oldest === undefined ? [] : [oldest])]) {
      const read = await store.verify(service, backup, backup.checksum)
      if (read.isOk()) this.putVerified(backup, undefined)
      else if (read.error.kind === 'check-failed') this.putVerified(backup, read.error.message)
    }
  }

  /**
   * Remembers that a backup or copy is damaged whose files could not be restored, so that the next one stores the data again. A
   * backup is read for that if another reason is possible.
   */
  async judge(service: ServiceSettings, backup: FoundBackup, {kind, message}: Failure): Promise<void> {
    const {from, place} = backup
    const isDoubtful = kind === 'task-failed' && place === undefined
    if (from !== undefined || (kind !== 'check-failed' && !isDoubtful)) return
    const read = isDoubtful
      ? await this.autopilot
          .part(BackupStores)
          .forFiles()
          .asyncAndThen((store) => new ResultAsync(store.verify(service, backup)))
      : undefined
    if (isDoubtful && (read?.isErr() !== true || read.error.kind !== 'check-failed')) return
    const name = place === undefined ? service.name : `${service.name}@${place}`
    this.autopilot.state.putRead({...backup, service: name}, message)
  }

  /**
   * Returns the requested backup, or the newest verified one. Backups with another origin are chosen only if they are named or the
   * service has no others.
   */
  async choose(
    service: ServiceSettings,
    {before = Infinity, id}: BackupChoice = {},
  ): Promise<Result<FoundBackup, Failure>> {
    // After its folder was moved to another disk, a backup is as good as before, and a restore reads it first.
    const isGood = ({state, trace}: FoundBackup): boolean => state === 'verified' || trace === CHANGED
    let listed = await this.list(service, id !== undefined)
    const hasOwn = listed.isErr() || listed.value.some((backup) => isGood(backup))
    if (id === undefined && !hasOwn) listed = await this.list(service)
    return listed.andThen((backups) => {
      const own = backups.filter((backup) => backup.from === undefined && isGood(backup))
      const others = backups.filter(({state}) => state === 'verified' || state === 'unknown')
      const known = own.length > 0 ? own : others
      // The real age of a backup with a date in the future is unknown.
      const isCertain = ({time}: FoundBackup): boolean => !isInFuture(time, this.autopilot.timing.now())
      const found =
        id === undefined
          ? [...known.filter((one) => isCertain(one)), ...known].find(({time}) => time <= before)
          : backups.find((backup) => backup.id === id)
      if (found !== undefined) return ok(found)
      const what = id === undefined ? `no verified backup of ${service.name}` : `backup ${id} of ${service.name} not`
      return err(
        failure('not-found', `${what} found`, {
          hint: this.elsewhere(service) ?? `To see all: homelab autopilot backup list ${service.name}`,
        }),
      )
    })
  }
}

/** Returns the state of a backup of which nothing is recorded. */
export function stateOf({counts, isDamaged, trust}: ServiceBackup): BackupState {
  if (trust === 'changed' || isDamaged === true) return 'damaged'
  return counts === false ? 'unverified' : trust === 'unsigned' ? 'unknown' : 'verified'
}

function originOf({host: at}: ServiceSettings, {computer, host, isOfOtherGuest, trust}: ServiceBackup): string {
  if (isOfOtherGuest) return 'another guest with the same VMID'
  const isHere = host === undefined || host === addressOf(at)
  if (isHere && trust === 'signed') return 'another autopilot file'
  if (isHere && computer === os.hostname()) return 'an unknown computer'
  const [what, name] = isHere ? ['another computer', computer] : ['another host', host]
  return name === undefined ? what : `${what} (${name.slice(0, LONGEST_NAME)})`
}
