import {LocalPorts} from './local-ports.js'
import type {Tty} from './tty.js'

/** The open consoles of a cluster. They end with the process. */
export class Consoles {
  readonly ports = new LocalPorts()
  /** Terminals of guests by VMID, so that a client that reconnects finds the same one. */
  private readonly guests = new Map<number, {readonly startedAt: number; readonly tty: Tty}>()

  /** The terminal of a guest since its last start. `make` creates it when it is first needed. */
  terminalOf(vmid: number, startedAt: number, make: () => Tty): Tty {
    const known = this.guests.get(vmid)
    if (known?.startedAt === startedAt) return known.tty

    known?.tty.hangUp()
    const tty = make()
    this.guests.set(vmid, {startedAt, tty})
    return tty
  }

  /** Cuts all connections, or those of a node that has lost its power. */
  cut(node?: string): void {
    this.ports.cut(node)
    if (node !== undefined) return

    for (const {tty} of this.guests.values()) tty.hangUp()

    this.guests.clear()
  }
}
