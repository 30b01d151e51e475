import {once} from 'node:events'
import http from 'node:http'
import net, {type AddressInfo} from 'node:net'
import {pipeline, type Duplex} from 'node:stream'

export interface ConnectProxy {
  /** `127.0.0.1:PORT`. */
  readonly address: string
  /** The `HOST:PORT` of each request. */
  readonly targets: string[]
  close(): void
}

/**
 * Starts a forward proxy whose tunnels all end at one local port.
 * @param login `USER:PASSWORD`, if the proxy requires one
 */
export async function connectProxy(port: number, login?: string): Promise<ConnectProxy> {
  const targets: string[] = []
  const clients: Duplex[] = []
  const expected = login && `Basic ${Buffer.from(login).toString('base64')}`
  const server = http.createServer().on('connect', ({headers, url = ''}, client) => {
    targets.push(url)
    clients.push(client.on('error', () => {}))
    if (headers['proxy-authorization'] !== expected) return void client.end('HTTP/1.1 407 Who are you\r\n\r\n')

    client.write('HTTP/1.1 200 OK\r\n\r\n')
    pipeline(client, net.connect(port, '127.0.0.1'), client, () => {})
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    targets,
    close() {
      server.close()
      for (const client of clients) client.destroy()
    },
  }
}
