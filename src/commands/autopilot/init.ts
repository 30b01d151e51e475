import path from 'node:path'
import {Flags} from '@oclif/core'

import {currentContext} from '../../autopilot/cli/cluster-context.js'
import {chooseBackend, passwordLines} from '../../autopilot/cli/init/backend.js'
import {channelsOf, copiesOf, topicOf} from '../../autopilot/cli/init/choices.js'
import {InitCommand} from '../../autopilot/cli/init/command.js'
import {answerFlags, esxiFlags} from '../../autopilot/cli/init/flags.js'
import {draftText} from '../../autopilot/file/draft.js'
import {existingText, newAutopilotFile} from '../../autopilot/file/load.js'
import {AutopilotInventory} from '../../autopilot/hosts/proxmox.js'
import {textsFlag} from '../../cli/flags.js'
import {counted} from '../../domain/text/lines.js'

export default class AutopilotInit extends InitCommand {
  static override summary = 'Create or update the autopilot config file.'
  static override description = [
    'In a terminal, a setup wizard asks about backups, alerts, updates and additional backup destinations. The setup wizard shows the config file before saving it, then offers to start the autopilot.',
    'By default, the autopilot backs up every VM and container, including guests that you create later. The autopilot does not back up templates. To set up the autopilot without Proxmox VE, use --host or --root.',
    'Backups of files go to a restic repository, which stores only changes. If restic is missing, the setup wizard offers to install it. Without restic, the autopilot writes one full archive per backup.',
    'If the autopilot config file already exists, the command adds newly found services to the file and comments out deleted guests. Your own settings and comments in the config file are kept. To start over with a new autopilot config file, for example with a different cluster, use --replace.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    {
      description: 'Create the config file without prompts',
      command: '<%= config.bin %> <%= command.id %> --yes --storage nas --notify phone',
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
    replace: Flags.boolean({
      description: 'Write a new autopilot config file for the current cluster, and keep a copy of the old file.',
    }),
    yes: Flags.boolean({char: 'y', description: 'Accept the defaults without prompting.', env: 'HOMELAB_YES'}),
  }

  async run(): Promise<object> {
    const {flags} = await this.parse(AutopilotInit)
    const {environment} = this
    const file = newAutopilotFile(environment, this.file)
    const hosted = await this.onHosts(file, flags.host ?? [], flags)
    const before = flags.replace ? undefined : existingText(file)
    const [answer] = Object.keys(answerFlags).filter((name) => (flags[name as keyof typeof flags] ?? false) !== false)
    if (before !== undefined && answer !== undefined) {
      const hint = 'Edit it, or write a new one with --replace'
      this.fail('already-exists', `--${answer} is for a new file, but ${file} exists`, {hint})
    }

    if (before !== undefined) return this.refresh(file, before, hosted, !flags.yes)
    const context = await currentContext(environment, this.globals.context)
    // Files and hosts can be backed up without Proxmox VE.
    const hasCluster = context !== undefined || (flags.host === undefined && flags.root === undefined)
    const inventory = hasCluster ? await this.use(AutopilotInventory) : undefined
    const found = inventory && (await this.unwrap(inventory.draft(flags.storage)))
    const draft = found && flags.updates ? await inventory?.withPackages(found) : found
    const root = flags.root === undefined ? undefined : path.resolve(this.runtime.cwd, flags.root)
    const channels = channelsOf(flags, await this.mailPassword(flags), environment)
    const {except, updates} = flags
    const copies = copiesOf(flags, environment)
    const storesFiles = root !== undefined || hosted.length > 0 || copies.some((copy) => 'root' in copy)
    const backend = await chooseBackend(
      this,
      {...flags, root, storesFiles, isAsked: this.isAsked, uid: environment.uid},
      this.programs,
    )
    const text = draftText(draft, {
      context: context?.name,
      hosted,
      root,
      backend,
      except: except ?? [],
      updates,
      channels,
      copies,
    })
    const settings = await this.unwrap(this.load({file, text}))
    await this.warnOfSimulator(settings)
    await this.tryChannel(settings, topicOf(channels))
    if (!(await this.create(file, text))) return this.present({file, written: false}, {text: 'nothing was written'})
    const {services: all = [], storage} = draft ?? {}
    const guests = all.filter(({name, vmid}) => !except?.some((one) => one === name || one === String(vmid)))
    const storages = [...new Set([storage, ...guests.map((guest) => guest.storage ?? storage)])]
    const where = storage === undefined ? root : `storage ${storages.join(' and ')}`
    const local = guests.filter(({sameNode}) => sameNode === true).map(({name}) => name)
    if (local.length > 0) {
      const why = guests.some((guest) => guest.sameNode && guest.storage !== undefined && guest.storage !== storage)
        ? `, because it cannot use ${storage},`
        : ','
      await this.warning(
        `backups of ${local.join(', ')} stay on the node of the guest${why} and are lost with it; better use a NAS or Proxmox Backup Server`,
      )
    }

    const scripted = guests.filter(({hasHelperScript}) => hasHelperScript).map(({name}) => name)
    if (scripted.length > 0) {
      this.note(
        `the config file suggests strategy: helper-script to update ${scripted.join(', ')} (tag community-script). It is off, because it runs a script from the internet as root`,
      )
    }

    await this.warnOfRoom(storage, except ?? [])
    for (const line of await passwordLines(settings, copies)) this.note(line)
    await this.reportFileSpace(settings)

    const services = guests.length + hosted.length
    const summary = `${file} written: ${counted(services, 'service')}, ${where === undefined ? 'no storage for backups found' : `backups go to ${where}`}`
    await this.offerStart(summary)
    const next =
      services === 0
        ? `Now add your folders there, below services. To add Docker applications: homelab autopilot init --host localhost${this.fileWords}\n`
        : ''
    return this.present(
      {file, services, ...(storage !== undefined && {storage})},
      {text: `${summary}\n${next}To try it: homelab autopilot backup run --dry-run${this.fileWords}`, nameKey: 'file'},
    )
  }
}
