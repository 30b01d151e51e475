import os from 'node:os'
import type {ThisMachine} from '../../domain/guest/this-machine.js'

/** The name and MAC addresses by which this machine may be known as a node or guest. */
export function thisMachine(): ThisMachine {
  return {
    ownName: os.hostname().split('.')[0] ?? '',
    ownMacs: Object.values(os.networkInterfaces()).flatMap((cards = []) => cards.map(({mac}) => mac.toUpperCase())),
  }
}
