import {Args, Flags} from '@oclif/core'
import {guestNameOrId, guestLabel, type Guest} from '../../domain/guest.js'
import {joinProse} from '../../domain/text/advice.js'
import {WaitService, type WaitReport, type WaitRequest} from '../../services/guest/wait.js'
import {GuestService} from '../../services/lookup/guests.js'
import {fanOut} from '../../services/operation/fan-out.js'
import {BaseCommand} from '../base-command.js'
import {durationFlag, selectorFlags, waitFlags} from '../flags.js'
import {failedText, showResults} from '../output/results.js'
import {addressFilterFlags, requestFrom} from './addresses.js'
import {conditionFlag, metConditions} from './wait-for-flag.js'

const DEFAULT_TIMEOUT_MS = 5 * 60 * 1000

/** Waits until guests meet conditions. */
export abstract class GuestWaitCommand extends BaseCommand {
  static override strict = false
  static override args = {name: Args.string({description: 'Names or VMIDs of the guests.', required: false})}
  static override flags = {
    for: conditionFlag({
      description: 'Condition to wait for, e.g. running, ip4 or tcp:22; repeatable.',
      required: true,
    }),
    any: Flags.boolean({
      description: 'Stop waiting as soon as any one --for condition is met.',
      exclusive: ['all-conditions'],
    }),
    'all-conditions': Flags.boolean({description: 'Wait until all --for conditions are met (default).'}),
    ...selectorFlags,
    ...addressFilterFlags,
    timeout: durationFlag({
      default: DEFAULT_TIMEOUT_MS,
      defaultHelp: async () => '5m',
      description: 'Maximum time to wait for the --for conditions. On timeout, the exit code is 124.',
      env: 'HOMELAB_TIMEOUT',
      helpGroup: 'Waiting',
    }),
    'poll-interval': waitFlags['poll-interval'],
  }

  override async run() {
    const {argv, flags} = await this.parse(GuestWaitCommand)
    const names = argv as string[]
    const guests = await this.unwrap(
      (await this.use(GuestService)).select(this.guestType, {
        names,
        selectors: flags.selector ?? [],
        all: flags.all,
        isReadOnly: true,
      }),
    )
    const waits = await this.use(WaitService)
    const waitOptions = this.waitOptions(flags)
    const request: WaitRequest = {conditions: flags.for, any: flags.any, addresses: requestFrom(flags)}
    this.progress.start(`wait for ${flags.for.map(({text}) => text).join(flags.any ? ' or ' : ', ')}`)

    if (names.length === 1 && !flags.all && (flags.selector ?? []).length === 0) {
      const report = await this.unwrap(waits.wait(guests[0] as Guest, request, waitOptions))
      return this.present(report, {text: sentence(report)})
    }

    // All guests are checked at the same time, so that one that never meets the condition does not delay others. The number of
    // parallel requests is limited for each node.
    const done = await fanOut(guests, guestNameOrId, (guest) => waits.wait(guest, request, waitOptions), {
      parallel: Math.max(1, guests.length),
      failFast: false,
      signal: this.signal,
    })
    const lines = done.map((result) => (result.ok ? sentence(result.value) : failedText(this.hints.inFields(result))))
    return showResults(this, done, guests.length, {text: joinProse(lines, '\n')})
  }
}

function sentence(report: WaitReport): string {
  return `${guestLabel(report)} on ${report.node}: ${metConditions(report.conditions)}, after ${report.waitedSeconds}s`
}
