import {AutopilotCommand} from '../../autopilot/cli/command.js'

export default class AutopilotSchema extends AutopilotCommand {
  static override summary = 'Print the JSON Schema of the autopilot config file.'
  static override description =
    'Editors can use the JSON Schema to validate and autocomplete the autopilot config file.'
  static override examples = ['<%= config.bin %> <%= command.id %> > homelab-autopilot.schema.json']

  async run() {
    await this.parse(AutopilotSchema)
    const {autopilotJsonSchema} = await import('../../autopilot/config/schema.js')
    const schema = autopilotJsonSchema()
    return this.present(schema, {text: JSON.stringify(schema, undefined, 2), verbatim: true})
  }
}
