import {err, errAsync, ok, ResultAsync, type Result, okAsync} from 'neverthrow'
import type {FailureDetails} from '../../domain/failure-details.js'
import {fail, failAsync, failure, type Failure} from '../../domain/failure.js'
import {guestNameOrId, commandTopic, guestLabel, guestNoun, type Guest} from '../../domain/guest.js'
import {serialPortIn} from '../../domain/shell/serial-port.js'
import {beforeKey, type Terminal, type TerminalEnd, type TerminalSize} from '../../domain/shell/terminal.js'
import {parseOutcome} from '../../domain/task/task.js'
import {readUpid} from '../../domain/task/upid.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import {closest} from '../../domain/text/suggest.js'
import {awakeTime} from '../../domain/time/clock.js'
import {until} from '../../domain/time/until.js'
import {ConsoleRepository, type WaitingConsole} from '../../repositories/guest/console.js'
import {Service} from '../service.js'
import {PromptWatch} from './prompt-watch.js'

/** The user's terminal, as a console session uses it. */
export interface ConsoleStreams {
  /** Switches the terminal to the console, until the returned function is called. */
  begin(): () => void
  /**
   * Calls back with each chunk of user input, and with undefined at the end, until the returned function is called. The
   * next chunk waits until the previous promise settles.
   */
  onInput(take: (bytes: Uint8Array | undefined) => Promise<void>): () => void
  /** Writes output to the terminal. Returns a promise if the caller must wait for the buffer to drain. */
  write(bytes: Uint8Array): Promise<void> | undefined
  /** Size of the terminal; undefined if the output goes elsewhere. */
  size(): TerminalSize | undefined
  /** Calls back when the size changes, until the returned function is called. */
  onResize(changed: () => void): () => void
}

interface ConsoleRequest {
  /** The byte of the key that closes the console; undefined if there is none. */
  readonly escape: number | undefined
  /** How long to wait for more output after the end of the input. */
  readonly lingerMs: number
  /** True to send input only to a shell that shows its prompt. A node's `login` discards earlier input. */
  readonly awaitsShell?: boolean
  readonly signal: AbortSignal
}

/** How a session has ended: the console itself ended, the user has left it, or the input ended. */
export type ConsoleEnd = 'closed' | 'detached' | 'input-ended'

type Serial = {readonly name: string} | {readonly refusal: Failure}

/** How long to wait for the console's task after its connection has ended, in ms. */
const TASK_END_MS = 3000
const TASK_POLL_MS = 200

/** Opens consoles of guests and shells on nodes. */
export class ConsoleService extends Service {
  private readonly consoles = this.pve.repository(ConsoleRepository)

  /**
   * Opens the console of a running guest. Fails early if the guest has no usable console.
   * @param serial serial port, if the VM has several
   */
  openGuest(guest: Guest, serial?: string): ResultAsync<WaitingConsole, Failure> {
    return this.steps(async function* () {
      const status = yield* this.guests.status(guest)
      if (status === 'stopped') return err(notRunning(guest))
      if (guest.type === 'lxc') return this.consoles.openGuest(guest)

      const port = yield* this.serialOf(guest, serial)
      if ('refusal' in port) return err(port.refusal)
      return this.consoles.openGuest(guest, port.name)
    })
  }

  /** Opens a shell on a node. */
  openNode(name: string): ResultAsync<WaitingConsole, Failure> {
    return this.cluster.resources('node').andThen(({nodes}) => {
      const node = nodes.find((candidate) => candidate.node === name)
      if (node === undefined) {
        return errAsync(
          noSuchNode(
            name,
            nodes.map(({node: known}) => known),
          ),
        )
      }

      if (node.status === 'offline') {
        return failAsync('node-offline', `node ${name} is offline`, {
          hint: prose`To list the nodes: ${homelab`proxmox node list`}`,
        })
      }

      return this.consoles.openNode(name)
    })
  }

  /** Connects the terminal to a console, until one of them ends. */
  attach(waiting: WaitingConsole, streams: ConsoleStreams, request: ConsoleRequest): ResultAsync<ConsoleEnd, Failure> {
    return new ResultAsync(this.runSession(waiting, streams, request))
  }

