import {Args} from '@oclif/core'
import {BaseCommand} from '../../../cli/base-command.js'
import {applyOptions, runChange, confirm} from '../../../cli/change.js'
import {createdText, existingPreviewText} from '../../../cli/create/created-text.js'
import {guestRequest} from '../../../cli/create/description.js'
import {IMPORT_TIMEOUT_MS, importFlags, type ImportFlags} from '../../../cli/import/flags.js'
import {remoteOva} from '../../../cli/import/ova.js'
import {importedText, importPlanText, transferPlanText} from '../../../cli/import/text.js'
import {parseLocalPath} from '../../../cli/parser-input.js'
import {ceilingOf} from '../../../cli/placement-flags.js'
import {listingWarning} from '../../../domain/cluster/stalled.js'
import {withRepeatHint} from '../../../domain/create/unfinished.js'
import {defined} from '../../../domain/defined.js'
import {splitVmid} from '../../../domain/guest/vmid.js'
import {
  parseNetChoices,
  parseStorageChoices,
  unconnectedNics,
  type DeviceChoices,
} from '../../../domain/import/devices.js'
import type {SourceVm} from '../../../domain/import/metadata.js'
import type {ImportSource} from '../../../domain/import/source.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {ExistingGuests} from '../../../services/create/existing.js'
import {VmImportService, type VmImportRequest} from '../../../services/import/import.js'
import {ImportSourceService} from '../../../services/import/sources.js'
import {OvaTransferService, type RemoteOva, type TransferPlan} from '../../../services/import/transfer.js'

const QUESTION = 'Import this VM?'
/** The prompts are loaded only on a terminal. */
const questions = () => import('../../../cli/import/questions.js')

/** Uploads or downloads the source if necessary, prompts for missing settings, and imports the VM. */
export default class VmImport extends BaseCommand {
  static override summary = 'Import a VM from an ESXi host or an OVA file.'
  static override description = `The command uses the importer of Proxmox VE, and never changes the original. Importing from ESXi requires Proxmox VE 8.2 or later and a storage from "storage add esxi". Importing an OVA file requires 8.3, and uploading or downloading it requires 8.4.

The plan lists every disk and NIC, and explains what the importer changes or drops. The importer does not know the networks of the original, so each NIC needs a bridge. On a terminal, the command asks for it. In scripts, pass --net or --bridge.

A VM from ESXi keeps its MAC addresses, and must be powered off. After the copy, the command checks that every disk exists. The new VM stays stopped unless you pass --start.

A local OVA file or a URL is stored on a node first, and stays there. Until then, --dry-run cannot show its disks and NICs.`

  static override examples = [
    {description: 'Choose a VM and its bridges interactively', command: '<%= config.bin %> <%= command.id %>'},
    '<%= config.bin %> <%= command.id %> wiki --storage local-lvm --bridge vmbr0 --dry-run',
    '<%= config.bin %> <%= command.id %> old-host:router --storage local-lvm --net net0=vmbr0 --net net1=vmbr0,vlan=20 --yes',
    '<%= config.bin %> <%= command.id %> ./appliance.ova --name appliance --node pve1 --storage local-lvm --bridge vmbr0',
  ]

  static override args = {
    source: Args.string({
      parse: parseLocalPath,
      description: 'Name of a VM on an ESXi storage, or the name, volume ID, local path or URL of an OVA file.',
    }),
  }

  static override flags = importFlags

  override async run() {
    const parsed = await this.parse(VmImport)
    const wanted = parsed.args.source
    const flags = {...parsed.flags, timeout: parsed.flags.timeout ?? IMPORT_TIMEOUT_MS}
    const choices: DeviceChoices = {
      bridge: flags.bridge,
      nets: this.unwrap(parseNetChoices(flags.net ?? [])),
      storages: this.unwrap(parseStorageChoices(flags.disk ?? [])),
      isUnique: flags.unique,
    }
    if (flags['if-not-exists'] && flags.name !== undefined) {
      const {'allow-duplicate': allowDuplicate, name, start} = flags
      const {vmid} = splitVmid(flags.vmid)
      const expected = {allowDuplicate, name, vmid, start, waitFor: []}
      const guests = await this.use(ExistingGuests)
      const existing = await this.unwrap(guests.plan('qemu', expected, applyOptions(this, flags)))
      if (existing !== undefined) {
        return runChange(this, existing, flags, {planned: existingPreviewText, done: createdText})
      }
    }

    const context = {runtime: this.runtime, signal: this.signal, onClose: this.onClose.bind(this)}
    const ova = await this.unwrap(remoteOva(wanted ?? '', flags, context))
    if (ova === undefined) return this.importVm(await this.findSource(wanted, flags.node), choices, flags)

    const transfer = await this.planTransfer(ova, flags)
    if (transfer.changes && flags['dry-run']) {
      return runChange(this, transfer, flags, {planned: transferPlanText, done: () => ''})
    }

    return this.importVm(await this.transfer(transfer, flags), choices, flags)
  }

