import {guestLabel} from '../../domain/guest.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import {formatSize} from '../../domain/text/size.js'
import type {ImportedVm, ImportPreview} from '../../services/import/import.js'
import type {TransferPreview} from '../../services/import/transfer.js'
import {placementLines} from '../create/created-text.js'
import {renderTable} from '../output/table.js'
import {printable} from '../output/text-width.js'

/** The options that the summary line of a plan shows. */
const HARDWARE = ['ostype', 'bios', 'sockets', 'cores', 'memory', 'scsihw', 'import-working-storage']

/** The plan of an import, with every disk and NIC. */
export function importPlanText(plan: ImportPreview): string {
  const {notes = [], parameters, placement, steps} = plan
  const disks = plan.disks.map(({sizeBytes, slot, sourceVolume, storage}) => ({
    disk: slot,
    size: sizeBytes === undefined ? undefined : formatSize(sizeBytes),
    storage,
    source: sourceVolume?.slice(sourceVolume.lastIndexOf('/') + 1) ?? '(new)',
  }))
  const nics = plan.nics.map(({bridge, mac = '(new)', model, slot, vlan = 'none'}) => ({
    nic: slot,
    model,
    mac,
    bridge,
    vlan: String(vlan),
  }))
  const hardware = HARDWARE.flatMap((key) =>
    parameters[key] === undefined ? [] : [`${key}=${String(parameters[key])}`],
  )
  return [
    `${guestLabel(plan)}:`,
    ...placementLines(placement),
    ...steps.map((step) => printable(step)),
    `settings: ${hardware.join(', ')}`,
    '',
    table(disks),
    nics.length === 0 ? 'The VM has no NIC.\n' : table(nics),
    ...notes,
  ].join('\n')
}

function table(rows: readonly object[]): string {
  const columns = Object.keys(rows[0] ?? {}).map((key) => ({key}))
  return renderTable(rows, columns, {header: true})
}

export function importedText(vm: ImportedVm): Prose {
  const count = vm.disks.filter(({sourceVolume}) => sourceVolume !== undefined).length
  const done = `${guestLabel(vm)} on ${vm.node} imported with ${count} ${count === 1 ? 'disk' : 'disks'}`
  return vm.status === 'running'
    ? `${done} and started`
    : prose`${done}; to start it: ${homelab`proxmox vm start ${vm.vmid}`}`
}

export function transferPlanText({action, node, volume}: TransferPreview): string {
  return `would ${action} the OVA file to ${volume} on ${node}, and then show its disks and NICs: Proxmox VE can only read the file there`
}
