import {Flags} from '@oclif/core'
import {hostFlags, HostsCommand} from '../../cli/guest/hosts-command.js'
import type {OutputFormat} from '../../cli/output/format.js'
import {jsonText} from '../../cli/output/render.js'
import {dynamicInventory, hostVariables, staticInventory} from '../../domain/guest/host-files.js'
import {homelab, prose} from '../../domain/text/advice.js'

export default class Inventory extends HostsCommand {
  static override summary = 'Print an Ansible inventory of the VMs and containers.'
  static override description = [
    'The inventory is YAML, with one address per guest and groups by tag, pool, node, type and status. With --list or --host, the command works as a dynamic inventory script.',
    'Templates are left out. A guest without a usable address is left out with a warning. If a node or guest cannot be read, the exit code is 9. With --list and --host it is 0, because Ansible would discard the other hosts.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> > hosts.yaml',
    '<%= config.bin %> <%= command.id %> --list -l status=running',
  ]
  static override flags = {
    ...hostFlags(''),
    list: Flags.boolean({description: 'Print all groups and hosts as a dynamic inventory.', exclusive: ['host']}),
    host: Flags.string({description: 'Print the variables of one host as a dynamic inventory.', helpValue: 'NAME'}),
  }

  /** The normal output is YAML already, and `-o yaml` must also print an inventory. */
  override get format(): OutputFormat {
    return super.format === 'yaml' ? 'table' : super.format
  }

  async run() {
    const {flags} = await this.parse(Inventory)
    const list = await this.findHosts(flags, flags.host)
    if (flags.list) return this.answerAnsible(dynamicInventory(list.hosts))
    if (flags.host !== undefined) {
      const [host] = list.hosts
      if (host !== undefined) return this.answerAnsible(hostVariables(host))

      this.fail('not-found', `host "${flags.host}" is not in the inventory`, {
        hint: prose`See: ${homelab`proxmox inventory`}`,
      })
    }

    const {stringify} = await import('yaml')
    // Ansible reads YAML 1.1, in which a guest named "no" needs quotes.
    const text = stringify(staticInventory(list.hosts), {version: '1.1', aliasDuplicateObjects: false})
    return this.present(list, {text, rows: list.hosts, verbatim: true})
  }

  private answerAnsible<Answer extends object>(answer: Answer): Answer {
    this.endWith(0)
    return this.present(answer, {text: jsonText(answer), verbatim: true})
  }
}
