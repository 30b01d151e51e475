import {DEPLOYED_TAG} from '../../../domain/backup/autopilot-disk.js'
import {runIn} from '../../../domain/backup/autopilot-mark.js'
import type {Backup as Volume} from '../../../domain/backup/backup.js'
import {riskySettings, settingNames} from '../../../domain/backup/root-settings.js'
import {parseSavedConfig, withoutNotes} from '../../../domain/backup/saved-config.js'
import {defined} from '../../../domain/defined.js'
import {commandTopic, type Guest, type GuestType} from '../../../domain/guest.js'
import {isSameGuest} from '../../../domain/guest/identity.js'
import {homelab, prose, type Prose} from '../../../domain/text/advice.js'
import {isInFuture} from '../../../domain/time/clock.js'
import {DAY_MS} from '../../../domain/time/duration.js'
import {isListedAs, newServiceName, type ListedService} from '../../core/settings/known-guest.js'
import type {Backup} from '../../core/state/catalog-records.js'
import type {Bundle, BundledGuest, Discovery} from '../bundle/bundle.js'
import {readSaved} from './cluster/saved.js'
import type {Note} from './cluster/types.js'

/** Service names become file names, and a backup can contain a name of any length. */
const MAX_NAME_LENGTH = 63
/** A guest has missed a backup once this many of its usual intervals have passed. */
const MISSED_INTERVALS = 1.5

/** A guest that has backups on a Proxmox storage. */
export interface StoredGuest {
  readonly vmid: number
  readonly type: GuestType
  /** The newest usable backup, unless `problem` is set. */
  readonly backup: Volume
  /** The other usable backups of the VMID, best first. */
  readonly alternatives?: readonly Volume[]
  /** The times of all its backups, in ms since 1970. */
  readonly times: readonly number[]
  /** The configuration in `backup`. Empty if it could not be read. */
  readonly savedConfig: string
  /** Why the guest cannot be restored. */
  readonly problem?: string
}

interface Context {
  /** The enabled and the disabled services of the recovered config file. */
  readonly services: readonly ListedService[]
  readonly skipped: readonly ListedService[]
  readonly now: number
}

/**
 * Adds the guests from the storages to a recovery bundle, each with a valid and unique service name. A guest that the
 * bundle already lists keeps its description, and only gains its backup.
 */
export function withStoredGuests(bundle: Bundle, stored: readonly StoredGuest[], context: Context): Bundle {
  const warnings = [...(bundle.warnings ?? [])]
  const guests = bundle.guests.map((guest): BundledGuest => {
    const found = stored.find(({vmid}) => vmid === guest.vmid)
    if (found === undefined || found.problem !== undefined) return guest

    const savedConfig = guest.savedConfig || found.savedConfig
    const isSame =
      withoutNotes(savedConfig) === withoutNotes(found.savedConfig) ||
      isSameGuest(guest.type, valuesOf(guest), valuesOf(found))
    if (isSame && guest.type === found.type) return {...guest, savedConfig, ...backupsOf(found, guest.service)}

    const message = `this backup has the VMID of ${guest.service}, but belongs to another guest`
    warnings.push({subject: found.backup.volume, message, hint: restoreAsNew(found.backup.volume)})
    return guest
  })

  const exported = exportedGuests(bundle)
  const latest = Math.max(...stored.map((guest) => pastTimes(guest, context.now)[0] ?? 0))
  const unlisted = stored
    .filter(({vmid}) => !guests.some((guest) => guest.vmid === vmid))
    .map((guest) => {
      const times = pastTimes(guest, context.now)
      if (exported === undefined) return {guest, fate: fateByAge(times, latest)}

      const exists = exported.has(`${commandTopic(guest.type)} ${guest.vmid}`)
      return {guest, fate: exists ? {} : fateByExport(times, bundle.time)}
    })
    // If a guest was replaced by one with the same name, the replacement gets the name.
    .sort((a, b) => Number(a.fate.deleted !== undefined) - Number(b.fate.deleted !== undefined))

  const taken = new Set([...context.services, ...context.skipped].map(({name}) => name))
  for (const {fate, guest} of unlisted) {
    const {problem, savedConfig, type, vmid} = guest
    const values = valuesOf(guest)
    const named = namedGuest(guest)
    const listed = context.services.find(
      (service) => isListedAs(service, named) && !guests.some((other) => other.service === service.name),
    )
    const service = listed?.name ?? newServiceName(named, taken)
    taken.add(service)
    const doubt = fate.doubt ?? startRisk(guest)
    const shouldRun = values['template'] !== '1' && (listed !== undefined || values['onboot'] === '1')
    guests.push({
      service,
      vmid,
      type,
      node: guest.backup.shared ? '' : guest.backup.node,
      wasRunning: shouldRun && doubt === undefined,
      savedConfig,
      ...(problem === undefined && backupsOf(guest, service)),
      discovery: {...fate, ...defined({doubt, problem})},
    })
  }

  return {...bundle, guests, warnings}
}

