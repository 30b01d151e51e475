import {Args, Flags} from '@oclif/core'
import {ok, type Result} from 'neverthrow'
import {currentJob, jobConflicts} from '../../autopilot/backup/job-settings.js'
import {frequentBackupNotes, mayKeepLess, retentionLosses} from '../../autopilot/backup/retention-losses.js'
import {AutopilotCommand} from '../../autopilot/cli/command.js'
import {replaceSetting} from '../../autopilot/config/insert.js'
import {existingText} from '../../autopilot/config/load.js'
import {
  checkEditable,
  fileWithService,
  saveConfig,
  settingsAfter,
  type ConfigFileChange,
} from '../../autopilot/config/save.js'
import {withServiceSchedule} from '../../autopilot/config/service-schedule.js'
import type {ServiceSettings} from '../../autopilot/core/settings/settings.js'
import {isInCluster} from '../../autopilot/core/settings/target.js'
import {confirm} from '../../cli/change.js'
import {confirmFlags} from '../../cli/flags.js'
import type {Failure} from '../../domain/failure.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {nextScheduled} from '../../domain/time/schedule.js'

interface ScheduleResult {
  readonly file: string
  readonly schedule: string
  readonly timeZone: string
  readonly changed: boolean
  /** Set with `--service`. */
  readonly service?: string
  /** With `--service`: true if the service follows `backup.schedule`. */
  readonly isDefault?: boolean
  /** With `--service`: the Proxmox job that backs up the guest. `schedule` and `timeZone` are then those of the job. */
  readonly job?: string
  /** Without `--service`: the services that have a schedule of their own, if any. */
  readonly services?: readonly {readonly service: string; readonly schedule: string}[]
}

export default class AutopilotSchedule extends AutopilotCommand {
  static override summary = 'Show or change the backup time.'
  static override description = [
    'Sets `backup.schedule` in the config file, or the `schedule` of one service, and keeps your comments. A running daemon picks up the change within a minute. Times use the `timezone` of the config file.',
    'If more frequent backups would push older ones out of the retention policy, the command lists them and asks first. A guest that a Proxmox job backs up cannot have its own schedule.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> 02:00',
    "<%= config.bin %> <%= command.id %> 'sun 04:30'",
    '<%= config.bin %> <%= command.id %> hourly --service photos',
    '<%= config.bin %> <%= command.id %> --service photos --reset',
  ]
  static override args = {
    schedule: Args.string({
      description: 'Time of day, Proxmox VE calendar event or cron line. Default: show the current schedule.',
      ignoreStdin: true,
    }),
  }
  static override flags = {
    service: Flags.string({description: 'Show or change the schedule of this service only.', helpValue: 'NAME'}),
    reset: Flags.boolean({description: 'Let the service follow the general schedule again.', dependsOn: ['service']}),
    ...confirmFlags,
  }

  protected override readonly needsCurrentFile = true

  async run() {
    const {args, flags} = await this.parse(AutopilotSchedule)
    const {schedule} = args
    const {timeZone} = await this.fileSettings()
    if (schedule !== undefined && flags.reset) {
      this.fail('usage', `--reset cannot be used with the schedule "${schedule}"`, {hint: 'Leave one of them out'})
    }

    if (schedule !== undefined && nextScheduled(schedule, this.runtime.now() / 1000, timeZone) === undefined) {
      this.fail('usage', `invalid schedule "${schedule}"`, {hint: "Use a time such as 02:00 or 'sun 04:30'"})
    }

    const result =
      flags.service === undefined
        ? await this.general(schedule, flags.yes)
        : await this.ofService(flags.service, schedule, flags)
    return this.present(result, {text: scheduleText(result), nameKey: 'schedule'})
  }

  private async general(wanted: string | undefined, yes: boolean): Promise<ScheduleResult> {
    const {backup, file, services: all, timeZone} = await this.fileSettings()
    const schedule = wanted ?? backup.schedule
    const changed = schedule !== backup.schedule
    if (changed) await this.save(file, (text) => replaceSetting(text, ['backup', 'schedule'], schedule), yes)

    const services = all.flatMap(({backup: isOn, name, schedule: own}) =>
      isOn && own ? [{service: name, schedule: own}] : [],
    )
    return {file, schedule, timeZone, changed, ...(services.length > 0 && {services})}
  }

