import type {LocalSink} from '../../../../cli/process/local-file.js'
import {fileFlags, GuestFilePullCommand, type CopiedFile, type FileFlags} from '../../../../cli/shell/file-commands.js'
import type {Guest} from '../../../../domain/guest.js'
import {GuestFileService} from '../../../../services/shell/files.js'

export default class VmFilePull extends GuestFilePullCommand {
  static override summary = 'Copy a file from a VM through its guest agent.'
  static override description = `Proxmox VE limits files copied from a VM to 16 MiB. An interrupted copy leaves no partial local file.

To copy a file larger than 16 MiB, use scp:

scp "$(homelab proxmox vm ip NAME):FILE" .`
  static override examples = [
    '<%= config.bin %> <%= command.id %> web /var/log/nginx/error.log .',
    '<%= config.bin %> <%= command.id %> web /etc/hosts -',
  ]

  static override flags = fileFlags

  protected async pull(vm: Guest, path: string, sink: LocalSink, flags: FileFlags): Promise<CopiedFile> {
    const files = await this.use(GuestFileService)
    const content = await this.unwrap(files.pull(vm, path, this.waitOptions(flags)))
    await sink.write(content)
    return {bytes: content.length, via: 'guest-agent'}
  }
}