/** Returns the warning for a backup that a recovery cannot restore under its own VMID. */
export function otherGuestNote(volume: string, reason: string): Note {
  return {subject: volume, message: `this backup is not restored: ${reason}`, hint: restoreAsNew(volume)}
}

/** Explains why a recovery does not start a guest that it found on a storage. */
export function stoppedText({doubt = 'it is not set to start at boot'}: Discovery): string {
  return `stays stopped, because ${doubt}`
}

function restoreAsNew(volume: string): Prose {
  return prose`To restore it as a new guest: ${homelab`proxmox backup restore ${volume} --as NAME`}`
}

function valuesOf({savedConfig}: {readonly savedConfig: string}): Readonly<Record<string, string>> {
  return parseSavedConfig(savedConfig).values
}

function namedGuest(guest: StoredGuest): Pick<Guest, 'name' | 'type' | 'vmid'> {
  const {type, vmid} = guest
  const name = valuesOf(guest)[type === 'qemu' ? 'name' : 'hostname']?.slice(0, MAX_NAME_LENGTH)
  return {type, vmid, ...defined({name})}
}

function backupsOf(
  {alternatives, backup}: StoredGuest,
  service: string,
): Pick<BundledGuest, 'alternatives' | 'backup'> {
  return defined({
    backup: backupOf(backup, service),
    alternatives: alternatives?.map((volume) => backupOf(volume, service)),
  })
}

function backupOf({notes, sizeBytes = 0, time, volume}: Volume, service: string): Backup {
  const run = runIn(notes, service) ?? volume
  return {id: volume, run, time: Date.parse(time), sizeBytes, service, state: 'unverified', isUnauthenticated: true}
}

/** Returns the guests of the old cluster, such as `vm 100`. Undefined if the export is missing or may lack a guest. */
function exportedGuests({exportFiles}: Bundle): Set<string> | undefined {
  const exported = exportFiles.size === 0 ? undefined : readSaved(exportFiles).unwrapOr(undefined)
  if (exported === undefined || exported.manual.some(({subject}) => /^(?:vm|lxc)\b/.test(subject))) return undefined
  return new Set(exported.saved.map(({id, kind}) => `${kind} ${id}`))
}

/** Returns the distinct times of a guest's backups, newest first. A wrong clock must not make other guests look old. */
function pastTimes({times}: StoredGuest, now: number): number[] {
  return [...new Set(times)].filter((time) => !isInFuture(time, now)).sort((a, b) => b - a)
}

/** Judges a guest that the cluster export lacks. */
function fateByExport([newest = Infinity]: readonly number[], exportTime: number): Discovery {
  if (newest < exportTime) return {deleted: 'yes', doubt: 'it was deleted before the disaster'}
  return {doubt: 'it is newer than the recovery bundle, or belongs to another cluster'}
}

/** Without an export, the only sign of a deletion is that a guest's backups ended while those of others went on. */
function fateByAge([newest, previous]: readonly number[], latest: number): Discovery {
  if (newest === undefined) return {}

  const interval = Math.max(DAY_MS, newest - (previous ?? newest))
  if (latest - newest <= MISSED_INTERVALS * interval) return {}

  const days = Math.round((latest - newest) / DAY_MS)
  return {
    deleted: 'probably',
    doubt: `it was probably deleted before the disaster (its backups end ${days} days before the others)`,
  }
}

/**
 * Says why a guest from a storage must not be started, if so. Anyone who can write to a storage can plant a backup, and
 * starting it can run its commands as root on the node.
 */
export function startRisk(guest: Pick<StoredGuest, 'savedConfig' | 'type'>): string | undefined {
  if (isOldAutopilot(guest)) return 'it contains the old autopilot'

  const settings = riskySettings(guest.type, valuesOf(guest))
  return settings.length === 0 ? undefined : `its backup gives it access to the node (${settingNames(settings)})`
}

/** True if the configuration in a backup has the tag of a deployed autopilot. */
export function isOldAutopilot(guest: Pick<StoredGuest, 'savedConfig'>): boolean {
  return valuesOf(guest)['tags']?.split(/[;, ]/).includes(DEPLOYED_TAG) === true
}
