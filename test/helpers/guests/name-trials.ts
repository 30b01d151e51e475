import {okAsync, type ResultAsync} from 'neverthrow'
import {externalNetwork} from '../../../src/cli/process/external-network.js'
import type {Failure} from '../../../src/domain/failure.js'
import type {GuestType} from '../../../src/domain/guest.js'
import {systemClock, type Clock} from '../../../src/domain/time/clock.js'
import type {Connection} from '../../../src/proxmox/connection.js'
import {Pve} from '../../../src/repositories/pve.js'
import {BackupRestoreService} from '../../../src/services/backup/restore.js'
import {planClone} from '../../../src/services/create/clone.js'
import {CONTAINERS} from '../../../src/services/create/container.js'
import {planGuests} from '../../../src/services/create/create.js'
import {ExistingGuests} from '../../../src/services/create/existing.js'
import {VMS} from '../../../src/services/create/vm.js'
import {ConfigService} from '../../../src/services/guest-config/config.js'
import {DeleteService} from '../../../src/services/guest/delete.js'
import {GuestService} from '../../../src/services/lookup/guests.js'
import type {Plan} from '../../../src/services/operation/plan.js'
import {TemplateService} from '../../../src/services/template/convert.js'
import type {GuestRecord} from '../../../src/simulator/kernel/state.js'
import {dice, type Dice} from '../placement/random-clusters.js'
import {pveFor, startCluster, type TestCluster} from '../proxmox/cluster.js'
import {clientOf} from '../proxmox/simulator-client.js'
import {vmRequest} from './vm-request.js'

const NAMES = ['a', 'b', 'c'] as const
const STEPS = 8
const STORAGE = 'local-lvm'
/** A guest of the demo cluster whose backup is restored. */
const SAVED = {vmid: 103, node: 'pve2'}
const OPTIONS = {deadline: Infinity, pollIntervalMs: 5}
/** The clients' clock, which makes waits 20 times shorter. */
const CLOCK: Clock = {
  now: () => Date.now() * 20,
  sleep: (milliseconds, signal) => systemClock.sleep(milliseconds / 20, signal),
}
const LAYERS = {requested: {storage: STORAGE}, nodeDefaults: {}, defaults: {}}

type Ended = ResultAsync<object, Failure>

/** A client command. It may only change the guests in `names`. */
interface Command {
  readonly text: string
  readonly names: readonly string[]
  run(pve: Pve): Ended
}

const carryOut = (planned: ResultAsync<Plan<object, object>, Failure>): Ended =>
  planned.andThen((plan) => plan.apply(OPTIONS))

/** `--if-not-exists` */
function unlessExisting(pve: Pve, type: GuestType, name: string, create: () => Ended): Ended {
  const guests = pve.service(ExistingGuests)
  const expected = {name, start: false, waitFor: []}
  return guests
    .plan(type, expected, OPTIONS)
    .andThen((found) =>
      found === undefined ? guests.orExisting(create, type, expected, OPTIONS) : found.apply(OPTIONS),
    )
}

const only = (plans: readonly Plan<object, object>[]): ResultAsync<Plan<object, object>, Failure> => okAsync(plans[0]!)

function create(pve: Pve, type: GuestType, name: string, template?: string): Ended {
  const request = vmRequest({name, layers: LAYERS})
  if (type === 'qemu') {
    const source =
      template === undefined ? ({kind: 'empty'} as const) : ({kind: 'template', template, linked: true} as const)
    const layers = template === undefined ? LAYERS : {...LAYERS, requested: {}}
    return carryOut(planGuests(pve, VMS, [{request: {...request, layers, source}}]).andThen(only))
  }

  const {cloudInit: _, hardware: _hardware, source: _source, ...common} = request
  return carryOut(
    planGuests(pve, CONTAINERS, [
      {
        request: {
          ...common,
          ...(template !== undefined && {layers: {...LAYERS, requested: {}}}),
          source: {kind: 'appliance', name: template ?? 'debian-12', ...(template !== undefined && {linked: true})},
          fetch: {download: false},
          setup: {mounts: [], net: new Map(), nets: [], features: [], options: {}},
        },
      },
    ]).andThen(only),
  )
}

