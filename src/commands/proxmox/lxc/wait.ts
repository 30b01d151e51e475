import {GuestWaitCommand} from '../../../cli/guest/wait-command.js'

export default class LxcWait extends GuestWaitCommand {
  static override summary = 'Wait for containers to start, stop or become reachable.'
  static override description = `Pass one or more conditions with --for:
- running, stopped: the container has this status
- lock-free: the container is not locked by a backup, migration or snapshot
- ip4, ip6: the container has an IPv4 or IPv6 address
- tcp:53: the port accepts connections from this machine
- http:/health, http:8080/health: a GET request to the container returns a status below 400
- https:/health, https:8443/health: an HTTPS request returns a status below 400, without certificate verification
- https://app.lan/health: the URL returns a status below 400, with certificate verification

If the container is stopped, the command keeps waiting but does not start it.

The exit code is 124 on timeout, and 10 if the container is deleted during the wait.`
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns --for tcp:53',
    '<%= config.bin %> <%= command.id %> dns proxy --for ip4 --timeout 1m',
    '<%= config.bin %> <%= command.id %> -l tag=lab --for stopped',
  ]
}
