import {Args} from '@oclif/core'
import {FileDownloadCommand, type DownloadFlags} from '../../../cli/file/download-command.js'
import {readOciReference} from '../../../domain/file/oci-reference.js'
import type {FileDownloadService} from '../../../services/file/download.js'

export default class TemplateDownload extends FileDownloadCommand {
  static override summary = 'Download a container template to a storage.'
  static override description = `Pass a name from "template available", an OCI image or a URL. A name prefix such as debian-12 selects the newest matching template for the node's architecture.

OCI images require Proxmox VE 9.1 or later. An OCI image must be public, and you must include its tag.

${FileDownloadCommand.description}`
  static override args = {
    source: Args.string({
      description: 'Template name, oci:REGISTRY/IMAGE:TAG or URL.',
      required: true,
    }),
  }
  static override examples = [
    '<%= config.bin %> <%= command.id %> debian-12 --storage nas',
    '<%= config.bin %> <%= command.id %> oci:docker.io/library/nginx:1.27 --node pve1 --storage local',
    '<%= config.bin %> <%= command.id %> https://mirror.lab.example/web.tar.zst --checksum "sha256:$SHA256"',
  ]

  protected readonly content = 'vztmpl'

  protected override async plan(service: FileDownloadService, source: string, flags: DownloadFlags) {
    if (/^https?:/i.test(source)) return super.plan(service, source, flags)
    if (flags.name !== undefined || flags.checksum !== undefined || flags['checksum-file'] !== undefined) {
      this.fail('usage', '--name and --checksum can only be used with a URL', {
        hint: 'Leave them out: templates from the catalog are verified with their published checksum',
      })
    }

    const {node, storage} = flags
    const image = readOciReference(source)
    return image === undefined
      ? service.planAppliance(source, {node, storage})
      : service.planOci(image, {node, storage, keepExisting: flags['if-not-exists']})
  }
}
