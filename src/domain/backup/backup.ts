import {err, ok, type Result} from 'neverthrow'
import {fail, failure, type Failure} from '../failure.js'
import {guestNoun, type GuestType} from '../guest.js'
import {homelab, prose, sentences, type Prose} from '../text/advice.js'
import {naturalOrder} from '../text/natural-order.js'
import {formatTime, formatTimeWithZone} from '../time/format.js'
import {parsePeriod, unquotedTimeHint} from '../time/moment.js'

/** A backup of a guest on a storage. */
export interface Backup {
  /**
   * Volume ID, e.g. `nas:backup/vzdump-qemu-101-2026_01_02-03_04_05.vma.zst` or
   * `pbs:backup/ct/200/2026-01-02T03:04:05Z`.
   */
  readonly volume: string
  /** Absent if the backup belongs to no guest of this cluster: an upload, or a renamed archive. */
  readonly vmid?: number
  /** The current name of the guest. */
  readonly guest?: string
  readonly type?: GuestType
  /** ISO 8601 UTC. */
  readonly time: string
  readonly sizeBytes?: number
  /** Archive format, e.g. `vma.zst`, `tar.zst` or `pbs-vm`. */
  readonly format?: string
  readonly protected: boolean
  readonly notes?: string
  /** True for the backup taken before an in-place restore. A safety copy can only be selected by its volume ID. */
  readonly safetyCopy?: true
  /** True for an archive from `backup upload`. It has no `vmid`, so it can only be selected by its volume ID. */
  readonly uploaded?: true
  /** Backup servers only: the result of the last verification. */
  readonly verified?: boolean
  /** True if the backup is encrypted. Backup servers only. */
  readonly encrypted?: boolean
  /** The fingerprint of the encryption key, if the backup server knows it. */
  readonly keyFingerprint?: string
  /** True if the login may not read the backup. Its size, notes and verification are then unknown. */
  readonly detailsHidden?: true
  readonly storage: string
  /** The node that has the backup. For a shared storage, any of its nodes. */
  readonly node: string
  readonly shared: boolean
}

interface BackupName {
  readonly storage: string
  /** Absent for a renamed archive. */
  readonly type?: GuestType
  readonly vmid?: number
  /** True for backups on a Proxmox Backup Server. */
  readonly server: boolean
}

/** Reads the parts of a backup volume; undefined for other volumes. */
export function parseBackupVolume(volume: string): BackupName | undefined {
  const [, storage, rest] = /^([A-Za-z][\w.-]*):backup\/(\S+)$/.exec(volume) ?? []
  if (storage === undefined || rest === undefined) return undefined

  const server = /^(vm|ct)\/(\d+)\/\d{4}-\d\d-\d\dT[\d:]+Z$/.exec(rest)
  if (server !== null) {
    return {storage, type: server[1] === 'vm' ? 'qemu' : 'lxc', vmid: Number(server[2]), server: true}
  }

  const file = /^vzdump-(qemu|lxc|openvz)-(\d+)-\d{4}_\d\d_\d\d-\d\d_\d\d_\d\d\./.exec(rest)
  if (file === null) return {storage, server: false}
  return {storage, type: file[1] === 'qemu' ? 'qemu' : 'lxc', vmid: Number(file[2]), server: false}
}

/** The VMID that the guest had when it was backed up. For an upload, an unrelated guest may have it in this cluster. */
export function originalVmid({vmid, volume}: Pick<Backup, 'vmid' | 'volume'>): number | undefined {
  return vmid ?? parseBackupVolume(volume)?.vmid
}

/** The volume id of an archive in a task log: a path, or `ct/200/…` on a backup server. */
export function volumeOfArchive(storage: string, archive: string): string {
  const name = /^(?:ct|vm)\/\d+\/[^/]+$/.test(archive) ? archive : (archive.split('/').at(-1) ?? archive)
  return `${storage}:backup/${name}`
}

/** Sorts backups newest first. Ties are sorted by volume ID, so that the order is stable. */
export function newestFirst(a: Backup, b: Backup): number {
  return naturalOrder(b.time, a.time) || naturalOrder(a.volume, b.volume)
}

/** Copies of one backup on several storages have the same key. */
export function copyKey({storage, time, volume}: Backup): string {
  return `${time} ${volume.slice(storage.length)}`
}

/** A backup named by guest and time: `101@latest`, `web@oldest`, `web@2026-01-02` or `web@2026-01-02 03:04:05`. */
export interface BackupReference {
  readonly guest: string
  readonly which: string
}

type BackupAddress = BackupReference | {readonly volume: string}

/**
 * Parses a volume ID, a reference such as `web@oldest`, or a guest alone, which means its newest backup. Fails with
 * `usage` for any other text.
 */
export function parseBackupAddress(text: string): Result<BackupAddress, Failure> {
  if (parseBackupVolume(text) !== undefined) return ok({volume: text})
  if (isGuestAlone(text)) return ok({guest: text, which: 'latest'})

  const [, guest, which] = /^([^\s:/@]+)@(.+)$/.exec(text) ?? []
  if (guest !== undefined && which !== undefined && isMoment(which)) return ok({guest, which})
  return fail('usage', `invalid backup "${text}"`, {
    hint:
      unquotedTimeHint(text) ??
      prose`Use a volume, GUEST for its newest backup, GUEST@oldest or GUEST@2026-01-31. To list them: ${homelab`proxmox backup list`}`,
    details: {field: 'backup', value: text},
  })
}

