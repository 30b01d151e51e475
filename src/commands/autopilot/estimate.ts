import {AutopilotCommand, failedLines, serviceArgs} from '../../autopilot/cli/command.js'
import {estimateText} from '../../autopilot/setup/estimate.js'
import {showResults} from '../../cli/output/results.js'
import {StorageEstimates} from '../../autopilot/destinations/estimate/storage.js'

export default class AutopilotEstimate extends AutopilotCommand {
  static override summary = 'Estimate how much storage the backups need.'
  static override description = [
    'Compares the storage needed for compressed archives with the storage needed for restic or Proxmox Backup Server. Each estimate of backup storage shows two sizes: the size today, and the size once the retention policy keeps its maximum number of backups.',
    "The command adds up the sizes of each service's files, and takes the compression and the rate of change from earlier backups. For a remote repository, it also shows how much verification downloads per month. Estimating creates no backup, and the `pre` and `post` hooks do not run.",
  ].join('\n\n')
  static override examples = ['<%= config.bin %> <%= command.id %>', '<%= config.bin %> <%= command.id %> photos']
  static override args = serviceArgs
  static override strict = false

  async run(): Promise<object> {
    const {argv} = await this.parse(AutopilotEstimate)
    const services = await this.services(argv as string[])
    const estimates = new StorageEstimates(await this.open())
    this.progress.start('estimate')
    const {results, ...summary} = await estimates.all(services, {
      signal: this.signal,
      onStart: (name) => this.progress.update(`estimate ${name}`),
    })
    this.progress.stop()
    const known = results.flatMap((result) => (result.ok ? result.value : []))
    const problems = results.flatMap((result) => (result.ok ? [] : failedLines(result)))
    const text = [estimateText(known, summary), ...problems].join('\n')
    return showResults(this, results, services.length, {text}, {more: summary})
  }
}
