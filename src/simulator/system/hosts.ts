import {die, type Json} from '../kernel/pve-error.js'
import type {Router} from '../kernel/router.js'
import type {GuestRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {interfaces} from '../lxc/view.js'
import {defaultAnswer} from '../qemu/agent/default-answers.js'
import {checksumListAt} from '../storage/cloud-images.js'
import {systemOf} from './disk.js'
import {type GuestTools, withGuestTools} from './guest-tools.js'
import {guestMachine, hostNameOf, nodeMachine} from './machines.js'
import {failed, InputNeeded, type Machine, NotSimulated} from './shell.js'

/** Prefix of the requests that clients send instead of using SSH and the network. Proxmox VE does not have them. */
export const HOSTS_PATH = '/simulator/'

const SSH_FAILED = 255

/**
 * Answers `GET /simulator/connect` (`host`) and `POST /simulator/exec` (`host`, `command` as a JSON array, `input` in base64).
 * `GET /simulator/checksums` (`url`) stands in for the publishers of the built-in images.
 * Every login may use them, because SSH keys do not depend on API privileges either.
 */
export async function answerHostRequest(
  world: World,
  router: Router,
  {method, params, path}: {method: string; path: string; params: Readonly<Record<string, unknown>>},
): Promise<Json> {
  const request = `${method} ${path.slice(HOSTS_PATH.length)}`
  try {
    if (request === 'GET connect') return {answers: findHost(world, String(params['host'])).isHealthy}
    if (request === 'GET checksums') return checksumListAt(String(params['url'])) ?? die('simulator: no such list')
    if (request === 'POST exec') return await exec(world, router, params)
    return die(`simulator: ${method} ${path} does not exist`)
  } catch (error) {
    if (error instanceof NotSimulated) return {unsupported: error.message}
    if (error instanceof InputNeeded) return {needsInput: true}

    throw error
  }
}

async function exec(
  world: World,
  router: Router,
  {command, host, input}: Readonly<Record<string, unknown>>,
): Promise<Json> {
  const words = (JSON.parse(String(command)) as string[]).map((word) => Buffer.from(word).toString('latin1'))
  const readInput = (): string => {
    if (typeof input !== 'string') throw new InputNeeded()
    return Buffer.from(input, 'base64').toString('latin1')
  }

  const {exitCode, stderr, stdout} = await withGuestTools(
    world,
    router,
    (tools) =>
      findHost(world, String(host), tools).machine?.run(words, readInput) ??
      failed(`ssh: connect to host ${String(host)} port 22: No route to host`, SSH_FAILED),
  )
  const encode = (text: string): string => Buffer.from(text, 'latin1').toString('base64')
  return {exitCode, stdout: encode(stdout), stderr: encode(stderr)}
}

/**
 * Finds a node or a guest by its address, or by its name with any domain. `machine` is absent if it is off.
 * @throws NotSimulated for other hosts
 */
function findHost(world: World, host: string, tools?: GuestTools): {machine?: Machine; isHealthy: boolean} {
  const isNamed = (name: string): boolean => host === name || host.startsWith(`${name}.`)
  const node = [...world.store.of('nodes').values()].find(({ip, node}) => ip === host || isNamed(node))
  if (node?.power === 'off') return {isHealthy: false}
  if (node) return {machine: nodeMachine(world, node.node, tools), isHealthy: true}

  const guests = [...world.store.of('guests').values()].filter(
    (guest) => isNamed(hostNameOf(guest)) || hasAddress(world, guest, host),
  )
  if (guests.length === 0) throw new NotSimulated(`connect to ${host}, which is not one of its nodes or guests`)

  const running = guests.find(({run}) => run !== undefined && run.paused === undefined && !run.isBootStuck)
  if (!running) return {isHealthy: false}
  return {machine: guestMachine(world, running), isHealthy: systemOf(world, running.vmid).isBroken !== true}
}

/** True if a guest reports this address, or would report it if it were running. */
function hasAddress(world: World, guest: GuestRecord, address: string): boolean {
  const command = 'network-get-interfaces'
  const reported =
    guest.type === 'lxc'
      ? interfaces(world, {...guest, run: {pid: 0, startedAt: 0, config: guest.config}})
      : (guest.behaviour?.agent?.[command] ?? defaultAnswer(world, guest, command))
  // The replies differ by guest type and release, but each has addresses as strings, with or without a prefix length.
  const text = JSON.stringify(reported)
  return text.includes(`"${address}"`) || text.includes(`"${address}/`)
}
