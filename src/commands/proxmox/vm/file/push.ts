import type {LocalSource} from '../../../../cli/process/local-file.js'
import {readBytes} from '../../../../cli/process/read-file.js'
import {fileFlags, GuestFilePushCommand, type CopiedFile, type FileFlags} from '../../../../cli/shell/file-commands.js'
import type {Guest} from '../../../../domain/guest.js'
import {LIMITS} from '../../../../domain/limits.js'
import {GuestFileService} from '../../../../services/shell/files.js'

export default class VmFilePush extends GuestFilePushCommand {
  static override summary = 'Copy a file to a VM through its guest agent.'
  static override description = `Files copied to a VM are limited to 16 MiB, and copying takes about one second per MiB. To receive files over 42 KiB, the VM needs /bin/sh, base64 and sha256sum. If the destination file exists, it keeps its owner and permissions. If the local file is executable, the copy is made executable too.

To copy a file larger than 16 MiB, use scp:

scp FILE "$(homelab proxmox vm ip NAME):"`
  static override examples = [
    '<%= config.bin %> <%= command.id %> web nginx.conf /etc/nginx/nginx.conf',
    '<%= config.bin %> <%= command.id %> web site.tar.gz /srv/',
    'date | <%= config.bin %> <%= command.id %> web - /etc/motd',
  ]

  static override flags = {...GuestFilePushCommand.flags, ...fileFlags}

  protected async runOnPath(vm: Guest, program: readonly string[], path: string, flags: FileFlags): Promise<void> {
    const files = await this.use(GuestFileService)
    await this.unwrap(files.runOnPath(vm, program, path, this.waitOptions(flags)))
  }

  protected async push(vm: Guest, path: string, source: LocalSource, flags: FileFlags): Promise<CopiedFile> {
    const files = await this.use(GuestFileService)
    const content = await this.unwrap(readBytes(source.bytes, source.name ?? 'stdin', LIMITS.agentFileBytes))
    return this.unwrap(files.push(vm, path, content, this.waitOptions(flags)))
  }
}
