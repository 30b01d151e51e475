import {ConfigurationCommand} from '../../cli/context/configuration-command.js'

export default class ConfigValidate extends ConfigurationCommand<{valid: true; files: readonly string[]}> {
  static override description =
    'Reports each configuration error with its file, line, column and a suggested fix. Exits with code 78 if a config file is invalid.'
  static override examples = ['<%= config.bin %> <%= command.id %>']
  static override summary = 'Validate the config files.'

  override async run(): Promise<{valid: true; files: readonly string[]}> {
    await this.parse(ConfigValidate)
    const {files} = await this.unwrap(this.coherentConfiguration())
    return this.present(
      {valid: true, files},
      {
        text: files.length === 0 ? 'no configuration file found' : files.map((file) => `${file} is valid`).join('\n'),
      },
    )
  }
}
