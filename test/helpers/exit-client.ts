/**
 * A process that sends one request and should then exit. Arguments: URL, fingerprint, and whether to close the
 * connection.
 */
import {Secret} from '../../src/domain/text/secret.js'
import {openConnection} from '../../src/proxmox/connection.js'

const [url = '', fingerprint = '', how = ''] = process.argv.slice(2)
const connection = openConnection({
  endpoints: [url],
  trust: {kind: 'pin', fingerprint},
  credentials: {kind: 'token', id: 'a@pve!b', secret: new Secret('secret')},
  ...(how === 'timeout' && {timeoutMs: 50, connectTimeoutMs: 5000}),
})
void connection.request(how === 'timeout' ? 'post' : 'get', '/version').then((reply) => {
  console.log(
    reply.match(
      ({data}) => String(data),
      ({problem}) => problem.kind,
    ),
  )
  if (how === 'close') connection.close()
})
