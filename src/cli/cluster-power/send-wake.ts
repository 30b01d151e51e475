import dgram from 'node:dgram'
import {once} from 'node:events'
import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {magicPacket, type WakeTarget} from '../../domain/node/wake-on-lan.js'

/** Sends a Wake-on-LAN packet from this machine. Fails with `unreachable`, e.g. while its network is down. */
export async function sendWake({address, mac, port}: WakeTarget): Promise<Result<void, Failure>> {
  const socket = dgram.createSocket('udp4')
  try {
    await once(socket.bind(), 'listening')
    socket.setBroadcast(true)
    await new Promise<void>((resolve, reject) => {
      socket.send(magicPacket(mac), port, address, (error) => (error ? reject(error) : resolve()))
    })
    return ok()
  } catch (error) {
    const {code = 'unknown error'} = error as NodeJS.ErrnoException
    return fail('unreachable', `cannot send a Wake-on-LAN packet to ${address} (${code})`)
  } finally {
    socket.close()
  }
}
