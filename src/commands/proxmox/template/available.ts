import {Args} from '@oclif/core'
import {ok} from 'neverthrow'
import {textFlag} from '../../../cli/flags.js'
import {ListCommand, type FlagValues} from '../../../cli/list-command.js'
import {readOciReference} from '../../../domain/file/oci-reference.js'
import {TemplateCatalogService, type AvailableTemplate} from '../../../services/file/appliances.js'

const availableFlags = {
  node: textFlag('Node to query. Default: any online node.', 'NAME'),
  section: textFlag('Filter templates by section: system, turnkeylinux or mail.', 'SECTION'),
}

type AvailableFlags = FlagValues<typeof availableFlags>

export default class TemplateAvailable extends ListCommand<AvailableTemplate, AvailableFlags, {word?: string}> {
  static override summary = 'List the container templates available for download.'
  static override description = `The list of downloadable templates comes from the node's template index, which you can refresh by running "pveam update" on the node. To download a listed template, pass its name to "template download".

On Proxmox VE 9.1 or later, you can also list the tags of an image in an OCI registry.`
  static override args = {
    word: Args.string({
      description: 'Text to search for in template names, or oci:REGISTRY/IMAGE to list the tags of an OCI image.',
    }),
  }
  static override flags = availableFlags
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> debian --section system',
    '<%= config.bin %> <%= command.id %> oci:docker.io/library/nginx',
  ]

  protected readonly noun = 'container templates'
  protected readonly columns = [
    {key: 'name', whole: true},
    {key: 'section'},
    {key: 'headline'},
    {key: 'source', default: false},
    {key: 'package', default: false},
    {key: 'version', default: false},
  ]

  protected async fetch({node, section}: AvailableFlags, {word}: {word?: string}) {
    const service = await this.use(TemplateCatalogService)
    const image = word === undefined ? undefined : readOciReference(word)
    if (image !== undefined) return service.tags(image, node)

    const offered = await this.unwrap(service.catalog(node))
    return ok(
      offered.filter(
        (appliance) =>
          (section === undefined || appliance.section === section) &&
          (word === undefined || appliance.name.toLowerCase().includes(word.toLowerCase())),
      ),
    )
  }
}
