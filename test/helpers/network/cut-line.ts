import {once} from 'node:events'
import net from 'node:net'

/** A TCP proxy on loopback that stands for an internet connection. It counts the traffic, and can be cut. */
export class CutLine {
  /** The bytes that have passed since `connect`. */
  bytes = {up: 0, down: 0}
  wasCut = false
  private isDue = (): boolean => false
  private staysDown = false
  private readonly sockets = new Set<net.Socket>()
  private readonly server = net.createServer({noDelay: true}, (client) => this.accept(client))

  constructor(private readonly serverPort: number) {}

  /** Returns the port for clients. */
  async listen(): Promise<number> {
    await once(this.server.listen(0, '127.0.0.1'), 'listening')
    return (this.server.address() as net.AddressInfo).port
  }

  /** Brings the line up, and resets the counters. It is cut once, at the first packet for which `cutWhen` is true. */
  connect({cutWhen = (): boolean => false, staysDown = false} = {}): void {
    this.bytes = {up: 0, down: 0}
    this.wasCut = false
    this.isDue = cutWhen
    this.staysDown = staysDown
  }

  stop(): void {
    this.cut()
    this.server.close()
  }

  private cut(): void {
    this.wasCut = true
    for (const socket of this.sockets) socket.destroy()
  }

  private accept(client: net.Socket): void {
    if (this.wasCut && this.staysDown) {
      client.resetAndDestroy()
      return
    }

    const server = net.connect({host: '127.0.0.1', port: this.serverPort, noDelay: true})
    this.forward(client, server, 'up')
    this.forward(server, client, 'down')
  }

  private forward(from: net.Socket, to: net.Socket, direction: 'down' | 'up'): void {
    this.sockets.add(from)
    from.on('close', () => this.sockets.delete(from))
    from.on('error', () => to.destroy())
    from.on('data', (data) => {
      this.bytes[direction] += data.length
      if (!this.wasCut && this.isDue()) this.cut()
    })
    from.pipe(to)
  }
}
