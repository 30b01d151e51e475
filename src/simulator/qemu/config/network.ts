import {randomMac} from '../../guest/mac-address.js'
import type {World} from '../../kernel/world.js'
import {parseProperties, printProperties} from './property-string.js'

const MODELS = [
  'e1000',
  'e1000-82540em',
  'e1000-82544gc',
  'e1000-82545em',
  'e1000e',
  'i82551',
  'i82557b',
  'i82559er',
  'ne2k_isa',
  'ne2k_pci',
  'pcnet',
  'rtl8139',
  'virtio',
  'vmxnet3',
] as const

/** A NIC: its model, its MAC address, and its other options. */
interface Net {
  readonly model: string
  readonly mac: string | undefined
  readonly properties: ReadonlyMap<string, string>
}

export function parseNet(text: string): Net {
  const {head, properties} = parseProperties(text, [])
  const rest = new Map(properties)
  let model = rest.get('model') ?? head ?? 'virtio'
  let mac = rest.get('macaddr')
  for (const name of MODELS) {
    const value = rest.get(name)
    if (value === undefined) continue

    model = name
    mac = value
    rest.delete(name)
  }

  rest.delete('model')
  rest.delete('macaddr')
  return {model, mac, properties: rest}
}

function printNet({model, mac, properties}: Net): string {
  return printProperties({head: mac === undefined ? model : `${model}=${mac}`, properties: new Map(properties)})
}

/** A NIC as it is stored. If it has no MAC address, a new one is generated. */
export function completeNet(world: World, text: string): string {
  const net = parseNet(text)
  return printNet({...net, mac: net.mac ?? randomMac(world)})
}

/** Replaces the MAC address of a NIC, for a clone. */
export function renewMac(world: World, text: string): string {
  return printNet({...parseNet(text), mac: randomMac(world)})
}
