import {Flags, type Interfaces} from '@oclif/core'

import {localPath} from '../../autopilot/setup/add/folders.js'
import {currentContext} from '../../autopilot/cli/cluster-context.js'
import {chooseBackend} from '../../autopilot/setup/init/backend.js'
import {copiesOf, createTopic, mailChannels, rootPassword} from '../../autopilot/setup/init/choices.js'
import {InitCommand} from '../../autopilot/setup/init/command.js'
import {answerFlags, esxiFlags, handlesFilesHere, startFlags} from '../../autopilot/setup/init/flags.js'
import {draftGuests} from '../../autopilot/setup/init/guests.js'
import {setupSummary, writtenOf, type Written} from '../../autopilot/setup/init/summary.js'
import {checkLinux} from '../../autopilot/core/programs/system.js'
import {draftText} from '../../autopilot/config/draft.js'
import {existingText, newAutopilotFile} from '../../autopilot/config/load.js'
import type {FoundService} from '../../autopilot/platforms/host-kind.js'
import {AutopilotInventory} from '../../autopilot/platforms/proxmox/discovery.js'
import {textsFlag} from '../../cli/flags.js'

type InitFlags = Interfaces.InferredFlags<typeof AutopilotInit.flags>

export default class AutopilotInit extends InitCommand {
  static override summary = 'Create or update the autopilot config file.'
  static override description = [
    'In a terminal, a setup wizard asks about guests, folders, alerts, updates, copies and encryption. It checks each destination, and shows a summary before it saves. The wizard then makes a first backup, starts the autopilot as a service, and offers the recovery kit. Without a terminal, those steps need --start. The exit code is 9 if one of them fails.',
    'By default, the autopilot backs up every VM and container except templates, including guests that you create later. Without Proxmox VE, the wizard asks only about folders; in a script, use --root with --folder or --host.',
    'Guests in a Proxmox backup job get no second backup: the autopilot watches and tests the backups of the job. Guests that a job excludes are only monitored.',
    'Backups of files go to a restic repository, which stores only changes. If restic is missing, the setup wizard offers to install it. Without restic, the autopilot writes one full archive per backup.',
    'If the autopilot config file already exists, the command adds newly found services to the file and comments out deleted guests. Your own settings and comments in the config file are kept. To start over with a new autopilot config file, for example with a different cluster, use --replace. If the cluster has no storage for proxmox_backup_server or direct_storage in the config file, the command offers to add one. With --yes or without a terminal, it only prints the command that adds the storage.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    {
      description: 'Create the config file without prompts',
      command: '<%= config.bin %> <%= command.id %> --yes --storage nas --notify phone',
    },
    {
      description: 'Back up a folder without Proxmox VE, and start the autopilot',
      command: '<%= config.bin %> <%= command.id %> --yes --folder /srv/photos --root /mnt/backups --start',
    },
    '<%= config.bin %> <%= command.id %> --host root@docker1 --host localhost',
    '<%= config.bin %> <%= command.id %> --host esxi:esx1.lan --root /mnt/backups',
    '<%= config.bin %> <%= command.id %> --file ./homelab-autopilot.yaml',
  ]
  static override flags = {
    ...answerFlags,
    host: textsFlag(
      'Add the Compose projects, Docker containers and libvirt VMs found on this SSH host. Pass localhost as the host to scan this machine, or esxi:[USER@]ADDRESS for the VMs of an ESXi host. Can be repeated.',
      'HOST',
    ),
    ...esxiFlags,
    ...startFlags,
    'skip-test': Flags.boolean({description: 'Do not check the destinations, for example while a server is offline.'}),
    replace: Flags.boolean({
      description: 'Write a new autopilot config file for the current cluster, and keep a copy of the old file.',
    }),
    yes: Flags.boolean({char: 'y', description: 'Accept the defaults without prompting.', env: 'HOMELAB_YES'}),
  }

  async run(): Promise<object> {
    const {flags} = await this.parse(AutopilotInit)
    const file = newAutopilotFile(this.environment, this.file)
    const before = flags.replace ? undefined : existingText(file)
    const answer = Object.keys(answerFlags).find((name) => (flags[name as keyof typeof flags] ?? false) !== false)
    if (before !== undefined && answer !== undefined) {
      const hint = 'To extend it: homelab autopilot add --help. To start over, add --replace'
      this.fail('already-exists', `--${answer} is for a new file, but ${file} exists`, {hint})
    }

    if (flags.start || flags['first-backup']) this.unwrap(checkLinux(this.runtime.platform))
    if (handlesFilesHere(flags, () => this.deploymentRecord() !== undefined)) this.unwrap(await this.checkThisMachine())
    const hosted = await this.onHosts(file, flags.host ?? [], flags)
    if (before === undefined) {
      const written = await this.writeNew(file, hosted, flags)
      if (written === undefined) return this.present({file, written: false}, {text: 'nothing was written'})
      return this.finish(written, flags, true)
    }

    const refreshed = await this.refresh(file, before, hosted, !flags.yes)
    return refreshed === undefined ? {} : this.finish(refreshed, flags, false)
  }

  /** Returns undefined if the user declines the new config file. */
  private async writeNew(
    file: string,
    onHosts: readonly FoundService[],
    flags: InitFlags,
  ): Promise<Written | undefined> {
    const {environment} = this
    const {except = [], folder: folders = [], updates} = flags
    const root = flags.root === undefined ? undefined : localPath(flags.root, environment)
    if (folders.length > 0 && root === undefined)
      this.fail('usage', '--folder needs a folder to store the backups in', {hint: 'Add e.g. --root /mnt/backups'})
    const hosted = [...onHosts, ...(await this.inFolders(file, folders))]
    const context = await currentContext(environment, this.globals.context)
    // Files and hosts can be backed up without Proxmox VE.
    const hasCluster = context !== undefined || (!this.isAsked && flags.host === undefined && root === undefined)
    const draft = hasCluster ? await draftGuests(this, await this.use(AutopilotInventory), flags) : undefined
    const storesFiles = root !== undefined || hosted.length > 0 || /^[./~]/.test(flags['copy-to'] ?? '')
    const secretsOf = (isSaved: boolean) => {
      const passwords = {replaced: existingText(file), isSaved, environment}
      return {password: rootPassword(root, flags, passwords), copies: this.unwrap(copiesOf(flags, passwords))}
    }

    const unsaved = secretsOf(false)
    if (flags.encrypt && flags.backend === 'files') this.fail('usage', '--encrypt needs --backend restic')
    const wanted = flags.backend ?? (unsaved.password && 'restic')
    const choice = {...flags, backend: wanted, root, storesFiles, isAsked: this.isAsked, uid: environment.uid}
    // On another system, the config file is for the autopilot's container, which has restic.
    const isForContainer = checkLinux(this.runtime.platform).isErr()
    const backend = isForContainer ? (wanted ?? 'restic') : await chooseBackend(this, choice, this.programs)
    const choices = {context: context?.name, hosted, root, backend, except, updates}
    const planned = await this.unwrap(this.draftSettings(file, draft, {...choices, ...unsaved}))
    const warnings = flags['skip-test'] ? [] : await this.requireDestinations(planned)

    const mail = mailChannels(flags, await this.mailPassword(flags), environment)
    const topic = this.unwrap(createTopic(flags, environment))
    const channels = topic === undefined ? mail : [{type: 'ntfy', url_file: topic.file}, ...mail]
    const complete = await this.unwrap(this.draftSettings(file, draft, {...choices, ...unsaved, channels}))
    await this.warnOfSimulator(complete)
    await this.testChannels(complete, topic)

    await this.reportRisks(complete, draft, except)
    for (const warning of warnings) await this.warning(warning)
    if (this.isAsked) {
      this.note(`\n${setupSummary(complete, draft, updates)}\n`)
      if (!(await this.unwrap(this.prompt.confirm('Save this setup?', '--yes', true)))) return undefined
    }

    const text = draftText(draft, {...choices, ...secretsOf(true), channels})
    const settings = await this.unwrap(this.load({file, text}))
    await this.create(file, text)
    if (!flags['skip-test']) await this.prepareCopies(settings)

    return writtenOf(file, draft, hosted.length, root)
  }
}
