import {Args} from '@oclif/core'
import {ok} from 'neverthrow'
import {AutopilotCommand} from '../../autopilot/cli/command.js'
import {replaceSetting} from '../../autopilot/config/insert.js'
import {checkEditable, saveConfig} from '../../autopilot/config/save.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {nextScheduled} from '../../domain/time/schedule.js'

export default class AutopilotSchedule extends AutopilotCommand {
  static override summary = 'Show or change the backup time.'
  static override description =
    'Sets `backup.schedule` in the config file, and keeps your comments. A running daemon picks up the change within a minute. Times use the `timezone` of the config file.'
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> 02:00',
    "<%= config.bin %> <%= command.id %> 'sun 04:30'",
  ]
  static override args = {
    schedule: Args.string({
      description: 'Time of day, Proxmox VE calendar event or cron line. Default: show the current schedule.',
      ignoreStdin: true,
    }),
  }

  protected override readonly needsCurrentFile = true

  async run() {
    const {args} = await this.parse(AutopilotSchedule)
    const {backup, file, timeZone} = await this.fileSettings()
    const {schedule = backup.schedule} = args
    const changed = schedule !== backup.schedule
    if (changed) await this.save(file, schedule, timeZone)

    const text = `backup schedule: ${schedule} (${timeZone})`
    return this.present({file, schedule, timeZone, changed}, {text, nameKey: 'schedule'})
  }

  private async save(file: string, schedule: string, timeZone: string): Promise<void> {
    const now = this.runtime.now()
    if (nextScheduled(schedule, now / 1000, timeZone) === undefined) {
      this.fail('usage', `invalid schedule "${schedule}"`, {hint: "Use a time such as 02:00 or 'sun 04:30'"})
    }

    const {environment, signal} = this
    const before = this.unwrap(checkEditable(file, environment))
    const after = this.unwrap(replaceSetting(before, ['backup', 'schedule'], schedule))
    await this.unwrap(saveConfig({environment, file, signal}, () => ok([{file, before, after}]), now))
    this.note(`saved ${file}`)
    if (this.deploymentRecord() !== undefined) {
      this.note(prose`To apply it in the container: ${homelab`autopilot deploy`}`)
    }
  }
}
