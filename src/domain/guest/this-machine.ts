import type {Guest} from '../guest.js'
import {parseNics} from './address.js'

/** What identifies the machine that homelab runs on. */
export interface ThisMachine {
  /** The short host name. */
  readonly ownName: string
  /** In capitals. */
  readonly ownMacs: readonly string[]
}

/** True if homelab runs in this guest. */
export function isThisMachine(guest: Guest, config: Parameters<typeof parseNics>[1], own: ThisMachine): boolean {
  return guest.name === own.ownName || parseNics(guest.type, config).some(({mac = ''}) => own.ownMacs.includes(mac))
}
