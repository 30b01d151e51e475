import {VmImportCommand} from '../../../cli/import/command.js'

export default class VmImport extends VmImportCommand {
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
}
