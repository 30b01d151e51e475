import {randomInt} from 'node:crypto'
import {once} from 'node:events'
import net from 'node:net'

/** Returns an unused port below the ephemeral range, so that the system cannot assign it to another test. */
export async function freePort(): Promise<number> {
  const port = randomInt(20_000, 32_000)
  const probe = net.createServer().listen(port, '127.0.0.1')
  try {
    await once(probe, 'listening')
  } catch {
    return freePort()
  }

  await once(probe.close(), 'close')
  return port
}
