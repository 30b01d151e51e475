import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {readDisk} from '../../domain/device/disks.js'
import {
  fullFileSystems,
  isAlmostFull,
  unreadGuests,
  type GuestFileSystems,
} from '../../domain/doctor/file-system-rules.js'
import type {Diagnosis} from '../../domain/doctor/finding.js'
import type {Failure} from '../../domain/failure.js'
import {isDiskKey} from '../../domain/guest-config/keys.js'
import {byVmid, type Guest} from '../../domain/guest.js'
import {listedFileSystems, writableFileSystems} from '../../domain/guest/file-systems.js'
import {withTimeLimit} from '../../domain/time/time-limit.js'
import {AgentRepository} from '../../repositories/guest/agent.js'
import {GuestRepository} from '../../repositories/guest/guests.js'
import type {Pve} from '../../repositories/pve.js'
import type {Facts} from './facts.js'

/** The check of `doctor`. All agents together get the time of one request. */
export function guestFileSystems(facts: Facts): ResultAsync<Diagnosis[], Failure> {
  const {auditIgnore = [], timeoutMs} = facts.settings
  return safeTry(async function* () {
    const {guests} = yield* facts.resources()
    const readings = await readFileSystems(facts.pve, yield* facts.guests(), timeoutMs)
    const read = new Set(readings.filter(({fileSystems}) => fileSystems.length > 0).map(({guest}) => guest.vmid))
    const unread = guests.filter(({status, vmid}) => status === 'running' && !read.has(vmid)).sort(byVmid)
    return ok([
      ...readings.flatMap((reading) => fullFileSystems(reading, guests, auditIgnore)),
      ...unreadGuests(unread),
    ])
  })
}

/**
 * Reads the file systems of running guests, and never fails. Each node gets one request at a time, because a hung agent
 * blocks one of its three API workers. The result omits the VMs that were not asked.
 * @param timeoutMs for all guests together
 */
export async function readFileSystems(
  pve: Pve,
  guests: readonly Guest[],
  timeoutMs: number,
  signal?: AbortSignal,
): Promise<GuestFileSystems[]> {
  const running = guests.filter(({status}) => status === 'running')
  const readings = new Map<number, GuestFileSystems>()
  const containers = running.filter(({type}) => type === 'lxc')
  for (const guest of containers) readings.set(guest.vmid, {guest, fileSystems: listedFileSystems(guest)})

  const askInTurn = async (queue: readonly Guest[], limit: AbortSignal): Promise<void> => {
    for (const guest of queue) {
      if (limit.aborted) return

      // This entry remains if the time runs out during the request.
      readings.set(guest.vmid, {guest, fileSystems: listedFileSystems(guest)})
      readings.set(guest.vmid, guest.type === 'lxc' ? await readContainer(pve, guest) : await readVm(pve, guest))
    }
  }

  // A backup needs the agent to freeze and thaw the file systems.
  const vms = running.filter(({lock, type}) => type === 'qemu' && lock !== 'backup')
  const queues = [...Map.groupBy([...containers, ...vms], ({node}) => node).values()]
  const askAll = (limit: AbortSignal) => Promise.all(queues.map((queue) => askInTurn(queue, limit)))
  await withTimeLimit(timeoutMs, (limit) => Promise.race([askAll(limit), aborted(limit)]), signal)
  return [...readings.values()].sort((a, b) => byVmid(a.guest, b.guest))
}

async function readContainer(pve: Pve, guest: Guest): Promise<GuestFileSystems> {
  const fileSystems = listedFileSystems(guest)
  if (!fileSystems.some(isAlmostFull)) return {guest, fileSystems}

  const config = await pve.repository(GuestRepository).config(guest)
  if (config.isErr()) return {guest, fileSystems}
  return {guest, fileSystems, disk: readDisk('lxc', 'rootfs', String(config.value['rootfs']))}
}

async function readVm(pve: Pve, guest: Guest): Promise<GuestFileSystems> {
  const fileSystems = writableFileSystems(await pve.repository(AgentRepository).query(guest, 'get-fsinfo').unwrapOr([]))
  if (!fileSystems.some(isAlmostFull)) return {guest, fileSystems}

  const config = await pve.repository(GuestRepository).config(guest).unwrapOr({})
  const [disk, ...others] = Object.entries(config)
    .filter(([key]) => isDiskKey('qemu', key))
    .map(([key, value]) => readDisk('qemu', key, String(value)))
    .filter(({kind}) => kind === 'disk')
  // A disk without a storage is a device of the node, which cannot grow.
  return {guest, fileSystems, disk: others.length === 0 && disk?.storage !== undefined ? disk : undefined}
}

function aborted(signal: AbortSignal): Promise<unknown> {
  return new Promise((resolve) => signal.addEventListener('abort', resolve))
}