/** @param existing guests of these names */
function commandFrom(die: Dice, existing: readonly GuestRecord[]): Command {
  const guest = existing.length > 0 && die.chance(0.9) ? die.pick(existing) : undefined
  const type = guest?.type ?? die.pick(['qemu', 'lxc'] as const)
  const known = guest === undefined ? die.pick(NAMES) : nameOf(guest)
  const name = die.pick(NAMES)
  const noun = type === 'qemu' ? 'vm' : 'lxc'
  const isPatient = die.chance(0.5)
  const made = (text: string, make: (pve: Pve) => Ended): Command => ({
    text: `${noun} ${text}${isPatient ? ' --if-not-exists' : ''}`,
    // A new guest may get the VMID of another, but changes none.
    names: [],
    run: (pve) => (isPatient ? unlessExisting(pve, type, name, () => make(pve)) : make(pve)),
  })
  const found = (pve: Pve) => pve.service(GuestService).find(type, known)
  const kinds: (() => Command)[] = [
    () => made(`create ${name}`, (pve) => create(pve, type, name)),
    () => made(`create ${name}`, (pve) => create(pve, type, name)),
    () => made(`create ${name} ${known} --linked`, (pve) => create(pve, type, name, known)),
    () => made(`clone ${known} ${name}`, (pve) => carryOut(planClone(pve, {type, source: known, name, linked: false}))),
    () => ({
      text: `${noun} delete ${known}`,
      names: [known],
      run: (pve) =>
        found(pve).andThen((guest) =>
          carryOut(
            pve
              .service(DeleteService)
              .plan(guest, {purge: true, unreferencedDisks: false, stopFirst: false}, {backups: [], replications: []}),
          ),
        ),
    }),
    () => ({
      text: `${noun} rename ${known} ${name}`,
      names: [known],
      run: (pve) => {
        const configs = pve.service(ConfigService)
        const set = {[type === 'qemu' ? 'name' : 'hostname']: name}
        return configs
          .check(type, {set})
          .andThen((request) => found(pve).andThen((guest) => carryOut(configs.plan(guest, request))))
      },
    }),
    () => ({
      text: `${noun} template ${known}`,
      names: [known],
      run: (pve) => found(pve).andThen((guest) => carryOut(pve.service(TemplateService).plan(guest))),
    }),
    () => ({
      text: `backup restore --as ${name}`,
      names: [],
      run: (pve) =>
        carryOut(
          pve.service(BackupRestoreService).plan({
            backup: `${SAVED.vmid}@latest`,
            places: {},
            name,
            inPlace: false,
            stop: false,
            safetyCopy: false,
            live: false,
            settings: {storage: {all: STORAGE, from: new Map()}, options: {}},
          }),
        ),
    }),
  ]
  return die.pick(kinds)()
}

/** The state of a guest that must not change unless a command names it. */
const stateOf = ({config, node, type}: GuestRecord): string => JSON.stringify([type, node, config])
const nameOf = ({config}: GuestRecord): string => String(config['name'] ?? config['hostname'])

/**
 * Clients create, delete, rename, convert and restore guests with three names, in random order and sometimes
 * concurrently, while the cluster's guest list is stale.
 * @returns the violations: duplicate names, and changes to guests that no command named
 */
async function nameTrial(
  {simulator}: TestCluster,
  connection: Connection,
  seed: number,
  outcomes: Map<string, number>,
): Promise<string[]> {
  const die = dice(seed)
  const guests = () => [...simulator.world.store.of('guests').values()]
  const wrongs: string[] = []
  const history: string[] = []
  for (let step = 0; step < STEPS; step++) {
    if (die.chance(0.3)) {
      simulator.sendUpdates()
      history.push('(update)')
    }

    const existing = guests().filter((guest) => NAMES.some((name) => name === nameOf(guest)))
    const first = commandFrom(die, existing)
    // The second command is a retry or comes from another client.
    const commands = die.chance(0.4) ? [first, die.chance(0.6) ? first : commandFrom(die, existing)] : [first]
    const before = new Map(guests().map((guest) => [guest.vmid, {name: nameOf(guest), state: stateOf(guest)}]))
    const ends = await Promise.all(
      commands.map(async ({run}) => {
        const result = await run(new Pve(connection, {...CLOCK, random: Math.random}, externalNetwork))
        return result.match(
          () => 'ok',
          ({kind}) => kind,
        )
      }),
    )
    for (const [index, end] of ends.entries()) {
      const what = `${commands[index]!.text.replace(/ (?:[abc]|--as)\b/g, '')}: ${end}`
      outcomes.set(what, (outcomes.get(what) ?? 0) + 1)
    }

    history.push(commands.map(({text}, index) => `${text}: ${ends[index]}`).join(' & '))
    const after = new Map(guests().map((guest) => [guest.vmid, guest]))
    const named = new Set(commands.flatMap(({names}) => names))
    for (const [vmid, {name, state}] of before) {
      const now = after.get(vmid)
      if (!named.has(name) && (now === undefined || stateOf(now) !== state)) {
        wrongs.push(`${name} (${vmid}) has changed`)
      }
    }

    const names = guests().map(nameOf)
    for (const name of NAMES) {
      if (names.filter((other) => other === name).length > 1) wrongs.push(`two guests are ${name}`)
    }

    if (ends.includes('ambiguous-name') || ends.includes('unexpected')) {
      wrongs.push('a command does not know what to do')
    }

    if (wrongs.length > 0) return [`seed ${seed}: ${wrongs.join(', ')} after:`, ...history]
  }

  return []
}

/**
 * Runs trials with consecutive seeds, starting at `seed`.
 * @returns the violations of the first failed trials, and the outcome counts of each command
 */
export async function nameTrials(
  rounds: number,
  seed: number,
  parallel = 1,
): Promise<{wrongs: string[]; outcomes: string[]}> {
  const wrongs: string[] = []
  const outcomes = new Map<string, number>()
  let next = seed
  const work = async () => {
    const cluster = await startCluster({holdUpdates: true})
    const {connection} = pveFor(cluster)
    const {ask, exitStatus} = clientOf(cluster.simulator)
    const backup = {vmid: String(SAVED.vmid), storage: 'nas'}
    try {
      while (next < seed + rounds && wrongs.length === 0) {
        const own = next++
        await cluster.simulator.reset()
        await exitStatus((await ask('POST', `/nodes/${SAVED.node}/vzdump`, backup)).data)
        wrongs.push(...(await nameTrial(cluster, connection, own, outcomes)))
      }
    } finally {
      await cluster.stop()
    }
  }

  await Promise.all(Array.from({length: parallel}, work))
  return {wrongs, outcomes: [...outcomes].sort().map(([what, times]) => `${what}: ${times}`)}
}
