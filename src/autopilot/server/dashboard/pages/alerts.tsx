import {homelab, mapText, prose} from '../../../../domain/text/advice.js'
import {nameList, NO_CHANNEL} from '../../../core/settings/notification.js'
import {Text} from '../components/advice.js'
import {FindingItem, toneOfFinding} from '../components/findings.js'
import {Ago, capitalized, State, type Tone} from '../components/indicators.js'
import {Page} from '../components/layout.js'
import {servicePath} from '../components/links.js'
import type {AlertCard, Alerts} from '../data/alerts.js'
import type {PageClock} from '../data/page-clock.js'

interface AlertsProps extends Alerts {
  /** Names of the notification channels. */
  readonly channels: readonly string[]
  readonly clock: PageClock
}

const toneOfAlert = ({severity}: AlertCard): Tone => (severity === 'critical' ? 'bad' : 'warn')

/** Lists the open alerts, the most severe first. Resolved alerts and other messages follow. */
export function AlertsPage({announcements, channels, clock, findings, open, resolved}: AlertsProps) {
  const cards = (['bad', 'warn'] as const).flatMap((tone) => [
    ...open.filter((alert) => toneOfAlert(alert) === tone).map((alert) => <OpenAlert alert={alert} clock={clock} />),
    ...findings
      .filter(({finding}) => toneOfFinding(finding) === tone)
      .map((finding) => <FindingItem {...finding} namesService clock={clock} />),
  ])
  return (
    <Page title="Alerts" section="/alerts">
      <h1>Alerts</h1>
      {channels.length === 0 && (
        <p class="detail">
          <Text text={mapText(NO_CHANNEL, capitalized)} />
        </p>
      )}
      <section>
        <h2>Open</h2>
        {cards.length > 0 ? (
          <ul class="issues findings" aria-label="Open alerts">
            {cards}
          </ul>
        ) : (
          <p class="quiet">
            No open alerts.
            {channels[0] !== undefined && (
              <Text text={prose` To send a test alert: ${homelab`autopilot notify ${channels[0]}`}`} />
            )}
          </p>
        )}
      </section>
      <PastAlerts title="Resolved" tone="good" alerts={resolved} clock={clock} />
      <PastAlerts title="Other messages" tone="idle" alerts={announcements} clock={clock} />
    </Page>
  )
}

function Title({alert: {service, title}, tone}: {readonly alert: AlertCard; readonly tone: Tone}) {
  return <State tone={tone}>{service === undefined ? title : <a href={servicePath(service)}>{title}</a>}</State>
}

function OpenAlert({alert, clock}: {readonly alert: AlertCard; readonly clock: PageClock}) {
  const {deliveries, effects, severity, text, time} = alert
  const tone = toneOfAlert(alert)
  return (
    <li class={tone}>
      <Title alert={alert} tone={tone} />
      <p class="detail lines">
        <Text text={text} />
      </p>
      {effects.length > 0 && <p class="detail">Resulting alerts: {nameList(effects)}</p>}
      <p class="actions">
        <small>
          {severity}
          {time !== undefined && (
            <>
              {' · began '}
              <Ago at={time} clock={clock} />
            </>
          )}
          {deliveries.length > 0 && ` · ${deliveries.join(', ')}`}
        </small>
      </p>
    </li>
  )
}

interface PastAlertsProps {
  readonly title: string
  readonly tone: Tone
  readonly alerts: readonly AlertCard[]
  readonly clock: PageClock
}

function PastAlerts({alerts, clock, title, tone}: PastAlertsProps) {
  if (alerts.length === 0) return <></>
  return (
    <section>
      <h2>{title}</h2>
      <ul class="alerts" aria-label={title}>
        {alerts.map((alert) => (
          <li>
            <Title alert={alert} tone={tone} />
            <p class="quiet lines">
              <Text text={alert.text} />
            </p>
            <small>
              {alert.time !== undefined && clock.dateAndAge(alert.time)}
              {alert.deliveries.length > 0 && ` · ${alert.deliveries.join(', ')}`}
            </small>
          </li>
        ))}
      </ul>
    </section>
  )
}
