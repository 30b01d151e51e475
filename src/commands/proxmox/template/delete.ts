import {FileDeleteCommand} from '../../../cli/file/delete-command.js'
import type {Failure} from '../../../domain/failure.js'
import {commandTopic, guestLabel, findGuestsByName} from '../../../domain/guest.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {ClusterService} from '../../../services/cluster/status.js'

export default class TemplateDelete extends FileDeleteCommand {
  static override summary = 'Delete container template files.'
  static override description =
    'Deleting a template file does not affect the containers created from it. To delete a VM or container that was converted to a template, use "vm delete" or "lxc delete".'
  static override hiddenAliases = ['proxmox:template:rm']
  static override examples = [
    '<%= config.bin %> <%= command.id %> debian-12-standard_12.7-1_amd64.tar.zst --node pve1',
    '<%= config.bin %> <%= command.id %> nas:vztmpl/web.tar.zst --yes',
  ]

  protected readonly content = 'vztmpl'

  protected override async explain(failed: Failure, name: string): Promise<Failure> {
    if (failed.kind !== 'not-found') return failed

    const cluster = await this.use(ClusterService)
    const [guest] = findGuestsByName((await cluster.listTemplates()).unwrapOr([]), name)
    if (guest === undefined) return failed

    const topic = commandTopic(guest.type)
    return {
      ...failed,
      isDefinite: false,
      message: `"${name}" is not a file, but a guest template: ${guestLabel(guest)}`,
      hint: prose`Delete it with: ${homelab`proxmox ${topic} delete ${guest.vmid}`}`,
    }
  }
}