  private async ofService(
    name: string,
    wanted: string | undefined,
    {reset, yes}: {readonly reset: boolean; readonly yes: boolean},
  ): Promise<ScheduleResult> {
    const {backup, file: configFile, services, timeZone} = await this.settingsWithGuests()
    const service = (await this.named(services, [name]))[0]!
    if (wanted !== undefined) await this.checkSchedulable({...service, schedule: wanted})

    const own = reset ? undefined : (wanted ?? service.schedule)
    const changed = own !== service.schedule
    const file = fileWithService(configFile, service.name) ?? configFile
    if (changed) await this.save(file, (text) => withServiceSchedule(text, service, own), yes)

    const job = isInCluster(service) && service.backup ? await currentJob(await this.reader(), service) : undefined
    return {
      file,
      schedule: job?.schedule ?? own ?? backup.schedule,
      timeZone: job?.timeZone ?? timeZone,
      changed,
      service: service.name,
      isDefault: own === undefined && job === undefined,
      ...(job && {job: job.id}),
    }
  }

  private async reader() {
    return this.openWith(await this.settingsWithGuests(), 'read')
  }

  private async checkSchedulable(service: ServiceSettings): Promise<void> {
    if (!service.backup) {
      this.fail('refused', `${service.name} cannot have a schedule, because its backups are turned off`, {
        hint: prose`To turn them on, set "backup: true" for the service: ${homelab`autopilot edit`}`,
      })
    }

    const [conflict] = await jobConflicts(await this.reader(), [service])
    if (conflict !== undefined) this.fail(conflict.error)
  }

  /** @param file the config file, or a file in `services.d` */
  private async save(file: string, edit: (text: string) => Result<string, Failure>, yes: boolean): Promise<void> {
    const {environment, signal} = this
    const target = {environment, file: (await this.fileSettings()).file, signal}
    const main = this.unwrap(checkEditable(target.file, environment))
    const before = file === target.file ? main : (existingText(file) ?? '')
    const changes = [{file, before, after: this.unwrap(edit(before))}]
    await this.confirmLosses(changes, yes)
    await this.unwrap(saveConfig(target, () => ok(changes), this.runtime.now()))
    this.note(`saved ${file}`)
    if (this.deploymentRecord() !== undefined) {
      this.note(prose`To apply it in the container: ${homelab`autopilot deploy`}`)
    }
  }

  /** Shows what is kept of the new schedule and which backups it expires, and ends the command unless the user agrees. */
  private async confirmLosses(changes: readonly ConfigFileChange[], yes: boolean): Promise<void> {
    const settings = await this.fileSettings()
    const target = {environment: this.environment, file: settings.file, signal: this.signal}
    const edited = await this.unwrap(settingsAfter(target, changes))
    for (const note of frequentBackupNotes(settings, edited, this.runtime.now())) this.note(note)
    if (!mayKeepLess(settings, edited, this.runtime.now())) return

    const autopilot = await this.openWith(settings, 'read')
    const withGuests = {...target, guests: autopilot.state.guests()}
    const before = await this.unwrap(settingsAfter(withGuests, []))
    const after = await this.unwrap(settingsAfter(withGuests, changes))
    const losses = retentionLosses(autopilot, before, after, {isDeployed: this.deploymentRecord() !== undefined})
    if (losses.length === 0) return

    for (const loss of losses) await this.warning(loss)

    this.note(prose`To keep more backups, first change the retention policy: ${homelab`autopilot edit`}`)
    await confirm(this, 'Save the new schedule?', {yes})
  }
}

function scheduleText({isDefault, job, schedule, service, services = [], timeZone}: ScheduleResult): string {
  const subject = service === undefined ? '' : ` of ${service}`
  return [
    `backup schedule${subject}: ${schedule} (${timeZone})${isDefault ? ', from backup.schedule' : ''}${job ? `, by job ${job}` : ''}`,
    ...services.map((own) => `backup schedule of ${own.service}: ${own.schedule}`),
  ].join('\n')
}
