import type {IgnoreRule} from '../../domain/audit/ignore.js'
import {defined} from '../../domain/defined.js'
import {hasRecovered, fullFileSystems, mayBeFull, type GuestFileSystems} from '../../domain/doctor/file-system-rules.js'
import type {Guest} from '../../domain/guest.js'
import {listedFileSystems, type FileSystemUse} from '../../domain/guest/file-systems.js'
import {prose} from '../../domain/text/advice.js'
import {readFileSystems} from '../../services/doctor/file-systems.js'
import type {Autopilot} from '../core/autopilot.js'
import type {FindingDraft} from '../core/state/catalog-records.js'
import {StoredValue} from '../core/state/stored-value.js'
import {ClusterWatch} from '../monitoring/cluster-health.js'
import {isGuest} from './audit/scope.js'
import {ALL_SERVICES} from './catalog/findings.js'
import {reportFindings} from './findings.js'

const HOUR_MS = 3_600_000
/** The time for all agents together. The daemon asks the remaining VMs in its next round. */
const TIMEOUT_MS = {command: 8000, daemon: 60_000}

interface AgentAnswer {
  /** In ms since 1970. */
  readonly askedAt: number
  readonly fileSystems: readonly FileSystemUse[]
}

/** By VMID. */
const ANSWERS = new StoredValue<AgentAnswer>('vm-file-systems')

/** The file systems of a running guest, without a request. None if a VM did not answer the last time. */
export function knownFileSystems({state}: Autopilot, guest: Guest): readonly FileSystemUse[] {
  return guest.type === 'lxc' ? listedFileSystems(guest) : (ANSWERS.get(state, String(guest.vmid))?.fileSystems ?? [])
}

/**
 * Keeps a warning open for each file system of a guest that is almost full, and returns these warnings. Never fails: a
 * guest that cannot be read keeps its warnings.
 * @param isAsked true if somebody waits for the result. Otherwise, each VM is asked at most hourly.
 */
export async function reviewGuestDisks(
  autopilot: Autopilot,
  signal: AbortSignal,
  {isAsked = false} = {},
): Promise<FindingDraft[]> {
  const {catalog, installation, state, timing} = autopilot
  if (signal.aborted) return []

  const pve = await autopilot.cluster()
  const cluster = await autopilot.part(ClusterWatch).read(Infinity)
  if (pve.isErr() || cluster.isErr()) return []

  const {guests, nodes} = cluster.value
  const online = new Set(nodes.filter(({status}) => status === 'online').map(({node}) => node))
  const ageMs = ({vmid}: Guest) => Math.abs(timing.now() - (ANSWERS.get(state, String(vmid))?.askedAt ?? 0))
  // The longest wait comes first, so that hung agents cannot keep the same VMs from being asked each time.
  const due = guests
    .filter((guest) => online.has(guest.node) && (isAsked || ageMs(guest) >= HOUR_MS))
    .sort((a, b) => ageMs(b) - ageMs(a))
  const readings = await readFileSystems(pve.value, due, isAsked ? TIMEOUT_MS.command : TIMEOUT_MS.daemon, signal)
  const ignore = (await installation.auditIgnore?.()) ?? []

  return state.transaction(() => {
    for (const {fileSystems, guest} of readings) {
      if (guest.type === 'qemu') ANSWERS.set(state, String(guest.vmid), {askedAt: timing.now(), fileSystems})
    }

    const drafts = readings.flatMap((reading) => draftsOf(autopilot, reading, guests, ignore))
    for (const finding of catalog.findings(ALL_SERVICES)) {
      const {guestDisk} = finding
      const guest = guests.find(({vmid}) => vmid === guestDisk?.vmid)
      if (guestDisk === undefined || guest === undefined) continue
      if (drafts.some(({subject}) => subject === finding.subject)) continue

      const fileSystems = readings.find((reading) => reading.guest === guest)?.fileSystems ?? []
      const {mountpoint} = guestDisk
      if (!hasRecovered(fileSystems, mountpoint) && !mayBeFull(guest, mountpoint, ignore)) drafts.push(finding)
    }

    reportFindings(autopilot, {service: ALL_SERVICES, codes: ['guest-disk-full']}, drafts)
    return drafts
  })
}

function draftsOf(
  {settings}: Autopilot,
  reading: GuestFileSystems,
  guests: readonly Guest[],
  ignore: readonly IgnoreRule[],
): FindingDraft[] {
  const {guest} = reading
  const service = settings.services.find((candidate) => !candidate.isGone && isGuest(candidate, guest))?.name
  return fullFileSystems(reading, guests, ignore).map(({evidence, fix, message, part, severity, subject}) => ({
    code: 'guest-disk-full',
    severity,
    subject: `${guest.vmid} ${part}`,
    message: `${subject}: ${message}`,
    advice: prose`${evidence}. To fix it: ${fix}`,
    guestDisk: defined({vmid: guest.vmid, name: subject, mountpoint: part, service}),
  }))
}
