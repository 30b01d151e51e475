import {Args, Flags} from '@oclif/core'
import {ALL_GUESTS} from '../../../autopilot/core/settings/series.js'
import {AddCommand, addFlags, checkName, type Addition} from '../../../autopilot/setup/add/command.js'
import {trySeries} from '../../../autopilot/setup/add/series.js'
import {countFlag} from '../../../cli/flags.js'
import {SERIES_NAME} from '../../../domain/snapshot/series.js'
import {homelab} from '../../../domain/text/advice.js'

/** A series with one of these names needs no `--schedule`. */
const PERIODS: ReadonlySet<string> = new Set(['daily', 'hourly', 'monthly', 'weekly'])

export default class AutopilotAddSnapshots extends AddCommand {
  static override summary = 'Take rolling snapshots of guests on a schedule.'
  static override description = [
    'Adds a series to the config file. The daemon takes a snapshot of each Proxmox guest on schedule, and then deletes the oldest snapshots of that series. It never deletes other snapshots.',
    'The command names the guests that cannot take snapshots, and those whose migration the snapshots would block. A snapshot is not a backup.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> hourly --guests db --keep 24',
    '<%= config.bin %> <%= command.id %> nightly --schedule 01:00 --keep 7',
  ]
  static override args = {
    name: Args.string({description: 'Name of the series.', ignoreStdin: true, required: true}),
  }
  static override flags = {
    guests: Flags.string({
      description: 'A name, a VMID or a selector such as tag=db. Can be repeated. Default: all.',
      helpValue: 'GUEST',
      multiple: true,
      multipleNonGreedy: true,
    }),
    schedule: Flags.string({
      description: 'When to take the snapshots. Default: the name, if it is hourly, daily, weekly or monthly.',
      helpValue: 'SCHEDULE',
    }),
    keep: countFlag({default: 7, description: 'Number of snapshots to keep of each guest.'}),
    ...addFlags,
  }

  async run() {
    const {args, flags} = await this.parse(AutopilotAddSnapshots)
    const {name} = args
    if (!SERIES_NAME.test(name)) {
      this.fail('usage', `invalid name "${name}"`, {
        hint: 'Use up to 24 letters, digits, dashes and underscores, starting with a letter',
      })
    }

    const {guests = [ALL_GUESTS], keep, schedule = PERIODS.has(name) ? name : undefined} = flags
    if (schedule === undefined) {
      return this.fail('usage', 'missing flag --schedule', {
        hint: 'For example: --schedule hourly, or --schedule 01:00',
      })
    }

    const entry = {name, guests: guests.length === 1 ? guests[0] : guests, schedule, keep}
    const addition: Addition = {
      noun: 'snapshot series',
      name,
      insertions: ({snapshotSeries = []}) =>
        checkName('snapshot series', name, snapshotSeries, 'Choose another name').map(() => [
          {keys: ['snapshots'], value: [entry]},
        ]),
      test: (autopilot, _isDryRun, warnings) => trySeries(autopilot, {name, guests, schedule, keep}, warnings),
      next: ['list the snapshots later', homelab`proxmox snapshot list`],
    }
    return this.add(addition, flags)
  }
}
