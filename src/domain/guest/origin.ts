import {compact} from '../compact.js'
import {defined} from '../defined.js'

/**
 * Marks guests that homelab has created: `<!-- homelab: 104 created 2026-12-20T22:50:00.000Z -->`. The web interface does not
 * show comments. A clone inherits the notes, but has another VMID.
 *
 * Twelve random digits follow the milliseconds. After a lost reply, they prove which request has created the guest.
 *
 * The time may be followed by `from=TEMPLATE`. If `apply` has created the guest, the digests of `made` and the time of
 * `replaces` come next, and then `set=NAME`, which allows that set of files to prune it.
 *
 * Until the last step of the creation is done, the mark ends with `unfinished` and the fields of `Unfinished`. The notes are
 * the only free text that a clone request accepts, so the guest never exists without the mark.
 */
const MARK =
  /(?<!\s)\s*<!-- homelab: (\d+) created (\d{4}-\d\d-\d\dT[\d:.]+?)(\d{12})?Z(?: from=([\w.-]+))?(?: made=([\w,]+))?(?: replaces=(\d+))?(?: set=([\w.-]+))?( unfinished(?: [a-z]+=[\w.,-]*)*)? -->/g

/** The facts that a retry needs to finish a guest, and cannot read from its half-changed configuration. */
export interface Unfinished {
  /** VMID and name of the template; empty if the guest is not a clone. */
  readonly template: readonly string[]
  /** For a clone, the keys of the disks and NICs that it inherited. Otherwise the keys of the disks to import. */
  readonly devices: readonly string[]
  /** Key of the template's boot disk. */
  readonly bootDisk?: string
  /** True if `apply --empty-disks` has created the guest. */
  readonly isBlank?: boolean
  /** The state of a VM's boot from a seed image, or of a container's script, which is `started` until its end is seen. */
  readonly firstBoot?: (typeof FIRST_BOOT_STATES)[number] | undefined
  /** Present if the VM is being made into a template. */
  readonly build?: BuildLease | undefined
  readonly migration?: CloneMigration | undefined
}

/** The migration of a clone from the node of its template to its own. */
export interface CloneMigration {
  readonly from: string
  readonly to: string
  /** Storage of the disks on the target; undefined: the names stay the same. */
  readonly storage?: string | undefined
}

const FIRST_BOOT_STATES = ['started', 'pending', 'done', 'failed'] as const

/** Tells other clients whether a template is still being built. */
export interface BuildLease {
  /** Identifies the process. Contains only letters, digits and `_.-`. */
  readonly builder: string
  /** When that process gives up at the latest, in ms since 1970 by the server's clock. */
  readonly expiresMs: number
  /** True if that process has downloaded the image, and would have deleted it. */
  readonly ownsImage: boolean
}

/** What `apply` has made a guest from. The values are digests, because a URL or user data can contain a secret. */
export interface MadeFrom {
  /** The name of its template, or its image. */
  readonly source: string
  /** `none` without user data, and `command` if a command has supplied it. */
  readonly userData: string
  /** Tells the templates or images with that name apart. Absent if nothing does. */
  readonly build?: string | undefined
}

/** The contents of the mark. */
export interface Origin {
  /** In ms since 1970. */
  readonly createdMs: number
  /** From `newNonce`. */
  readonly nonce?: string | undefined
  /** The name of the template that the guest was created from. */
  readonly from?: string | undefined
  readonly made?: MadeFrom | undefined
  /** The `createdMs` of the guest whose VMID and MAC addresses this one has taken over. */
  readonly replaces?: number | undefined
  /** The set of files that has created the guest. The name contains only letters, digits and `_.-`. */
  readonly set?: string | undefined
  readonly unfinished?: Unfinished | undefined
}

/**
 * Returns the random part of a mark.
 * @param random uniform in [0, 1)
 */
export function newNonce(random: number): string {
  return String(Math.floor(random * 1e12)).padStart(12, '0')
}

