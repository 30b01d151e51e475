import {ConfigurationCommand} from '../../cli/context/configuration-command.js'

export default class ConfigPath extends ConfigurationCommand {
  static override description = [
    'The paths of the config files are printed even if the files do not exist yet. To use different config and state folders, set HOMELAB_CONFIG_DIR and HOMELAB_STATE_DIR.',
    'The project file is the .homelab.yaml or homelab.yaml in the current folder or a parent folder.',
  ].join('\n\n')
  static override examples = ['<%= config.bin %> <%= command.id %>']
  static override summary = 'Print the paths of the config and state files.'

  override async run() {
    await this.parse(ConfigPath)
    const {projectFile, stateDir, userFile} = this
    return this.present({userFile, ...(projectFile !== undefined && {projectFile}), stateDir})
  }
}
