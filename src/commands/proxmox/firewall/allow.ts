import {Args, Flags} from '@oclif/core'
import {runChange} from '../../../cli/change.js'
import {UndoableCommand} from '../../../cli/entry/undoable-command.js'
import {confirmFlags, dryRunFlag, textFlag} from '../../../cli/flags.js'
import {joinProse, prose} from '../../../domain/text/advice.js'
import {OpenPortService, type OpenPort} from '../../../services/device/open-port.js'

export default class FirewallAllow extends UndoableCommand {
  static override summary = 'Open a firewall port on a VM or container.'
  static override description = [
    "Adds a rule that allows incoming connections to the port. A guest's rule takes effect only if the firewall is enabled on the cluster, the guest and its network devices. The command reports where it is still disabled.",
    'Use --enable to turn it on in those places. A guest with an enabled firewall accepts only the traffic that its rules allow. With the cluster firewall enabled, nodes accept logins only from their local network.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> web 443/tcp',
    '<%= config.bin %> <%= command.id %> web 22 --from 192.0.2.0/24 --enable',
  ]
  static override args = {
    guest: Args.string({description: 'Name or VMID of the guest.', required: true}),
    port: Args.string({
      description: 'Port, port range or service name, e.g. 443/tcp, 8000:8010/udp or HTTPS.',
      required: true,
    }),
  }
  static override flags = {
    from: textFlag('Allow connections only from this IP address, network, alias or IP set (+NAME).', 'ADDRESS'),
    enable: Flags.boolean({
      description: 'Also enable the firewall on the cluster, the guest and its network devices.',
    }),
    ...confirmFlags,
    ...dryRunFlag,
  }

  async run() {
    const {args, flags} = await this.parse(FirewallAllow)
    const {enable, from} = flags
    const ports = await this.use(OpenPortService)
    const plan = await this.unwrap(ports.plan({...args, enable, from}))
    const {missing, name, vmid} = plan.preview
    const guest = name ?? String(vmid)
    const rule = `${args.port} ${from === undefined ? '' : `from ${from} `}to ${guest}`
    const gaps = ({missing: left}: OpenPort) => left.map(({fix, message}) => prose`  ${message}: ${fix}`)
    const affectsNodes = enable && missing.some((gap) => gap.missing === 'cluster')
    const make = (guarded: typeof plan) =>
      runChange(this, guarded, flags, {
        planned: (preview) =>
          joinProse(
            [
              preview.changed ? `would allow ${rule}` : `${rule} is already allowed`,
              ...(missing.length === 0 ? [] : [enable ? 'and enable:' : 'not in effect, because', ...gaps(preview)]),
            ],
            '\n',
          ),
        done: (done) =>
          joinProse(
            [
              `${rule} allowed${done.effective ? '' : ', but not in effect yet:'}`,
              ...gaps(done),
              ...(done.effective ? [] : ['To enable all of these, add --enable']),
            ],
            '\n',
          ),
        ...(plan.destructive && {
          question:
            [
              `Enable the firewall? ${guest} will accept only traffic that its rules allow`,
              ...(affectsNodes ? ['nodes accept logins only from their own network'] : []),
            ].join(', and ') + '.',
        }),
      })
    if (!affectsNodes || flags.yes === true || flags['dry-run'] === true) return make(plan)

    const remains = 'The rule is kept, but has no effect while the cluster firewall is disabled'
    const targets = [{kind: 'firewall', id: 'cluster', keys: ['enable']}]
    return this.keepOrUndo({title: 'enable the cluster firewall', targets, isAtomic: true}, plan, make, remains)
  }
}