  private async findSource(wanted: string | undefined, node: string | undefined): Promise<ImportSource> {
    const service = await this.use(ImportSourceService)
    if (wanted === undefined && this.prompt.possible) {
      const {sources, unread} = await this.unwrap(service.list(node))
      for (const cause of unread) await this.warning(listingWarning(cause))
      if (sources.length > 0) return this.unwrap((await questions()).askSource(sources, this.signal))
    }

    return this.unwrap(service.find(wanted, node))
  }

  private async planTransfer(ova: RemoteOva, flags: ImportFlags): Promise<TransferPlan> {
    const transfers = await this.use(OvaTransferService)
    if (ova.kind === 'file') this.progress.start(`calculate the checksum of ${ova.name}`)

    const target = {node: flags.node, storage: flags.storage, imageStorage: flags['image-storage']}
    const plan = await this.unwrap(transfers.plan(ova, target))
    this.progress.stop()
    if (plan.changes && flags['print-native']) {
      this.fail('usage', '--print-native needs an OVA file that is already on a storage', {
        hint: prose`Run "${homelab`proxmox image upload`}" or "${homelab`proxmox image download`}" first, and import that volume`,
      })
    }

    return plan
  }

  private async transfer(plan: TransferPlan, flags: ImportFlags): Promise<ImportSource> {
    const {action, node, volume} = plan.preview
    for (const warning of plan.warnings) await this.warning(warning)
    if (plan.changes) {
      // A script without --yes fails now, and not after a long transfer.
      if (!this.prompt.possible) await confirm(this, QUESTION, flags)

      this.progress.start(`${action} ${volume}`)
      await this.unwrap(plan.apply(applyOptions(this, flags)).mapErr(withRepeatHint))
      this.progress.stop()
      const removal = homelab`proxmox image delete ${volume} --node ${node}`
      this.note(prose`stored the OVA file on ${node}; to delete it after the import: ${removal}`)
    }

    // Other nodes can have their own file with this volume id.
    return this.findSource(volume, node)
  }

  private async importVm(source: ImportSource, given: DeviceChoices, flags: ImportFlags) {
    const vm = await this.unwrap((await this.use(ImportSourceService)).read(source))
    const choices = await this.withBridges(source, vm, given)
    const imports = await this.use(VmImportService)
    const plan = await this.unwrap(imports.planImport({...(await this.request(flags)), source, vm, choices}))
    return runChange(
      this,
      plan,
      {...flags, yes: false},
      {
        planned: importPlanText,
        // The plan is shown even with --yes, because it is the only record of what was left out.
        question: async () => {
          this.note(importPlanText(plan.preview))
          await confirm(this, QUESTION, flags)
        },
        progress: `import ${plan.preview.name}`,
        done: importedText,
      },
    )
  }

  private async withBridges(source: ImportSource, vm: SourceVm, choices: DeviceChoices): Promise<DeviceChoices> {
    const open = unconnectedNics(vm, choices).filter(({slot}) => !choices.nets.has(slot))
    if (open.length === 0 || !this.prompt.possible) return choices

    const bridges = await (await this.use(ImportSourceService)).bridges(source)
    const answers = await this.unwrap((await questions()).askNets(open, bridges, this.signal))
    return {...choices, nets: new Map([...choices.nets, ...this.unwrap(parseNetChoices(answers))])}
  }

  private async request(flags: ImportFlags): Promise<Omit<VmImportRequest, 'choices' | 'source' | 'vm'>> {
    const {name, node, overcommit, pool, start, storage, vmid} = flags
    const options = {name: '', node, overcommit, pool, start, storage, vmid, memoryCeiling: ceilingOf(flags)}
    const request = this.unwrap(guestRequest('qemu', options, {context: await this.settings(), waitFor: []}))
    return {
      ...request,
      name,
      allowDuplicate: flags['allow-duplicate'],
      ...defined({workingStorage: flags['working-storage']}),
    }
  }
}
