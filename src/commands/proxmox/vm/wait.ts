import {GuestWaitCommand} from '../../../cli/guest/wait-command.js'

export default class VmWait extends GuestWaitCommand {
  static override summary = 'Wait for VMs to start, stop or become reachable.'
  static override description = `Pass one or more conditions with --for:
- running, stopped: the VM has this status
- lock-free: the VM is not locked by a backup, migration or snapshot
- agent: the guest agent responds
- cloud-init: cloud-init has finished
- ip4, ip6: the VM has an IPv4 or IPv6 address
- tcp:22: the port accepts connections from this machine
- http:/health, http:8080/health: a GET request to the VM returns a status below 400
- https:/health, https:8443/health: an HTTPS request returns a status below 400, without certificate verification
- https://app.lan/health: the URL returns a status below 400, with certificate verification

If the VM is stopped, the command keeps waiting but does not start it.

The exit code is 124 on timeout, and 10 if a condition can never be met. When waiting for a VM, exit code 10 means that the VM was deleted, its guest agent is disabled, or cloud-init failed.`
  static override examples = [
    '<%= config.bin %> <%= command.id %> web --for agent',
    '<%= config.bin %> <%= command.id %> web --for cloud-init --for tcp:22 --timeout 10m',
    '<%= config.bin %> <%= command.id %> web --for http:8080/health --net 1',
    '<%= config.bin %> <%= command.id %> -l tag=lab --for stopped',
    '<%= config.bin %> <%= command.id %> web --any --for ip4 --for ip6',
  ]
}
