import {Flags} from '@oclif/core'
import {ok, type Result} from 'neverthrow'
import {AutopilotCommand, failedLines, serviceArgs} from '../../autopilot/cli/command.js'
import {StorageEstimates} from '../../autopilot/destinations/estimate/storage.js'
import {estimateText} from '../../autopilot/setup/estimate.js'
import {estimateWhatIf, whatIfText} from '../../autopilot/setup/what-if.js'
import {countFlag, diskSizeFlag, parsedBy} from '../../cli/flags.js'
import {showResults} from '../../cli/output/results.js'
import {keepFlags, retentionOf} from '../../cli/storage/keep-flags.js'
import {defined} from '../../domain/defined.js'
import {fail, type Failure} from '../../domain/failure.js'
import {joinProse} from '../../domain/text/advice.js'

/** Converts `2` or `2%` to 0.02. */
function parsePercent(text: string): Result<number, Failure> {
  const percent = Number.parseFloat(text)
  if (/^\d+(\.\d+)?%?$/.test(text) && percent <= 100) return ok(percent / 100)
  return fail('usage', `invalid value "${text}"`, {hint: 'Use a percentage from 0 to 100'})
}

export default class AutopilotEstimate extends AutopilotCommand {
  static override summary = 'Estimate how much storage the backups need.'
  static override description = [
    'Compares the storage needed for compressed archives with the storage needed for restic or Proxmox Backup Server. Each estimate of backup storage shows two sizes: the size today, and the size once the retention policy keeps its maximum number of backups.',
    "The command adds up the sizes of each service's files, and takes the compression and the rate of change from earlier backups. For a remote repository, it also shows how much verification downloads per month. Estimating creates no backup, and the `pre` and `post` hooks do not run.",
    'With `--size`, the command compares full, compressed and deduplicated backups of hypothetical guests instead, and needs no config file or cluster. The retention flags replace the default policy.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> photos',
    '<%= config.bin %> <%= command.id %> --count 10 --size 50GiB --daily-change 5 --keep-daily 30',
  ]
  static override args = serviceArgs
  static override flags = {
    size: diskSizeFlag({
      description: 'Estimate for hypothetical guests with this much data each. A plain number means GiB.',
    }),
    count: countFlag({description: 'Number of hypothetical guests. Default: 1.'}),
    'daily-change': Flags.custom<number>({parse: parsedBy(parsePercent)})({
      description: 'Percentage of the data that changes per day. Default: 2.',
      helpValue: 'PERCENT',
    }),
    ...keepFlags,
  }
  static override strict = false

  async run() {
    const {argv, flags} = await this.parse(AutopilotEstimate)
    const retention = this.unwrap(retentionOf(flags) ?? ok(undefined))
    const scenario = defined({count: flags.count, dailyChange: flags['daily-change'], retention})
    if (flags.size !== undefined) {
      if (argv.length > 0) {
        this.fail('usage', '--size cannot be used with service names', {hint: 'Leave one of them out'})
      }

      const estimate = estimateWhatIf({...scenario, sizeBytes: flags.size})
      return this.present<typeof estimate, object>(estimate, {rows: estimate.methods, text: whatIfText(estimate)})
    }

    if (Object.keys(scenario).length > 0) {
      this.fail('usage', '--count, --daily-change and the retention flags need --size', {
        hint: 'Add the size of one guest, e.g. --size 50GiB',
      })
    }

    const services = await this.services(argv as string[])
    const estimates = new StorageEstimates(await this.open())
    this.progress.start('estimate')
    const {results, ...summary} = await estimates.all(services, {
      signal: this.signal,
      onStart: (name) => this.progress.update(`estimate ${name}`),
    })
    this.progress.stop()
    const known = results.filter((result) => result.ok).map(({value}) => value)
    const problems = results.filter((result) => !result.ok).map(failedLines)
    const text = joinProse([estimateText(known, summary), ...problems], '\n')
    return {...summary, ...showResults(this, results, services.length, {text})}
  }
}
