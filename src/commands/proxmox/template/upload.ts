import {FileUploadCommand} from '../../../cli/file/upload-command.js'

export default class TemplateUpload extends FileUploadCommand {
  static override summary = 'Upload a container template to a storage.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> my-debian.tar.zst --storage nas',
    {
      command: 'docker export web | zstd | <%= config.bin %> <%= command.id %> - --name web.tar.zst --storage nas',
      description: 'Upload from stdin',
    },
  ]

  protected readonly content = 'vztmpl'
}