/** Adds the mark to the notes of a guest, and removes any other, e.g. that of the guest it was cloned from. */
export function withOrigin(notes: unknown, vmid: number, origin: Origin): string {
  const {createdMs, from, made, nonce = '', replaces, set, unfinished} = origin
  const time = new Date(createdMs).toISOString().replace('Z', `${nonce}Z`)
  // The name comes from the server, and must not end the comment.
  const source = from !== undefined && /^[\w.-]+$/.test(from) ? ` from=${from}` : ''
  const digests = made === undefined ? '' : ` made=${compact([made.source, made.userData, made.build]).join(',')}`
  const earlier = replaces === undefined ? '' : ` replaces=${replaces}`
  const owner = set === undefined ? '' : ` set=${set}`
  const state = unfinished === undefined ? '' : ` ${unfinishedText(unfinished)}`
  const mark = `<!-- homelab: ${vmid} created ${time}${source}${digests}${earlier}${owner}${state} -->`
  return `${withoutOrigin(notes)}\n\n${mark}`.trimStart()
}

/** Notes without the mark. */
export function withoutOrigin(notes: unknown): string {
  return typeof notes === 'string' ? notes.replaceAll(MARK, '').replace(/\n$/, '') : ''
}

/** Reads the mark of a guest; undefined if homelab did not create the guest, or if the mark was removed. */
export function readOrigin(notes: unknown, vmid: number): Origin | undefined {
  const marks = typeof notes === 'string' ? [...notes.matchAll(MARK)] : []
  const [, , time = '', nonce, from, digests, earlier, set, state] =
    marks.find(([, owner]) => Number(owner) === vmid) ?? []
  const createdMs = Date.parse(`${time}Z`)
  if (Number.isNaN(createdMs)) return undefined

  const [source, userData, build] = digests?.split(',') ?? []
  const made = source === undefined || userData === undefined ? undefined : {source, userData, ...defined({build})}
  const replaces = earlier === undefined ? undefined : Number(earlier)
  const unfinished = state === undefined ? undefined : parseUnfinished(state)
  return {createdMs, ...defined({nonce, from, made, replaces, set, unfinished})}
}

/** When the guest with these notes has replaced another, in ms since 1970. A copy of it is at least as new. */
export function replacedAt(notes: unknown): number | undefined {
  const [, vmid] = (typeof notes === 'string' && notes.matchAll(MARK).next().value) || []
  const origin = readOrigin(notes, Number(vmid))
  return origin?.replaces === undefined ? undefined : origin.createdMs
}

/** When homelab created the guest, in ms since 1970; undefined if it did not, or if the mark was removed. */
export function createdAt(notes: unknown, vmid: number): number | undefined {
  return readOrigin(notes, vmid)?.createdMs
}

function unfinishedText({bootDisk, build, devices, firstBoot, isBlank, migration, template}: Unfinished): string {
  const fields = Object.entries({
    template,
    devices,
    boot: bootDisk === undefined ? [] : [bootDisk],
    move: migration === undefined ? [] : [migration.from, migration.to, migration.storage ?? ''],
    seed: firstBoot === undefined ? [] : [firstBoot],
    build: build === undefined ? [] : [build.builder, String(build.expiresMs), String(build.ownsImage)],
  })
    // These words come from the server, and must not end the comment.
    .map(([name, words]) => `${name}=${words.filter((word) => /^[\w.-]+$/.test(word)).join(',')}`)
    .filter((field) => !field.endsWith('='))
  return ['unfinished', ...fields, ...(isBlank === true ? ['disks=empty'] : [])].join(' ')
}

function parseUnfinished(text: string): Unfinished {
  const fields = new Map(text.split(' ').map((field) => field.split('=') as [string, string | undefined]))
  const words = (name: string): string[] => fields.get(name)?.split(',') ?? []
  const [bootDisk] = words('boot')
  const firstBoot = FIRST_BOOT_STATES.find((state) => state === fields.get('seed'))
  const [builder, expires, ownsImage] = words('build')
  const build =
    builder === undefined ? undefined : {builder, expiresMs: Number(expires), ownsImage: ownsImage === 'true'}
  const [from, to, storage] = words('move')
  const migration = from === undefined || to === undefined ? undefined : {from, to, storage}
  return {
    template: words('template'),
    devices: words('devices'),
    ...defined({bootDisk, firstBoot, build, migration}),
    ...(fields.get('disks') === 'empty' && {isBlank: true}),
  }
}
