import {optional} from '../../../domain/described.js'
import {formatDuration, parseConfigDuration} from '../../../domain/time/duration.js'
import type {CheckKind, CheckWith} from '../../core/drivers/check.js'
import {checkFailed} from '../../core/settings/check-outcome.js'
import {duration} from '../../core/settings/fields.js'
import type {AutopilotSettings} from '../../core/settings/settings.js'
import {resultText} from './reports.js'

const DEFAULT_INTERVAL = '25h'

const settings = {
  interval: optional(
    duration,
    'The check fails if your script does not request the push URL within this time.',
    DEFAULT_INTERVAL,
  ),
}
type PushCheck = CheckWith<typeof settings> & {readonly service: string; readonly intervalMs: number}

/** A health check that passes if a user's script has recently checked in, by requesting the service's push URL. */
export const push: CheckKind = {
  type: 'push',
  description:
    'The health check passes if one of your scripts has recently reported in by requesting the push URL of the service. `autopilot push-url` prints that URL.',
  settings,
  read: ({interval = DEFAULT_INTERVAL}: CheckWith<typeof settings>, {name}) => ({
    service: name,
    intervalMs: parseConfigDuration(interval)._unsafeUnwrap(),
  }),
  violations: (entry) =>
    'every' in entry
      ? [
          {
            path: ['every'],
            message: 'a push check is judged in every round',
            remedy: 'use interval to say how often your script reports',
          },
        ]
      : [],
  targetOf: () => undefined,
  async find({intervalMs, service}: PushCheck, {lastReport}) {
    const {agoMs, failure, isAwaited} = lastReport(service)
    if (agoMs <= intervalMs) {
      return failure && {...checkFailed(`the monitored script reported ${resultText(failure)}`), isReported: true}
    }

    const time = formatDuration(agoMs / 1000)
    if (isAwaited) return checkFailed(`the monitored script has not sent its first report within ${time}`)

    const before = failure === undefined ? '' : `, after it reported ${resultText(failure)}`
    return checkFailed(`the monitored script has not checked in for ${time}${before}`)
  },
}

/** Returns the names of the services that have a push check, which waits for a user's script to check in. */
export function pushServices({monitoring}: AutopilotSettings): string[] {
  return monitoring.services.filter(({checks}) => checks.some(({type}) => type === push.type)).map(({name}) => name)
}
