import {homelab} from '../../../domain/text/advice.js'
import {DAY_MS} from '../../../domain/time/duration.js'
import {hasPassed, testHistory} from '../../backup/catalog/test-outcome.js'
import {nextStep} from '../../core/alert.js'
import type {Autopilot} from '../../core/autopilot.js'
import {StoredValue} from '../../core/state/stored-value.js'
import {INTERVAL_DAYS} from './due.js'
import {endUnconfirmed} from './unconfirmed.js'

/** `since` is the last test that ran, or else when the service was first seen with a backup, in ms since 1970. */
const UNTESTED = new StoredValue<{readonly since: number; readonly isReported: boolean}>('untested')

/** Warns once about each service that stays untested for two periods, and ends the alerts that `backup test` has resolved. */
export function reviewTests(autopilot: Autopilot): void {
  const {catalog, outbox, settings, state, timing} = autopilot
  const recorded = autopilot.testRecord?.list()
  for (const service of settings.services) {
    const {backup, name, restoreTest} = service
    if (!backup || restoreTest === undefined || !catalog.hasReplicas(name)) {
      endUnconfirmed(autopilot, name)
      continue
    }

    const {current, latest} = testHistory(autopilot, service, recorded)
    if (hasPassed(current) && state.messages.isOpen('restore-test', name)) {
      outbox.queue({event: 'service_recovered', name, body: 'a later backup passed its test', topic: 'restore-test'})
    }

    const known = UNTESTED.get(state, name)
    const hasRun = current !== undefined && current.result !== 'skipped'
    const since = hasRun ? Date.parse(current.testedAt) : (known?.since ?? timing.now())
    const days = 2 * INTERVAL_DAYS[restoreTest.priority]
    const isOverdue = timing.now() - since > days * DAY_MS && current?.result !== 'failed'
    state.transaction(() => {
      UNTESTED.set(state, name, {since, isReported: isOverdue})
      if (!isOverdue || (known?.isReported === true && known.since === since)) return

      const reason = latest?.result === 'skipped' ? `: ${latest.reason}` : ''
      outbox.queue({
        event: 'restore_test_overdue',
        name,
        body: `no backup was tested for ${days} days${reason}`,
        nextStep: nextStep('To test it now', homelab`autopilot backup test ${name}`),
      })
    })
  }
}