/** Fails with `usage` for a guest name alone, because a deletion must name one backup. */
export function requireExplicitBackup(text: string): Result<void, Failure> {
  if (!isGuestAlone(text)) return ok(undefined)
  return fail('usage', `"${text}" does not say which backup to delete`, {
    hint: prose`Use a volume, or add @latest, @oldest or @2026-01-31. To list them: ${homelab`proxmox backup list ${text}`}`,
    details: {field: 'backup', value: text},
  })
}

/** True for a name or a VMID, but not for the file name of an archive. */
function isGuestAlone(text: string): boolean {
  return /^[^\s:/@]+$/.test(text) && !/^vzdump-\w+-\d+-/.test(text)
}

function isMoment(which: string): boolean {
  return which === 'latest' || which === 'oldest' || parsePeriod(which) !== undefined
}

/**
 * Finds a backup by its time. Fails with `not-found` if no backup matches, and with `ambiguous-name` if several do.
 * @param backups all backups of the guest. Among copies of one backup, the first is chosen.
 */
export function pickBackup(backups: readonly Backup[], {guest, which}: BackupReference): Result<Backup, Failure> {
  const sorted = [...Map.groupBy(backups, copyKey).values()].map((copies) => copies[0]!).sort(newestFirst)
  // A safety copy must not be chosen by accident, so that takes its time. It still makes its date ambiguous.
  const hasTimeOfDay = which.includes(':')
  const eligible = sorted.filter(({safetyCopy}) => hasTimeOfDay || safetyCopy !== true)
  if (eligible.length === 0) return err(noBackup(guest, backups))
  if (which === 'latest') return ok(eligible[0]!)
  if (which === 'oldest') return ok(eligible.at(-1)!)

  const period = parsePeriod(which)
  const matches = sorted.filter(({time}) => period?.includes(Date.parse(time)))
  const found = matches.find((backup) => eligible.includes(backup))
  if (found === undefined) {
    const times = sorted.slice(0, 5).map(({time}) => formatTime(time))
    return fail('not-found', `no backup of ${guest} from ${which}`, {
      hint: sentences(matches.length > 0 && 'To choose a safety copy, add its time', `Backups: ${times.join(', ')}`),
      details: {guest, which},
    })
  }

  if (matches.length === 1) return ok(found)

  const choices = matches.slice(0, 10).map(({time, volume}) => `${volume} (${formatTimeWithZone(time)})`)
  return fail('ambiguous-name', `${guest} has ${matches.length} backups from ${which}`, {
    hint: `Use a volume ID or the exact time: ${choices.join(', ')}`,
    details: {guest, which, candidates: matches.map(({volume}) => volume)},
  })
}

/**
 * Returns the failure for a guest without regular backups.
 * @param copies safety copies of the guest
 */
export function noBackup(guest: string, copies: readonly Backup[] = []): Failure {
  const [copy] = [...copies].sort(newestFirst)
  const hint =
    copy === undefined
      ? prose`${seeBackups()}. To back it up now: ${homelab`proxmox backup run ${guest}`}`
      : `There are only safety copies, which have to be restored by volume. The newest one: ${copy.volume}`
  return failure('not-found', `no backup of "${guest}" found`, {
    hint,
    details: {guest},
  })
}

function seeBackups(): Prose {
  return prose`To list all backups: ${homelab`proxmox backup list`}`
}

/** Names the guest of a backup, e.g. `VM 101` or `container 200`. The guest may have been deleted. */
export function ownerLabel({
  guest,
  type,
  uploaded,
  vmid,
}: Pick<Backup, 'guest' | 'type' | 'uploaded' | 'vmid'>): string {
  if (uploaded) return `an uploaded ${guestNoun(type)}`
  if (vmid === undefined) return 'an unknown guest'

  const numbered = `${guestNoun(type)} ${vmid}`
  return guest === undefined ? numbered : `${guest} (${numbered})`
}

/**
 * Escapes notes for vzdump (docs/proxmox/backups.md, "Starting a backup"). Fails with `usage` for an unknown variable.
 */
export function notesTemplate(text: string): Result<string, Failure> {
  const line = text.replaceAll(/\\(?![n\\])/g, '\\\\').replaceAll(/\r?\n/g, '\\n')
  const unknown = [...line.matchAll(/\{\{([^{}]*)\}\}/g)].find(
    ([, name = '']) => !NOTE_VARIABLES.includes(name as (typeof NOTE_VARIABLES)[number]),
  )
  if (unknown === undefined) return ok(line)
  return fail('usage', `unknown variable ${unknown[0]} in the notes`, {
    hint: `Use ${NOTE_VARIABLES.map((name) => `{{${name}}}`).join(', ')}`,
    details: {field: 'notes', value: unknown[0]},
  })
}

const NOTE_VARIABLES = ['cluster', 'guestname', 'node', 'vmid'] as const
