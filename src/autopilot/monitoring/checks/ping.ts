import {described} from '../../../domain/described.js'
import {errorOutput} from '../../../domain/failure.js'
import {lacksPrivilege} from '../../../domain/shell/system-messages.js'
import type {CheckKind, CheckWith} from '../../core/drivers/check.js'
import {cannotCheck, noAnswer} from '../../core/settings/check-outcome.js'
import {hostName} from '../../core/settings/fields.js'

const settings = {host: described(hostName, 'Host name or IP address to ping.')}
type PingCheck = CheckWith<typeof settings>

export const ping: CheckKind = {
  type: 'ping',
  description: 'The health check passes if a host responds to ping.',
  settings,
  usesPrograms: true,
  hostOf: ({host}: PingCheck) => host,
  targetOf: ({host}: PingCheck) => host,
  async find({host}: PingCheck, {programs}) {
    const pinged = await programs.run({command: 'ping', args: ['-n', '-q', '-c', '1', host]})
    if (pinged.isOk()) return undefined

    const {kind, message} = pinged.error
    if (kind === 'not-supported') return cannotCheck(message)
    // In a container without CAP_NET_RAW, behind a local firewall that blocks outgoing packets, or in a user's daemon,
    // where `NoNewPrivileges` disables the file capability of ping. So `setcap` would not help.
    if (lacksPrivilege(errorOutput(pinged.error))) {
      return cannotCheck(
        'ping is not permitted on this machine. Use another type of health check, or allow ping with the line "net.ipv4.ping_group_range = 0 65535" in /etc/sysctl.d/ping.conf, and run as root: sysctl --system',
      )
    }

    return noAnswer(`${host} does not answer`)
  },
}
