import path from 'node:path'
import {Flags} from '@oclif/core'

import {currentContext} from '../../autopilot/cli/cluster-context.js'
import {channelsOf, copiesOf, topicOf} from '../../autopilot/cli/init/choices.js'
import {InitCommand} from '../../autopilot/cli/init/command.js'
import {answerFlags} from '../../autopilot/cli/init/flags.js'
import {draftText} from '../../autopilot/file/draft.js'
import {existingText, newAutopilotFile} from '../../autopilot/file/load.js'
import {AutopilotInventory} from '../../autopilot/hosts/proxmox.js'
import {textsFlag} from '../../cli/flags.js'
import {counted} from '../../domain/text/lines.js'

export default class AutopilotInit extends InitCommand {
  static override summary = 'Write the autopilot file, or bring it up to date with what runs in the cluster.'
  static override description = `On a terminal, asks what matters: what is backed up and where, who hears of problems, updates, and copies. Then it shows the file, writes it, and offers to start.
All VMs and containers are backed up, also new ones; templates are left out. With --host, it works without Proxmox VE as well.
In an existing file, it adds what is new, and comments out guests that were deleted. All other settings and comments stay. If the file is for another cluster than the current context, it offers to write a new one (--replace).`
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    {
      description: 'Without questions',
      command: '<%= config.bin %> <%= command.id %> --yes --storage nas --notify phone',
    },
    '<%= config.bin %> <%= command.id %> --host root@docker1 --host localhost',
    '<%= config.bin %> <%= command.id %> --file ./homelab-autopilot.yaml',
  ]
  static override flags = {
    ...answerFlags,
    host: textsFlag(
      'Also add the virtual machines of libvirt and the Compose projects of this host, over SSH; localhost is this computer.',
      'HOST',
    ),
    replace: Flags.boolean({
      description: 'Write a new file for the current context, and keep the former one next to it.',
    }),
    yes: Flags.boolean({char: 'y', description: 'Ask nothing, and use the defaults.', env: 'HOMELAB_YES'}),
  }

  async run(): Promise<object> {
    const {flags} = await this.parse(AutopilotInit)
    const {environment} = this
    const file = newAutopilotFile(environment, this.file)
    const hosted = await this.onHosts(file, flags.host ?? [])
    const before = flags.replace ? undefined : existingText(file)
    const [answer] = Object.keys(answerFlags).filter((name) => flags[name as keyof typeof flags] !== undefined)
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
    const text = draftText(draft, {
      ...{context: context?.name, hosted, root, except: except ?? [], updates},
      ...{channels, copies: copiesOf(flags, environment)},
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

    await this.warnOfRoom(storage, except ?? [])

    const services = guests.length + hosted.length
    const summary = `${file} written: ${counted(services, 'service')}, ${where === undefined ? 'no storage for backups found' : `backups go to ${where}`}`
    await this.offerStart(summary)
    const next = services === 0 ? 'Now add your folders there, below services. ' : ''
    return this.present(
      {file, services, ...(storage !== undefined && {storage})},
      {text: `${summary}\n${next}To try it: homelab autopilot backup run --dry-run${this.fileWords}`, nameKey: 'file'},
    )
  }
}
