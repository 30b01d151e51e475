import {Flags} from '@oclif/core'
import {countFlag} from '../../../../cli/flags.js'
import {StorageAddCommand} from '../../../../cli/storage/add-command.js'
import {addFlags, passwordFlags} from '../../../../cli/storage/flags.js'
import type {StorageValues} from '../../../../domain/storage/new-storage.js'

// An ESXi storage has only one content type, and no bandwidth limits.
const {bwlimit: _bwlimit, content: _content, ...commonFlags} = addFlags('esxi')

export default class StorageAddEsxi extends StorageAddCommand {
  static override summary = 'Add an ESXi host as a source for "vm import".'
  static override description = `An ESXi storage lists the VMs of an ESXi host and gives the nodes read access to their disks. It requires Proxmox VE 8.2 or later.

The command prompts for the ESXi password. In scripts, pass the password with --password-stdin or --password-file. Proxmox VE keeps the password until you remove the storage.

The nodes verify the certificate of the ESXi host against their system trust store, and cannot pin a fingerprint. ESXi has a self-signed certificate by default. Either install its CA certificate on the nodes, or pass --skip-cert-verification on a network that you trust.`
  static override examples = [
    '<%= config.bin %> <%= command.id %> old-host --server esxi.lan --username root',
    'pass show esxi | <%= config.bin %> <%= command.id %> old-host --server 192.0.2.30 --username root --password-stdin --skip-cert-verification',
  ]

  static override flags = {
    server: Flags.string({description: 'Hostname or IP address of the ESXi host.', helpValue: 'HOST', required: true}),
    username: Flags.string({description: 'User name on the ESXi host.', helpValue: 'USER', required: true}),
    port: countFlag({description: 'HTTPS port of the ESXi host. Default: 443.', max: 65_535}),
    'skip-cert-verification': Flags.boolean({
      description:
        'Accept any certificate from the ESXi host. Anyone who can intercept the connection can then read the password.',
    }),
    ...commonFlags,
    ...passwordFlags,
  }

  protected readonly type = 'esxi'

  protected override passwordQuestion({server, username}: StorageValues): string {
    return `Password of ${String(username)} on ${String(server)}`
  }
}
