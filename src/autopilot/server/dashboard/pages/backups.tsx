import type {Scenario} from '../../../restore/survival/survival.js'
import {Calendar} from '../components/calendar.js'
import {Destinations, type DestinationsProps} from '../components/destinations.js'
import {BackUpAllButton, canAct} from '../components/form.js'
import {Pending} from '../components/indicators.js'
import {Page} from '../components/layout.js'
import {SurvivalTable} from '../components/survival.js'
import type {BackupCalendar} from '../data/calendar.js'
import type {PageClock} from '../data/page-clock.js'

interface BackupsProps extends DestinationsProps {
  readonly calendar: BackupCalendar
  /** Which backups would survive each disaster scenario. Undefined while that is still being computed. */
  readonly scenarios: readonly Scenario[] | undefined
  readonly clock: PageClock
  readonly hasReport?: boolean
}

export function BackupsPage({calendar, clock, hasReport = false, scenarios, ...destinations}: BackupsProps) {
  if (calendar.rows.length === 0) {
    return (
      <Page title="Backups" section="/backups">
        <h1>Backups</h1>
        <p class="quiet">No service has backups enabled.</p>
      </Page>
    )
  }

  return (
    <Page title="Backups" section="/backups">
      <div class="title">
        <h1>Backups</h1>
        <BackUpAllButton />
      </div>
      <p class="quiet">Backups at the primary destination, by day ({clock.timeZone}). Today is on the right.</p>
      <Calendar {...calendar} />
      {hasReport && canAct() && (
        <p>
          <a href="/backups/report" target="_blank">
            Test report
          </a>
        </p>
      )}
      <section aria-labelledby="destinations">
        <div class="heading">
          <h2 id="destinations">Destinations</h2>
          <a href="/storage">Storage details</a>
        </div>
        <Destinations {...destinations} />
      </section>
      <section aria-labelledby="survival">
        <h2 id="survival">What would survive a disaster</h2>
        {scenarios === undefined ? (
          <Pending>Checking where the services and their backups are stored…</Pending>
        ) : (
          <SurvivalTable scenarios={scenarios} clock={clock} />
        )}
      </section>
    </Page>
  )
}
