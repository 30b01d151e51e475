import {basename, resolve} from 'node:path'
import {Args, Flags} from '@oclif/core'
import {BaseCommand} from '../../../cli/base-command.js'
import {runChange} from '../../../cli/change.js'
import {dryRunFlag, textFlag} from '../../../cli/flags.js'
import {createNodeShell} from '../../../cli/node/node-shell.js'
import {parseLocalPath} from '../../../cli/parser-input.js'
import {readTextFile} from '../../../cli/process/read-file.js'
import {offerContent} from '../../../cli/storage/offer-content.js'
import {EXIT_CODES} from '../../../domain/failure.js'
import {planSnippetUpload} from '../../../services/file/snippets.js'

export default class SnippetUpload extends BaseCommand {
  static override summary = 'Upload a hook script or another snippet over SSH.'
  static override description =
    'The API cannot upload snippets, so this needs SSH as root to the nodes. A file that starts with #! becomes executable. An unchanged file is not sent again. If a node that needs its own copy is offline, the other nodes get the file, and the exit code is 9.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> hook.sh',
    '<%= config.bin %> <%= command.id %> config.ign --storage local --node pve1 --jq .volume',
  ]
  static override args = {
    file: Args.string({parse: parseLocalPath, description: 'Local text file to upload.', required: true}),
  }
  static override flags = {
    name: textFlag('File name on the storage. Default: that of the local file.', 'NAME'),
    storage: textFlag('Storage to upload to. Default: one that accepts snippets, preferably shared.', 'STORAGE'),
    node: textFlag('Node to upload to. Default: all nodes that have the storage.', 'NODE'),
    force: Flags.boolean({description: 'Replace a snippet with the same name and other content.'}),
    'if-not-exists': Flags.boolean({
      description: 'Keep a snippet with the same name and other content.',
      exclusive: ['force'],
    }),
    ...dryRunFlag,
  }

  async run() {
    const {args, flags} = await this.parse(SnippetUpload)
    const {force, name = basename(args.file), node, storage} = flags
    const text = await this.unwrap(readTextFile(resolve(this.runtime.cwd, args.file)))
    await offerContent(this, 'snippets', flags, storage)
    const request = {force, name, node, storage, text, keepsExisting: flags['if-not-exists']}
    const plan = await this.unwrap(planSnippetUpload(await this.pve(), await createNodeShell(this), request))
    const {changed, nodes, skipped, volume} = plan.preview
    const problems = skipped.map(
      (skip) => `${skip.node} is skipped, because ${skip.reason}. Repeat the upload when it is back`,
    )
    const unchanged = request.keepsExisting ? 'already exists' : 'is up to date'
    const sentence = (verb: string) =>
      changed ? `${verb} ${volume} as root over SSH to ${nodes.join(', ')}` : `${volume} ${unchanged}`
    if (flags['dry-run'] && problems.length > 0) this.endWith(EXIT_CODES.partial)
    return runChange(this, plan, flags, {
      progress: `upload ${name}`,
      planned: () => [sentence('would upload'), ...problems].join('\n'),
      done: () => sentence('uploaded'),
      problems: () => problems,
    })
  }
}
