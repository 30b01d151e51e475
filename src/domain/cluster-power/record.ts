import * as z from 'zod/mini'
import {defined} from '../defined.js'
import {MAC_ADDRESS} from '../node/wake-on-lan.js'
import type {StateFile} from '../state-file.js'

const names = z.array(z.string())
const optionalNumber = z.exactOptional(z.number())

/** A guest that was running before a shutdown. */
const recordedGuest = z.object({
  vmid: z.int(),
  name: z.exactOptional(z.string()),
  type: z.enum(['lxc', 'qemu']),
  node: z.string(),
  /** The settings that tell it from a later guest with its VMID. */
  identity: z.exactOptional(z.record(z.string(), z.unknown())),
  startup: z.object({order: optionalNumber, upSeconds: optionalNumber, downSeconds: optionalNumber}),
  /** The storages that hold its disks. */
  uses: names,
  /** The storages whose server it is. */
  serves: names,
})

/** A node that was online before a shutdown, with the storages that were available on it. */
const recordedNode = z.object({
  node: z.string(),
  storages: names,
  uptimeSeconds: optionalNumber,
  wake: z.exactOptional(z.object({mac: z.string().check(z.regex(MAC_ADDRESS)), address: z.ipv4(), port: z.int()})),
})

/** Those HA settings before a shutdown that it changes. */
const recordedHa = z.object({
  /** `armed`, or how a disarmed HA manager treats its guests. */
  mode: z.exactOptional(z.enum(['armed', 'freeze', 'ignore'])),
  /** The requested state of each resource, by its ID such as `vm:100`. */
  states: z.exactOptional(z.record(z.string(), z.string())),
})

/** What `cluster start` needs to undo a shutdown. */
export const shutdownRecord = z.object({
  version: z.literal(1),
  /** Differs for each run of the shutdown. */
  run: z.string(),
  /** By the server's clock. */
  recordedAtMs: z.number(),
  nodes: z.array(recordedNode),
  guests: z.array(recordedGuest),
  ha: recordedHa,
  /** The nodes that were asked to shut down, and when, by the clock of this machine. */
  asked: z.exactOptional(z.object({nodes: names, atMs: z.number()})),
  /** True from the beginning of a start until its end. */
  isStarting: z.exactOptional(z.boolean()),
})

export type RecordedGuest = z.infer<typeof recordedGuest>
export type RecordedNode = z.infer<typeof recordedNode>
export type RecordedHa = z.infer<typeof recordedHa>
export type HaMode = NonNullable<RecordedHa['mode']>
export type ShutdownRecord = z.infer<typeof shutdownRecord>

export type ShutdownRecordFile = StateFile<ShutdownRecord>

/** The states that a shutdown can leave an HA resource in. */
export const HA_OFF_STATES: ReadonlySet<string> = new Set(['disabled', 'ignored', 'stopped'])

/** A node that still runs this long after the request has not received it. */
const GOING_DOWN_MS = 10 * 60_000

/** The nodes that were asked to shut down so recently that they may still be doing it. */
export function recentlyAsked({asked}: ShutdownRecord, nowMs: number): readonly string[] {
  return asked !== undefined && Math.abs(nowMs - asked.atMs) < GOING_DOWN_MS ? asked.nodes : []
}

/** True if a node has booted since it was recorded. `nowMs` is by the server's clock. */
export function hasBootedSince(record: ShutdownRecord, node: string, uptimeSeconds: number, nowMs: number): boolean {
  const before = record.nodes.find((recorded) => recorded.node === node)?.uptimeSeconds ?? 0
  return uptimeSeconds < before || uptimeSeconds * 1000 < nowMs - record.recordedAtMs
}

/**
 * Combines a shutdown with an earlier one that no start has undone. It adds to the earlier list, unless all nodes have
 * rebooted since. If the power fails again during a start, the guests that were still to start stay on the list too.
 */
export function mergeRecords(earlier: ShutdownRecord | undefined, current: ShutdownRecord): ShutdownRecord {
  if (earlier === undefined) return current

  const hasBooted = ({node, uptimeSeconds = Infinity}: RecordedNode): boolean =>
    hasBootedSince(earlier, node, uptimeSeconds, current.recordedAtMs)
  const known = current.nodes.filter(({node}) => earlier.nodes.some((recorded) => recorded.node === node))
  const isNewList = earlier.isStarting !== true && known.every(hasBooted)
  // A reboot does not turn HA on again, so its settings always carry over.
  const {ha} = earlier
  if (isNewList) return {...current, ha}

  const guests = new Map(earlier.guests.map((guest) => [guest.vmid, guest]))
  for (const guest of current.guests) {
    guests.set(guest.vmid, {...guest, serves: union(guests.get(guest.vmid)?.serves, guest.serves)})
  }

  const nodes = new Map(earlier.nodes.map((node) => [node.node, node]))
  for (const node of current.nodes) {
    const before = nodes.get(node.node)
    nodes.set(node.node, {...before, ...defined(node), storages: union(before?.storages, node.storages)})
  }

  return {...current, guests: [...guests.values()], nodes: [...nodes.values()], ha}
}

function union(a: readonly string[] = [], b: readonly string[]): string[] {
  return [...new Set([...a, ...b])]
}
