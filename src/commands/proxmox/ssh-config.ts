import {hostFlags, HostsCommand} from '../../cli/guest/hosts-command.js'
import {sshConfig} from '../../domain/guest/host-files.js'

export default class SshConfig extends HostsCommand {
  static override summary = 'Print an OpenSSH configuration for the VMs and containers.'
  static override description = [
    'Each guest gets a Host block, so that "ssh web.pve" connects to the guest web. The suffix prevents a guest named github.com from receiving your connections to the real host.',
    'Templates are left out. A guest without a usable address is left out with a warning. If a node or guest cannot be read, the exit code is 9.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> > ~/.ssh/homelab.conf',
    '<%= config.bin %> <%= command.id %> -l tag=production --user admin --suffix .lab',
  ]
  static override flags = hostFlags('.pve')

  async run(): Promise<object> {
    const {flags} = await this.parse(SshConfig)
    const list = await this.findHosts(flags)
    return this.present(list, {text: sshConfig(list.hosts), rows: list.hosts, verbatim: true})
  }
}
