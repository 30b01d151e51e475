import {Flags} from '@oclif/core'
import {countFlag, textFlag} from '../../../../cli/flags.js'
import {StorageAddCommand} from '../../../../cli/storage/add-command.js'
import {backupServerPin} from '../../../../cli/storage/backup-server-pin.js'
import {addFlags, backupFlags, passwordFlags, type StorageFlagValues} from '../../../../cli/storage/flags.js'
import type {StorageValues} from '../../../../domain/storage/new-storage.js'

export default class StorageAddPbs extends StorageAddCommand {
  static override summary = 'Add a Proxmox Backup Server datastore as storage.'
  static override description = `The command prompts for the password or API token secret. In scripts, pass the password with --password-stdin or --password-file.

The nodes verify the backup server by its certificate fingerprint. If you omit --fingerprint and this machine does not trust the certificate, the command shows it and asks you to confirm.`
  static override examples = [
    `pass show pbs | <%= config.bin %> <%= command.id %> vault --server pbs.lan --datastore main --username 'backup@pbs!pve' --password-stdin --fingerprint "$FINGERPRINT"`,
    '<%= config.bin %> <%= command.id %> vault --server pbs.lan --datastore main --namespace homelab --username backup@pbs',
  ]

  static override flags = {
    server: Flags.string({description: 'Hostname or IP address of the server.', helpValue: 'HOST', required: true}),
    datastore: Flags.string({
      description: 'Name of the datastore on the Proxmox Backup Server.',
      helpValue: 'NAME',
      required: true,
    }),
    namespace: textFlag('Namespace in the Proxmox Backup Server datastore.', 'NAME'),
    port: countFlag({description: 'Port of the backup server. Default: 8007.', max: 65535}),
    username: textFlag('User or API token for the backup server. Default: root@pam.', 'USER@REALM[!TOKEN]'),
    fingerprint: Flags.string({
      description: "SHA-256 fingerprint of the backup server's certificate.",
      helpValue: 'AA:BB:…',
      exclusive: ['trusted-certificate'],
    }),
    'trusted-certificate': Flags.boolean({
      description:
        'Do not pin the certificate fingerprint of the backup server. Use this if the nodes already trust its certificate.',
    }),
    'encryption-key-file': textFlag(
      'Encrypt backups with the key in this file. Keep a copy, because you cannot restore the backups without it.',
      'FILE',
    ),
    'master-pubkey-file': Flags.string({
      description:
        'File with a public master key (PEM). Each backup then includes a copy of its encryption key, which the private master key can recover.',
      helpValue: 'FILE',
      dependsOn: ['encryption-key-file'],
    }),
    ...addFlags('pbs'),
    ...passwordFlags,
    ...backupFlags,
  }

  protected readonly type = 'pbs'

  protected override passwordQuestion({username}: StorageValues): string | undefined {
    return `Password of ${String(username ?? 'root@pam')}`
  }

  protected override async lastValues(values: StorageValues, flags: StorageFlagValues): Promise<StorageValues> {
    if (values['fingerprint'] !== undefined || flags['trusted-certificate'] === true) return {}

    const {prompt, signal} = this
    const fingerprint = await this.unwrap(
      backupServerPin(String(values['server']), Number(values['port'] ?? 8007), {
        prompt,
        signal,
        show: (line) => this.note(line),
      }),
    )
    return fingerprint === undefined ? {} : {fingerprint}
  }
}
