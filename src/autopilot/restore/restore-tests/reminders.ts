import {homelab} from '../../../domain/text/advice.js'
import {DAY_MS} from '../../../domain/time/duration.js'
import {testHistory} from '../../backup/catalog/test-outcome.js'
import {closeSuperseded} from '../../backup/review-problems.js'
import {nextStep} from '../../core/alert.js'
import type {Autopilot} from '../../core/autopilot.js'
import {StoredValue} from '../../core/state/stored-value.js'
import type {Report} from '../../problems/problem.js'
import {serviceSubject} from '../../problems/subject.js'
import {INTERVAL_DAYS} from './due.js'
import {endUnconfirmed} from './unconfirmed.js'

/** `since` is the last test that ran, or else when the service was first seen with a backup, in ms since 1970. */
const UNTESTED = new StoredValue<{readonly since: number; readonly isReported: boolean}>('untested')

/** Warns once about each service that stays untested for two periods in a row. */
export function reviewTests(autopilot: Autopilot): void {
  const {catalog, ledger, settings, state, timing} = autopilot
  const recorded = autopilot.testRecord?.list()
  closeSuperseded(autopilot)
  for (const service of settings.services) {
    const {backup, name, restoreTest} = service
    if (!backup || restoreTest === undefined || !catalog.hasReplicas(name)) {
      endUnconfirmed(autopilot, name)
      continue
    }

    const {current, latest} = testHistory(autopilot, service, recorded)
    const known = UNTESTED.get(state, name)
    const hasRun = current !== undefined && current.result !== 'skipped'
    const since = hasRun ? Date.parse(current.testedAt) : (known?.since ?? timing.now())
    const days = 2 * INTERVAL_DAYS[restoreTest.priority]
    const isOverdue = timing.now() - since > days * DAY_MS && current?.result !== 'failed'
    state.transaction(() => {
      UNTESTED.set(state, name, {since, isReported: isOverdue})
      const subject = serviceSubject('untested', name)
      if (!isOverdue) return void ledger.report([subject], [], {text: 'a backup was tested'})

      const reason = latest?.result === 'skipped' ? `: ${latest.reason}` : ''
      const report: Report = {
        subject,
        code: 'restore_test_overdue',
        text: `no backup was tested for ${days} days${reason}`,
        nextStep: nextStep('To test it now', homelab`autopilot backup test ${name}`),
        isSilent: known?.isReported === true && known.since === since,
      }
      ledger.report([], [report])
    })
  }
}
