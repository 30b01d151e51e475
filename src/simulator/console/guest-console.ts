import {STATUS_PREFIX, STATUS_REPEAT_SECONDS} from '../../domain/guest-config/seed-status.js'
import {loadGuest} from '../guest/guests.js'
import type {Call, Routes} from '../kernel/call.js'
import type {GuestRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {parseProperties} from '../qemu/config/property-string.js'
import {bootState, networkSecondsLeft} from '../system/boot.js'
import {attachedSeed} from '../system/cloud-init/run.js'
import {seedStatus} from '../system/cloud-init/status.js'
import {guestMachine} from '../system/machines.js'
import {BROKEN} from '../system/named-scripts.js'
import {guestLimits} from '../views/guest-figures.js'
import {getty, untilHangup} from './login-shell.js'
import {joinConsole, openScreen, openTerminal, placeOf, spiceAnswer, vncAnswer} from './open-console.js'
import {rootShell} from './root-shell.js'
import type {Seat} from './term-proxy.js'
import {Tty} from './tty.js'
import {vmScreen} from './vm-screen.js'

type GuestType = GuestRecord['type']

/** Size of a pseudo-terminal until the client sends its own. */
const FIRST_SIZE = {columns: 80, rows: 20}
const WATCH_SECONDS = 1
/** Windows and the BSDs offer no login on a serial port by default. */
const WITHOUT_SERIAL_LOGIN = /^(?:other$|w)/

/** The console requests that containers and VMs have in common. */
export function guestConsoleRoutes(type: GuestType): Routes {
  const path = `/nodes/{node}/${type}/{vmid}`
  return {
    [`POST ${path}/vncproxy`](call) {
      loadGuest(call.world, type, placeOf(call), call.vmid)
      const screen = type === 'qemu' ? () => vmScreen(call) : undefined
      return vncAnswer(call, openScreen(call, {taskType: 'vncproxy', taskId: call.vmid, path: pathOf(call)}, screen))
    },

    [`POST ${path}/termproxy`](call) {
      const guest = loadGuest(call.world, type, placeOf(call), call.vmid)
      const answer = openTerminal(call, {
        taskType: 'vncproxy',
        taskId: call.vmid,
        path: pathOf(call),
        privilege: 'VM.Console',
        command: type === 'lxc' ? containerCommand(guest) : `/usr/sbin/qm terminal ${call.vmid} -escape 0`,
        sit: () => seatAt(call, guest),
      })
      return {...answer, port: String(answer.port)}
    },

    [`GET ${path}/vncwebsocket`]: (call) => joinConsole(call, pathOf(call)),
  }
}

/** The connection file for a SPICE viewer. */
export function openSpice(call: Call, title: string): ReturnType<typeof spiceAnswer> {
  const console = {taskType: 'spiceproxy', taskId: call.vmid, path: pathOf(call)} as const
  return spiceAnswer(call, openScreen(call, console), title)
}

const pathOf = (call: Call): string => `/vms/${call.vmid}`

function containerCommand({config, vmid}: GuestRecord): string {
  const program = config['cmode'] === 'shell' ? `lxc-attach --clear-env -n ${vmid}` : `lxc-console -n ${vmid} -e -1`
  return `/usr/bin/dtach -A /var/run/dtach/vzctlconsole${vmid} -r winch -z ${program}`
}

/** A connection to the guest's terminal, or to one that only shows why there is none. */
function seatAt(call: Call, asked: GuestRecord): Seat {
  const {world} = call
  const guest = world.store.of('guests').get(asked.vmid)
  const refusal = guest ? refusalOf(call, guest) : `Configuration file for ${asked.vmid} does not exist`
  if (!guest?.run || refusal !== undefined) {
    const tty = new Tty(FIRST_SIZE, true)
    tty.write(`${refusal}\n`)
    return {tty, ended: Promise.resolve(), leave() {}}
  }

  const tty = world.consoles.terminalOf(guest.vmid, guest.run.startedAt, () => startTerminal(world, guest))
  const serial = guest.type === 'lxc' ? undefined : serialOf(guest, call.text('serial'))
  return {
    tty,
    ...(serial && 'name' in serial && {greeting: `starting serial terminal on interface ${serial.name}\r\n`}),
    ...untilGone(call, guest),
  }
}

/** The error of the command behind the console, if it cannot show the guest's terminal. */
function refusalOf(call: Call, guest: GuestRecord): string | undefined {
  const node = call.world.node(guest.node)
  if (!call.world.reaches(call.node, node)) return `ssh: connect to host ${node.ip} port 22: No route to host`
  if (guest.run && guest.config['cmode'] === 'shell' && guest.behaviour?.system?.isBroken) return `bash: ${BROKEN}`
  if (guest.type === 'lxc') return guest.run ? undefined : `lxc-console: ${guest.vmid} is not running`

  const serial = serialOf(guest, call.text('serial'))
  if ('refusal' in serial) return serial.refusal
  if (!guest.run) return `VM ${guest.vmid} not running`
  return guest.run.config[serial.name] === 'socket'
    ? undefined
    : `socat E connect(5, AF=1 "/var/run/qemu-server/${guest.vmid}.${serial.name}"): No such file or directory`
}

/** The serial port of a VM's terminal: the requested one, the one that is its display, or the first. */
function serialOf({config}: GuestRecord, asked: string | undefined): {name: string} | {refusal: string} {
  const display = parseProperties(String(config['vga'] ?? ''), ['type']).head ?? ''
  const wanted = asked ?? (/^serial\d+$/.test(display) ? display : undefined)
  if (wanted === undefined) {
    const first = ['serial0', 'serial1', 'serial2', 'serial3'].find((name) => config[name] === 'socket')
    return first === undefined ? {refusal: 'unable to find a serial interface'} : {name: first}
  }

  if (config[wanted] === undefined) return {refusal: `serial interface '${wanted}' is not configured`}
  return config[wanted] === 'socket' ? {name: wanted} : {refusal: `wrong serial type on interface '${wanted}'`}
}

/**
 * Starts the terminal of a guest. A serial port has no size and drops output while no client is connected. A container's output
 * is kept for the first client.
 */
function startTerminal(world: World, guest: GuestRecord): Tty {
  const isContainer = guest.type === 'lxc'
  const hostname = guestLimits(guest).name
  const tty = new Tty(isContainer ? FIRST_SIZE : undefined, isContainer)
  const showLogin = (): void => {
    void untilHangup(getty(tty, {hostname, issue: `Linux ${hostname} ${isContainer ? 'tty1' : 'ttyS0'}`}))
  }

  showCloudInit(world, guest, tty)
  repeatSeedStatus(world, guest, tty)
  const state = bootState(world, guest)
  if (guest.config['cmode'] === 'shell') void untilHangup(rootShell(tty, guestMachine(world, guest)))
  else if (!isContainer && WITHOUT_SERIAL_LOGIN.test(String(guest.config['ostype']))) return tty
  else if (state === 'running' || state === 'degraded') showLogin()
  else if (state === 'starting') world.clock.after(networkSecondsLeft(world, guest), showLogin)
  return tty
}

/** Prints the lines of cloud-init that are still to come. At instant speed no client could be in time, so the first gets all. */
function showCloudInit(world: World, {run}: GuestRecord, tty: Tty): void {
  if (!run?.cloudInit) return

  for (const {seconds, text} of run.cloudInit.output) {
    const secondsLeft = world.secondsLeft(run.startedAt, seconds)
    if (secondsLeft === 0 && world.clock.mode.kind !== 'instant') continue

    world.clock.after(secondsLeft, () => tty.write(`[${seconds.toFixed(6).padStart(12)}] cloud-init[612]: ${text}\n`))
  }
}

/** Prints the status of a seed until the seed is ejected, or the VM stops. */
function repeatSeedStatus(world: World, {run, vmid}: GuestRecord, tty: Tty): void {
  if (run?.cloudInit?.statusSeconds === undefined) return

  const print = (): void => {
    const guest = world.store.of('guests').get(vmid)
    if (guest?.run?.startedAt !== run.startedAt || !attachedSeed(world, guest)) return

    tty.write(`${STATUS_PREFIX}${seedStatus(world, guest)}\n`)
    repeatSeedStatus(world, guest, tty)
  }

  world.clock.after(STATUS_REPEAT_SECONDS, print, {wait: 'patience'})
}

/** Ends when the guest stops or moves, or when its node is no longer available. */
function untilGone({node, world}: Call, {vmid, node: place, run}: GuestRecord): Omit<Seat, 'tty'> {
  let leave = (): void => {}
  const ended = new Promise<void>((resolve) => {
    const watch = world.clock.every(WATCH_SECONDS, () => {
      if (isStillReachable(world, {vmid, node: place, startedAt: run?.startedAt, from: node})) return

      watch.cancel()
      resolve()
    })
    leave = () => watch.cancel()
  })
  return {ended, leave: () => leave()}
}

function isStillReachable(
  world: World,
  {from, node, startedAt, vmid}: {vmid: number; node: string; startedAt: number | undefined; from: string},
): boolean {
  const guest = world.store.of('guests').get(vmid)
  const place = world.store.of('nodes').get(node)
  return guest?.node === node && guest.run?.startedAt === startedAt && place !== undefined && world.reaches(from, place)
}
