import {GuestStatsCommand} from '../../../cli/guest/stats-command.js'

export default class LxcStats extends GuestStatsCommand {
  static override summary = 'Show the CPU, memory, disk and network usage of containers.'
  static override description = `CPU and memory usage are current values. Disk and network rates are one-minute averages, and are not shown for stopped guests.

Use --history or --since to see resource usage over time. A gap in the usage history means that no data was recorded.`
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns',
    '<%= config.bin %> <%= command.id %> dns --since day',
    '<%= config.bin %> <%= command.id %> --all --sort memoryUsedBytes:desc',
    "<%= config.bin %> <%= command.id %> -l tag=lab --history --jq '.results[].history'",
  ]
}