  private async runSession(
    waiting: WaitingConsole,
    streams: ConsoleStreams,
    request: ConsoleRequest,
  ): Promise<Result<ConsoleEnd, Failure>> {
    let begun!: () => void
    const beginning = new Promise<void>((resolve) => {
      begun = resolve
    })
    let shownAt = this.clock.now()
    const prompt = new PromptWatch()
    const onOutput = async (bytes: Uint8Array): Promise<void> => {
      await beginning
      shownAt = this.clock.now()
      if (request.awaitsShell) prompt.read(bytes)

      await streams.write(bytes)
    }

    const joined = await this.consoles.join(waiting, {onOutput, signal: request.signal})
    if (joined.isErr()) return err(joined.error)
    if (joined.value === undefined) return err(await this.loginRejected(waiting))

    const terminal = joined.value
    const end = streams.begin()
    begun()
    try {
      const shell = request.awaitsShell ? await prompt.shell(waiting.what, terminal, request.signal) : ok()
      if (shell.isErr()) return err(shell.error)

      const how = await this.forwardInput(terminal, streams, request, () => shownAt)
      if (how === 'interrupted') return fail('interrupted', `left ${waiting.what}`)
      if (how === 'detached' || how === 'input-ended') return ok(how)
      return await this.explainEnd(waiting, how)
    } finally {
      end()
      await terminal.close()
    }
  }

  /** Forwards input and size changes to the console until the session ends. */
  private async forwardInput(
    terminal: Terminal,
    streams: ConsoleStreams,
    {escape, lingerMs, signal}: ConsoleRequest,
    shownAt: () => number,
  ): Promise<Exclude<ConsoleEnd, 'closed'> | TerminalEnd | 'interrupted'> {
    const tellSize = (): void => {
      const size = streams.size()
      if (size) terminal.resize(size)
    }

    // A pending wait for silence would keep the process alive after the console has ended.
    const ended = new AbortController()
    const undo: (() => void)[] = [() => ended.abort()]
    const left = new Promise<'detached' | 'input-ended' | 'interrupted'>((resolve) => {
      const interrupt = (): void => resolve('interrupted')
      if (signal.aborted) interrupt()

      signal.addEventListener('abort', interrupt)
      undo.push(
        () => signal.removeEventListener('abort', interrupt),
        streams.onResize(tellSize),
        streams.onInput(async (bytes) => {
          if (bytes === undefined) {
            await this.quiet(shownAt, lingerMs, ended.signal)
            resolve('input-ended')
            return
          }

          const {before, found} = beforeKey(bytes, escape)
          await terminal.write(before)
          if (found) resolve('detached')
        }),
      )
    })
    tellSize()
    try {
      return await Promise.race([left, terminal.closed])
    } finally {
      for (const cleanUp of undo) cleanUp()
    }
  }

  /** Waits until there was no output for the given time. */
  private async quiet(shownAt: () => number, lingerMs: number, signal: AbortSignal): Promise<void> {
    const since = this.clock.now()
    for (;;) {
      const left = Math.max(since, shownAt()) + lingerMs - this.clock.now()
      if (left <= 0 || signal.aborted) return

      await this.clock.sleep(left, signal)
    }
  }

  /**
   * Determines why a session ended. A closed console and a lost connection look the same, so the console's task is
   * checked.
   */
  private async explainEnd({upid, what}: WaitingConsole, how: TerminalEnd): Promise<Result<ConsoleEnd, Failure>> {
    const lost = failure('unreachable', `the connection to ${what} was lost`, {
      hint: 'Programs in the console keep running. To reconnect, run the command again',
      details: {reason: 'lost'},
    })
    const read = readUpid(upid)
    if (how === 'lost' || read.isErr()) return err(lost)

    const poll = async (): Promise<Result<ConsoleEnd, Failure> | undefined> => {
      const status = await this.taskList.status(read.value)
      if (status.isErr()) return err(lost)
      if (status.value.running) return undefined

      const exitStatus = status.value.exitStatus ?? ''
      if (parseOutcome(exitStatus) !== 'failed') return ok('closed')
      return fail('task-failed', `${what} was ended: ${exitStatus}`, {...seeLog(upid), upid})
    }

    const deadline = awakeTime(this.clock) + TASK_END_MS
    return until(poll, {clock: this.clock, deadline, late: () => err(lost), pauseMs: TASK_POLL_MS})
  }

