import {createHmac} from 'node:crypto'
import type {Duplex} from 'node:stream'
import {isAtLeast} from '../../schema/release.js'
import type {Call} from '../kernel/call.js'
import {die, PveError, type Json} from '../kernel/pve-error.js'
import type {Task} from '../kernel/tasks.js'
import {asCommand, serveTerminal, type Seat} from './term-proxy.js'
import {isConsoleTicket, makeConsoleTicket} from './ticket.js'
import {serveVnc} from './vnc-server.js'

/** How long a worker waits for a client. */
const CONNECT_SECONDS = 10

/** The reply to every request for a console. */
export interface ConsoleAnswer {
  readonly user: string
  readonly ticket: string
  readonly port: number
  readonly upid: string
}

/** A console, which runs as a task on the node that received the request. */
interface Console {
  readonly taskType: 'spiceproxy' | 'spiceshell' | 'vncproxy' | 'vncshell'
  readonly taskId: number | ''
  /** The ACL path that the ticket is valid for: `/vms/100`, `/nodes/pve1`. */
  readonly path: string
}

/** A text console. */
interface Terminal extends Omit<Console, 'taskType'> {
  readonly taskType: 'vncproxy' | 'vncshell'
  readonly privilege: 'Sys.Console' | 'VM.Console'
  /** The command that a real worker runs, for its error message. */
  readonly command: string
  readonly sit: () => Seat
}

/** Opens a terminal: starts a worker that waits for a client, and creates its ticket. */
export function openTerminal(call: Call, {command, privilege, sit, ...console}: Terminal): ConsoleAnswer {
  return open(call, console, 'termproxy', async (task, {accepted, port}) => {
    const full = `/usr/bin/termproxy ${port} --path ${console.path} --perm ${privilege} -- ${command}`
    await asCommand(task, full, async () => {
      const stream = await waitFor(task, accepted)
      if (!stream) throw new Error('failed waiting for client: timed out')

      try {
        await serveTerminal(task, stream, {world: call.world, path: console.path, port, privilege, sit})
      } catch (error) {
        stream.destroy()
        throw error
      }
    })
  })
}

/**
 * Opens a graphical console.
 * @param screen returns the lines of text to show. Without it, the worker disconnects every client
 */
export function openScreen(call: Call, console: Console, screen?: () => readonly string[]): ConsoleAnswer {
  const answer: ConsoleAnswer = open(call, console, 'vnc proxy', async (task, {accepted}) => {
    const stream = await waitFor(task, accepted)
    if (!stream) die('connection timed out')

    try {
      if (!screen) die('this screen is not simulated')

      await serveVnc(stream, generatedPassword(call, answer) ?? answer.ticket, screen())
    } catch (error) {
      stream.destroy()
      throw error
    }
  })
  return answer
}

function open(
  call: Call,
  {path, taskId, taskType}: Console,
  what: string,
  work: (task: Task, listening: {readonly accepted: Promise<Duplex>; readonly port: number}) => Promise<void>,
): ConsoleAnswer {
  const {node, user, world} = call
  const listening = world.consoles.ports.listen(node)
  const {port} = listening
  const upid = call.startTask(taskType, taskId, async (task) => {
    task.log(`starting ${what} ${task.upid}`)
    try {
      await work(task, listening)
      task.signal.throwIfAborted()
    } finally {
      listening.close()
    }
  })
  return {user, ticket: makeConsoleTicket(world, {user, path, port}), port, upid}
}

/** The connection of the client, which ends when the task is stopped; undefined if no client has connected in time. */
async function waitFor(task: Task, accepted: Promise<Duplex>): Promise<Duplex | undefined> {
  const stream = await Promise.race([accepted, task.clientTimeout(CONNECT_SECONDS).then(() => undefined)])
  task.signal.addEventListener('abort', () => stream?.destroy(), {once: true})
  return stream
}

/**
 * Connects a websocket to a console: `GET …/vncwebsocket`.
 * @throws PveError 401 if the ticket is too old, or belongs to another user or path
 */
export function joinConsole(call: Call, path: string): Json {
  const {user, world} = call
  const port = call.required('port')
  if (!isConsoleTicket(world, {user, path, port}, call.required('vncticket'))) {
    throw new PveError(401, 'permission denied - invalid PVEVNC ticket')
  }

  return {port}
}

/** Further fields in the reply to `vncproxy`: the expected certificate, and the password if one was generated. */
export function vncAnswer(call: Call, answer: ConsoleAnswer): Json {
  const password = generatedPassword(call, answer)
  return {
    ...answer,
    port: String(answer.port),
    cert: call.world.fingerprints.get(call.node) ?? '',
    ...(password !== undefined && {password}),
    ...(isAtLeast(call.world.release, '9.2') && {ticket: `${password}:${answer.ticket}`}),
  }
}

/** Older releases generate a VNC password only on request (docs/proxmox/api.md, "Screens"). */
function generatedPassword(call: Call, {ticket}: ConsoleAnswer): string | undefined {
  const {meta, release} = call.world
  if (!isAtLeast(release, '9.2') && !call.flag('generate-password')) return undefined
  return createHmac('sha256', meta.authKey).update(ticket).digest('base64url').slice(0, 8)
}

/** The connection file for a SPICE viewer. */
export function spiceAnswer(call: Call, {port, ticket}: ConsoleAnswer, title: string): Json {
  return {
    type: 'spice',
    title,
    host: ticket,
    'tls-port': port,
    password: ticket.slice(-20),
    proxy: `http://${call.text('proxy') ?? call.node}:3128`,
    'delete-this-file': 1,
    'toggle-fullscreen': 'Shift+F11',
    'release-cursor': 'Ctrl+Alt+R',
    'secure-attention': 'Ctrl+Alt+Ins',
  }
}

/** The node in the path. The node that received the request opens the console and connects to it. */
export function placeOf(call: Call): string {
  const node = call.required('node')
  return node === 'localhost' ? call.node : node
}
