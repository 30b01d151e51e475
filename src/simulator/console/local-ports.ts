import {duplexPair, type Duplex} from 'node:stream'
import {die} from '../kernel/pve-error.js'

const FIRST_PORT = 5900
const PORTS = 100

/** A worker process that waits for a connection from its own node. */
interface Listening {
  readonly port: number
  /** The worker's end of the first connection. Stays pending if there is none. */
  readonly accepted: Promise<Duplex>
  /** Stops listening and frees the port. */
  close(): void
}

/** The ports that workers of a node listen on. The node's API server connects websockets to them. */
export class LocalPorts {
  private readonly waiting = new Map<string, (stream: Duplex) => void>()
  private readonly streams = new Map<Duplex, string>()

  /** @throws PveError if no port is free */
  listen(node: string): Listening {
    const port = Array.from({length: PORTS}, (_, index) => FIRST_PORT + index).find(
      (candidate) => !this.waiting.has(`${node}:${candidate}`),
    )
    if (port === undefined) die('unable to find free port (5900-6000)')

    const key = `${node}:${port}`
    const accepted = new Promise<Duplex>((resolve) => {
      this.waiting.set(key, resolve)
    })
    return {port, accepted, close: () => void this.waiting.delete(key)}
  }

  /** The API server's end of a new connection; undefined if no worker listens on the port. */
  connect(node: string, port: number): Duplex | undefined {
    const key = `${node}:${port}`
    const accept = this.waiting.get(key)
    if (!accept) return undefined

    this.waiting.delete(key)
    const [ours, theirs] = duplexPair()
    for (const [stream, other] of [
      [ours, theirs],
      [theirs, ours],
    ] as const) {
      this.streams.set(stream, node)
      stream.once('close', () => {
        this.streams.delete(stream)
        other.destroy()
      })
      stream.on('error', () => {})
    }

    accept(theirs)
    return ours
  }

  /** Cuts all connections and closes all ports, or those of a node that has lost its power. */
  cut(node?: string): void {
    for (const [stream, at] of this.streams) if (node === undefined || at === node) stream.destroy()

    for (const key of [...this.waiting.keys()]) {
      if (node === undefined || key.startsWith(`${node}:`)) this.waiting.delete(key)
    }
  }
}
