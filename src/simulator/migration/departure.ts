import {parsePropertyString} from '../../domain/text/property-string.js'
import {die} from '../kernel/pve-error.js'
import type {DepartureRecord, RunRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {loadVm} from '../qemu/vm.js'
import type {Migration} from './migration.js'

/** First port that a node uses for migrations without a tunnel. */
const FIRST_PORT = 60_000
const PORTS_END = 60_050

/** True if memory and disks are sent without a tunnel, by request or by the datacenter's options. */
export function isInsecure(world: World, asked: string | undefined): boolean {
  const {migration, migration_unsecure: legacy} = world.store.of('datacenter').get('options') ?? {}
  const configured = parsePropertyString(String(migration ?? ''), {defaultKey: 'type'}).get('type')
  const fallback = Number(legacy ?? 0) === 1 ? 'insecure' : 'secure'
  return (asked ?? configured ?? fallback) === 'insecure'
}

/**
 * Records the start of an online migration. Without a tunnel, the target listens on a port for the memory, and on another one if
 * disks are copied.
 */
export function depart(migration: Migration, {insecure, disks}: {insecure: boolean; disks: boolean}): DepartureRecord {
  const {world, to} = migration
  const leaving = {to: to.node, ports: insecure ? freePorts(world, to.node, disks ? 2 : 1) : []}
  note(migration, leaving)
  return leaving
}

/** Records that everything was transferred; the process on the source only waits for its end. */
export function stayBehind(migration: Migration, leaving: DepartureRecord): void {
  note(migration, {...leaving, overSince: migration.world.clock.nowMs()})
}

/** Cancels an online migration: the VM stays on its node. */
export function stay(migration: Migration): void {
  note(migration, undefined)
}

/** The VM's process on the target. */
export function arrival({world, node, vmid}: Migration, startedAt: number): RunRecord | undefined {
  const guest = loadVm(world, node, vmid)
  if (!guest.run) return undefined

  const {leaving: _left, ...run} = guest.run
  return {...run, startedAt}
}

function note({world, node, vmid}: Migration, leaving: DepartureRecord | undefined): void {
  const guest = world.store.of('guests').get(vmid)
  if (guest?.node !== node || !guest.run) return

  const {leaving: _before, ...run} = guest.run
  world.store.of('guests').update(vmid, {run: {...run, ...(leaving && {leaving})}})
}

function freePorts(world: World, node: string, count: number): readonly number[] {
  const taken = new Set(
    [...world.store.of('guests').values()].flatMap(({run}) => (run?.leaving?.to === node ? run.leaving.ports : [])),
  )
  const ports: number[] = []
  for (let port = FIRST_PORT; ports.length < count; port++) {
    if (port === PORTS_END) die(`unable to find free port (${FIRST_PORT}-${PORTS_END})`)
    if (!taken.has(port)) ports.push(port)
  }

  return ports
}
