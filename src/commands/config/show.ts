import {ConfigurationCommand} from '../../cli/context/configuration-command.js'
import {shownConfiguration, type ShownConfiguration} from '../../cli/context/fields.js'

export default class ConfigShow extends ConfigurationCommand<ShownConfiguration> {
  static override description =
    'Prints your user config file merged with the project file. The printed configuration shows sizes in bytes and absolute paths. For each secret, the output shows where the secret comes from but never its value.'
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --jq .currentContext',
  ]
  static override summary = 'Show the effective configuration.'

  protected override readonly queryKind = 'details'

  override async run(): Promise<ShownConfiguration> {
    await this.parse(ConfigShow)
    const shown = shownConfiguration(await this.unwrap(this.configuration()))
    const {stringify} = await import('yaml')
    return this.present(shown, {text: stringify(shown)})
  }
}