  private async loginRejected({upid, user, webUrl, what}: WaitingConsole): Promise<Failure> {
    const log = await readUpid(upid).asyncAndThen((read) => this.taskList.log(read))
    const lines = log.unwrapOr([])
    const message = `${what} rejected the login`
    const extras = {upid, taskLog: lines, details: {reason: 'ticket-refused'} satisfies FailureDetails}
    return user.includes('!')
      ? failure('authentication', message, {
          ...extras,
          hint: prose`The consoles of this server do not accept API tokens. Add a context with a password, and select it with -c: ${homelab`auth login URL --user NAME@REALM --name password --no-create-token`}, or open it in the web interface: ${webUrl ?? ''}`,
        })
      : failure('authentication', message, {...extras, ...seeLog(upid)})
  }

  private serialOf(vm: Guest, requested: string | undefined): ResultAsync<Serial, Failure> {
    return this.guests.config(vm, {current: true}).andThen((config) => {
      const found = serialPortIn(config, requested)
      if (found !== undefined) return okAsync<Serial, Failure>({name: found})

      const desired = requested ?? 'serial0'
      if (config[desired] !== undefined) return okAsync<Serial, Failure>({refusal: wrongSerial(vm, desired)})
      return this.guests.config(vm).map((next): Serial => ({
        refusal: noSerial(vm, desired, serialPortIn(next, requested) !== undefined, this.consoles.webUrl(vm)),
      }))
    })
  }
}

/** The refusal for the console of a stopped guest or a template. */
export function notRunning(guest: Guest): Failure {
  const topic = commandTopic(guest.type)
  return guest.template
    ? failure('refused', `${guestLabel(guest)} is a template and has no console`, {
        hint: prose`Create a ${guestNoun(guest.type)} from it: ${homelab`proxmox ${topic} create NAME ${guestNameOrId(guest)}`}`,
        details: {reason: 'template'},
      })
    : failure('refused', `${guestLabel(guest)} is not running`, {
        hint: prose`Start it: ${homelab`proxmox ${topic} start ${guestNameOrId(guest)}`}`,
        details: {reason: 'not-running'},
      })
}

function noSerial(vm: Guest, port: string, pending: boolean, webUrl: string): Failure {
  const restart = homelab`proxmox vm reboot ${guestNameOrId(vm)}`
  return pending
    ? failure('refused', `${guestLabel(vm)} gets its serial port after a restart`, {
        hint: prose`Restart it: ${restart}`,
        details: {reason: 'serial-port-pending'},
      })
    : failure('refused', `${guestLabel(vm)} has no serial port for a console`, {
        hint: prose`To add one: ${homelab`proxmox vm config set ${guestNameOrId(vm)} ${port}=socket`}, then ${restart}. Its screen in the web interface: ${webUrl}`,
        details: {reason: 'no-serial-port'},
      })
}

function wrongSerial(vm: Guest, port: string): Failure {
  return failure('refused', `${port} of ${guestLabel(vm)} is a hardware port, without a console`, {
    hint: prose`Add a virtual serial port: ${homelab`proxmox vm config set ${guestNameOrId(vm)} ${port === 'serial0' ? 'serial1' : 'serial0'}=socket`}`,
    details: {reason: 'no-serial-port'},
  })
}

function noSuchNode(name: string, known: readonly string[]): Failure {
  const near = closest(name, known)
  return failure('not-found', `node "${name}" not found`, {
    hint: prose`${near === undefined ? '' : `Did you mean ${near}? `}To list the nodes: ${homelab`proxmox node list`}`,
  })
}

const seeLog = (upid: string): {hint: Prose} => ({hint: prose`See its log: ${homelab`proxmox task log ${upid}`}`})
