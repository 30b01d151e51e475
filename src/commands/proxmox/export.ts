import {Args} from '@oclif/core'

import {dryRunFlag, textFlag} from '../../cli/flags.js'
import {ExportCommand} from '../../cli/resource/export-command.js'
import {ExportService} from '../../services/resource/export.js'

export default class Export extends ExportCommand {
  static override summary = 'Write the cluster configuration as YAML files.'
  static override description = [
    'The export contains the settings of guests, storages, users, networks and more, but no disk contents and no secrets. The same configuration always gives the same bytes. Without --to, the command prints the documents.',
    'With --to, each resource gets its own file. A later export updates these files, and removes those of deleted resources. It leaves a file alone if you wrote it yourself or removed its first line. If a resource cannot be read, its file stays and the exit code is 9.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> --to cluster',
    '<%= config.bin %> <%= command.id %> vm web',
    '<%= config.bin %> <%= command.id %> storage --to cluster',
  ]
  static override usage = '<%= command.id %> [KIND [NAME...]] [flags]'
  static override strict = false
  static override args = {
    kind: Args.string({description: 'Kind of resource, e.g. vm, lxc, storage or user. Default: all kinds.'}),
    name: Args.string({description: 'Names of the resources. Default: all resources of the kind.'}),
  }
  static override flags = {
    to: textFlag('Folder to write the files to.', 'DIR'),
    ...dryRunFlag,
  }

  async run() {
    const {argv, flags} = await this.parse(Export)
    const [word, ...names] = argv as string[]
    const kind = word === undefined ? undefined : this.kindFor(word)
    const exported = await this.unwrap((await this.use(ExportService)).export(kind, names))
    await this.reportGaps(exported)
    if (flags.to === undefined) return this.print(exported)
    const isCovered = (other: string) => names.length === 0 && (kind?.kind ?? other) === other
    return this.save(exported, flags.to, isCovered, flags['dry-run'])
  }
}
