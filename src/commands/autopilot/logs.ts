import {Args, Flags} from '@oclif/core'
import {AutopilotCommand} from '../../autopilot/cli/command.js'
import {stateLogPath} from '../../autopilot/cli/log/file.js'
import {DEFAULT_ENTRIES, LogReader, mentions} from '../../autopilot/cli/log/reader.js'
import type {LogEntry} from '../../autopilot/server/daemon/log-entry.js'
import {countFlag, momentFlag} from '../../cli/flags.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {formatTime} from '../../domain/time/format.js'
import {momentAt} from '../../domain/time/moment.js'

const FOLLOW_INTERVAL_MS = 500

export default class AutopilotLogs extends AutopilotCommand {
  static override summary = "Show the daemon's log."
  static override description = [
    'The log lists when the daemon started and stopped, the result of each job, config file changes, warnings and errors. Times are in the time zone of this machine.',
    'The daemon keeps the last 3 to 4 MiB of its log in the state folder, so this command also works after the daemon has stopped. For runs that you start on the command line, and for the steps of a single run, use `homelab autopilot runs`.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --follow',
    '<%= config.bin %> <%= command.id %> nextcloud --since 2d',
  ]
  static override args = {
    service: Args.string({description: 'Show only log entries that mention this service.', ignoreStdin: true}),
  }
  static override flags = {
    follow: Flags.boolean({char: 'f', description: 'Keep printing new log entries until you press Ctrl-C.'}),
    lines: countFlag({
      description: `Show only the last N log entries. Default: ${DEFAULT_ENTRIES}, or all with --since.`,
      min: 0,
    }),
    since: momentFlag({description: 'Show only log entries since this time, e.g. 2h or 2026-01-31.'}),
  }

  protected override readonly needsGuests = false

  async run() {
    const {args, flags} = await this.parse(AutopilotLogs)
    if (flags.follow && this.format !== 'table') {
      this.fail('usage', `--follow cannot print ${this.format}`, {hint: 'Omit --follow, or use --since instead'})
    }

    const {services} = await this.settingsWithGuests()
    const [service] = args.service === undefined ? [] : await this.named(services, [args.service])
    const since = flags.since === undefined ? 0 : momentAt(flags.since, this.runtime.now()).getTime()
    const isSelected = (entry: LogEntry): boolean =>
      Date.parse(entry.time) >= since && (service === undefined || mentions(entry.message, service.name))

    const reader = new LogReader(stateLogPath(await this.stateFolder()))
    const all = this.unwrap(reader.next())
    const selected = all.filter(isSelected)
    const count = flags.lines ?? (flags.since === undefined ? DEFAULT_ENTRIES : Infinity)
    const entries = selected.slice(Math.max(0, selected.length - count))
    if (all.length === 0) {
      this.note(prose`the daemon log is empty. To start the daemon: ${homelab`autopilot install --start`}`)
    } else if (selected.length === 0) {
      this.note('no log entries match')
    }

    if (!flags.follow) return this.present(entries, {text: entries.map(entryText).join('\n'), verbatim: true})

    for (const entry of entries) this.line(entryText(entry))

    while (!this.signal.aborted) {
      await this.runtime.sleep(FOLLOW_INTERVAL_MS, this.signal)
      for (const entry of this.unwrap(reader.next()).filter(isSelected)) this.line(entryText(entry))
    }

    return this.present([], {text: ''})
  }
}

function entryText({message, time}: LogEntry): string {
  return `${formatTime(time)} ${message.replaceAll('\n', '\n  ')}`
}
