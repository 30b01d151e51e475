import dgram from 'node:dgram'
import {magicPacket, parseWakeTarget} from '../../domain/node/wake-on-lan.js'
import type {World} from '../kernel/world.js'

/** Stands in for the network cards of nodes that are off: takes Wake-on-LAN packets on a port of loopback. */
export function listenForWakeOnLan(world: World, port: number): dgram.Socket {
  const socket = dgram.createSocket('udp4', (packet) => {
    for (const [node, {wakeonlan}] of world.store.of('nodeConfig').entries()) {
      const target = typeof wakeonlan === 'string' ? parseWakeTarget(wakeonlan) : undefined
      if (target !== undefined && packet.includes(magicPacket(target.mac))) world.wakeNode(node)
    }
  })
  // The port may be taken, usually by the socket of another node, which listens for all of them.
  socket.on('error', () => {})
  return socket.bind(port, '127.0.0.1').unref()
}
