/**
 * A process that sends one request and should then exit. Arguments: URL, fingerprint, and whether to close the
 * connection. It prints the reply, and then the timers and sockets that keep it alive.
 */

import {Secret} from '../../../src/domain/text/secret.js'
import {openConnection} from '../../../src/proxmox/connection.js'

const [url = '', fingerprint = '', how = ''] = process.argv.slice(2)
const connection = openConnection({
  endpoints: [url],
  trust: {kind: 'pin', fingerprint},
  credentials: {kind: 'token', id: 'a@pve!b', secret: new Secret('secret')},
  ...(how === 'timeout' && {timeoutMs: 50, connectTimeoutMs: 5000}),
})
void connection.request(how === 'timeout' ? 'post' : 'get', '/version').then(async (reply) => {
  console.log(
    reply.match(
      ({data}) => String(data),
      ({problem}) => problem.kind,
    ),
  )
  if (how === 'close') connection.close()

  // A destroyed socket is released in a later turn of the event loop.
  for (let turn = 0; turn < 3; turn++) await new Promise(setImmediate)

  for (const resource of process.getActiveResourcesInfo()) if (/Timeout|TCP|TLS/.test(resource)) console.log(resource)
})
