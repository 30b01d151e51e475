import {Flags, type Interfaces} from '@oclif/core'

import {localPath} from '../../autopilot/setup/add/folders.js'
import {currentContext} from '../../autopilot/cli/cluster-context.js'
import {chooseBackend, passwordLines} from '../../autopilot/setup/init/backend.js'
import {copiesOf, createTopic, mailChannels} from '../../autopilot/setup/init/choices.js'
import {InitCommand, type Written} from '../../autopilot/setup/init/command.js'
import {answerFlags, esxiFlags, startFlags} from '../../autopilot/setup/init/flags.js'
import {draftGuests, reportGuests} from '../../autopilot/setup/init/guests.js'
import {jobLines, missedGuestLines} from '../../autopilot/setup/init/jobs.js'
import {draftText} from '../../autopilot/config/draft.js'
import {existingText, newAutopilotFile} from '../../autopilot/config/load.js'
import type {FoundService} from '../../autopilot/platforms/host-kind.js'
import {AutopilotInventory} from '../../autopilot/platforms/proxmox/discovery.js'
import {textsFlag} from '../../cli/flags.js'
import {counted} from '../../domain/text/lines.js'

type InitFlags = Interfaces.InferredFlags<typeof AutopilotInit.flags>

export default class AutopilotInit extends InitCommand {
  static override summary = 'Create or update the autopilot config file.'
  static override description = [
    'In a terminal, a setup wizard asks about guests, folders, alerts, updates and copies, and shows the config file before saving it. The wizard then makes a first backup, starts the autopilot as a service, and prints the dashboard link. Without a terminal, those steps need --start. The exit code is 9 if one of them fails.',
    'By default, the autopilot backs up every VM and container except templates, including guests that you create later. Without Proxmox VE, the wizard asks only about folders; in a script, use --root with --folder or --host.',
    'Guests in a Proxmox backup job get no second backup: the autopilot watches and tests the backups of the job. Guests that a job excludes are only monitored.',
    'Backups of files go to a restic repository, which stores only changes. If restic is missing, the setup wizard offers to install it. Without restic, the autopilot writes one full archive per backup.',
    'If the autopilot config file already exists, the command adds newly found services to the file and comments out deleted guests. Your own settings and comments in the config file are kept. To start over with a new autopilot config file, for example with a different cluster, use --replace.',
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

    const hosted = await this.onHosts(file, flags.host ?? [], flags)
    if (before === undefined) {
      const written = await this.writeNew(file, hosted, flags)
      if (written === undefined) return this.present({file, written: false}, {text: 'nothing was written'})
      return this.finish(written, flags)
    }

    const refreshed = await this.refresh(file, before, hosted, !flags.yes)
    return refreshed === undefined ? {} : this.finish(refreshed, flags)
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
    const mail = mailChannels(flags, await this.mailPassword(flags), environment)
    const topic = this.unwrap(createTopic(flags, environment))
    const channels = topic === undefined ? mail : [{type: 'ntfy', url_file: topic.file}, ...mail]
    const copies = this.unwrap(copiesOf(flags, existingText(file), environment))
    const storesFiles = root !== undefined || hosted.length > 0 || copies.some((copy) => 'root' in copy)
    const choice = {...flags, root, storesFiles, isAsked: this.isAsked, uid: environment.uid}
    const backend = await chooseBackend(this, choice, this.programs)
    const text = draftText(draft, {context: context?.name, hosted, root, backend, except, updates, channels, copies})
    const settings = await this.unwrap(this.load({file, text}))
    await this.warnOfSimulator(settings)
    await this.testChannels(settings, topic)
    if (!(await this.create(file, text))) return undefined

    const storage = draft?.storage
    const guests = draft?.services ?? []
    await reportGuests(this, guests, storage)
    if (storage !== undefined) await this.warnIfNoSpace(storage, except)
    await this.prepareCopies(settings)
    for (const line of await passwordLines(settings, copies)) this.note(line)
    await this.reportFileSpace(settings)

    const used = [storage, ...guests.map((guest) => guest.job?.storage ?? guest.storage)]
    const storages = [...new Set(used.filter((name) => name !== undefined))]
    const where = storages.length === 0 ? root : `storage ${storages.join(' and ')}`
    const destination = where === undefined ? 'no storage for backups found' : `backups go to ${where}`
    const services = guests.length + hosted.length
    const jobs = [...new Set(guests.flatMap(({job}) => job?.id ?? []))]
    const lines = [
      `${file} written: ${counted(services, 'service')}, ${destination}`,
      ...(draft === undefined ? [] : [...jobLines(draft), ...missedGuestLines(draft)]),
    ]
    return {
      result: {file, services, ...(storage !== undefined && {storage}), ...(jobs.length > 0 && {jobs})},
      summary: lines.join('\n'),
    }
  }
}
