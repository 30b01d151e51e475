import {described} from '../../../domain/described.js'
import {namedScript} from '../../../domain/shell/script-name.js'
import type {CheckKind, CheckWith, InsideCheck} from '../../core/drivers/check.js'
import {hostName, port} from '../../core/settings/fields.js'
import {lookupOf, describeSocketError, socketProblem} from './socket.js'

const settings = {
  host: described(hostName, 'Host name or IP address to connect to.'),
  port: described(port, 'TCP port to connect to.'),
}
type TcpCheck = CheckWith<typeof settings>

export const tcp: CheckKind = {
  type: 'tcp',
  description: 'The health check passes if a TCP port accepts connections.',
  settings,
  hostOf: ({host}: TcpCheck) => host,
  targetOf: ({host, port}: TcpCheck) => `${host}:${port}`,

  async find({host, port}: TcpCheck, {signal}) {
    const lookup = await lookupOf(host, signal)
    const net = await import('node:net')
    return new Promise((resolve) => {
      const socket = net.connect({host, port, signal, ...lookup})
      socket.once('connect', () => {
        socket.destroy()
        resolve(undefined)
      })
      socket.on('error', (error) =>
        resolve(
          socketProblem(error, `${host.includes(':') ? `[${host}]` : host}:${port} ${describeSocketError(error)}`),
        ),
      )
    })
  },

  inside: ({port}: TcpCheck) => insidePort(port),
}

export function insidePort(port: number): InsideCheck {
  const hex = port.toString(16).toUpperCase().padStart(4, '0')
  // Search /proc/net for a listening socket (state 0A). Unlike `ss` or `netstat`, /proc/net exists on every Linux
  // system.
  const script = `grep -qsE '^ *[0-9]+: [0-9A-F]+:${hex} [0-9A-F]+:0000 0A' /proc/net/tcp /proc/net/tcp6 || echo no process is listening on this port`
  return {name: `port ${port}`, script: namedScript('check-port', script)}
}
