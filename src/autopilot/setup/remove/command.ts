import {AutopilotCommand} from '../../cli/command.js'
import {prepareEdit, type ConfigEdit, type TextEdit} from '../../config/entries.js'
import type {Autopilot} from '../../core/autopilot.js'

/** Base class of the commands that remove or rename an entry of the config file on this machine. */
export abstract class EntryCommand extends AutopilotCommand {
  protected override readonly needsCurrentFile = true
  protected override readonly needsGuests: boolean | 'later' = false

  protected get isDeployed(): boolean {
    return (this.globals as {readonly local?: boolean}).local !== true && this.deploymentRecord() !== undefined
  }

  /** Validates an edit of the config files, or ends the command. */
  protected async prepare({settings, state}: Autopilot, edit: TextEdit): Promise<ConfigEdit> {
    const target = {environment: this.environment, file: settings.file, guests: state.guests(), signal: this.signal}
    return this.unwrap(prepareEdit(target, edit))
  }
}
