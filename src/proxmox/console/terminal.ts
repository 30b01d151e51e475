import type {Terminal} from '../../domain/shell/terminal.js'
import type {Secret} from '../../domain/text/secret.js'
import type {Channel} from './web-socket.js'

/** Address of a terminal that `termproxy` has started. */
export interface TerminalAddress {
  /** The endpoint that started the terminal. No other endpoint can connect to it (docs/proxmox/api.md, "Consoles"). */
  readonly endpoint: string
  /** Path of the guest or node below `/api2/json`, e.g. `/nodes/pve1/lxc/200`. */
  readonly path: string
  readonly port: number
  readonly user: string
  readonly ticket: Secret
}

export interface TerminalOptions {
  /** Called with the terminal's output. If it returns a promise, further output waits until the promise settles. */
  readonly onOutput: (bytes: Uint8Array) => Promise<void> | void
  readonly signal?: AbortSignal | undefined
  /** Interval of keep-alive messages. */
  readonly keepAliveMs?: number
}

/** A message must stay below the server's 128 KiB. */
const MAX_BYTES = 64 * 1024
const KEEP_ALIVE_MS = 30_000
/** Time limit for the verification of the ticket. The server takes three seconds to refuse one. */
const ANSWER_MS = 20_000
const ACCEPTED = 'OK'

/**
 * Joins a terminal: sends the ticket, and waits until it is accepted.
 * @param open opens the websocket
 * @returns undefined if the terminal was closed instead
 * @throws errors of `open`
 */
export async function joinTerminal(
  {ticket, user}: Pick<TerminalAddress, 'ticket' | 'user'>,
  open: (onMessage: (bytes: Uint8Array) => Promise<void> | void) => Promise<Channel>,
  {keepAliveMs = KEEP_ALIVE_MS, onOutput}: TerminalOptions,
): Promise<Terminal | undefined> {
  let accept!: (accepted: boolean) => void
  const accepted = new Promise<boolean>((resolve) => {
    accept = resolve
  })
  let answer: Buffer | undefined = Buffer.alloc(0)
  const channel = await open((bytes) => {
    if (answer === undefined) return onOutput(bytes)

    answer = Buffer.concat([answer, bytes])
    if (answer.length < ACCEPTED.length) return undefined

    const [said, rest] = [answer.subarray(0, ACCEPTED.length).toString('latin1'), answer.subarray(ACCEPTED.length)]
    answer = undefined
    accept(said === ACCEPTED)
    return said === ACCEPTED && rest.length > 0 ? onOutput(rest) : undefined
  })
  await channel.send(Buffer.from(`${user}:${ticket.reveal()}\n`))
  const timer = setTimeout(() => accept(false), ANSWER_MS)
  void channel.closed.then(() => accept(false))
  const isAccepted = await accepted
  clearTimeout(timer)
  if (!isAccepted) {
    channel.destroy()
    return undefined
  }

  return terminalOn(channel, keepAliveMs)
}

function terminalOn(channel: Channel, keepAliveMs: number): Terminal {
  const keepAlive = setInterval(() => {
    void channel.send(Buffer.from('2'))
    channel.probe()
  }, keepAliveMs)
  void channel.closed.then(() => clearInterval(keepAlive))
  return {
    async write(bytes) {
      for (let at = 0; at < bytes.length; at += MAX_BYTES) {
        const part = bytes.subarray(at, at + MAX_BYTES)
        await channel.send(Buffer.concat([Buffer.from(`0:${part.length}:`), part]))
      }
    },
    resize({columns, rows}) {
      void channel.send(Buffer.from(`1:${columns}:${rows}:`))
    },
    closed: channel.closed,
    close: () => channel.close(),
  }
}
