import {serviceInName} from '../../../core/settings/monitored.js'
import {messageOf, NO_CHANNEL, type Severity} from '../../../core/settings/notification.js'
import type {StoredNotification} from '../../../core/state/messages.js'
import {capitalized, State, TextWithCommands, type Tone} from '../components/indicators.js'
import {Page} from '../components/layout.js'
import {servicePath} from '../components/links.js'
import type {PageClock} from '../data/page-clock.js'

const SEVERITY_TONES: Readonly<Record<Severity, Tone>> = {critical: 'bad', warning: 'warn', info: 'good'}

interface AlertsProps {
  /** Names of the notification channels. */
  readonly channels: readonly string[]
  /** Names of the configured services. */
  readonly services: ReadonlySet<string>
  /** Queued and sent notifications, newest first. */
  readonly notifications: readonly StoredNotification[]
  readonly clock: PageClock
}

/** Lists the queued and sent alerts. An alert that went to several channels appears once. */
export function AlertsPage({channels, clock, notifications, services}: AlertsProps) {
  const alerts = new Map<string, StoredNotification[]>()
  for (const notification of notifications) {
    const key = JSON.stringify([notification.createdAt, notification.event, notification.service, notification.text])
    alerts.set(key, [...(alerts.get(key) ?? []), notification])
  }

  return (
    <Page title="Alerts" section="/alerts">
      <h1>Alerts</h1>
      {channels.length === 0 && (
        <p class="detail">
          <TextWithCommands text={capitalized(NO_CHANNEL)} />
        </p>
      )}
      {channels.length > 0 && alerts.size === 0 && (
        <p class="quiet">
          No alerts yet. To send a test alert, run <code>homelab autopilot notify {channels[0]}</code>
        </p>
      )}
      <ul class="alerts">
        {[...alerts.values()].map((deliveries) => (
          <Alert deliveries={deliveries} services={services} clock={clock} />
        ))}
      </ul>
    </Page>
  )
}

interface AlertProps extends Pick<AlertsProps, 'clock' | 'services'> {
  /** The messages that were created for one alert, one per notification channel. */
  readonly deliveries: readonly StoredNotification[]
}

function Alert({clock, deliveries, services}: AlertProps) {
  const first = deliveries[0]!
  const {severity, text, title} = messageOf(first.id, [first])
  // Extract the service name from the alert's subject. Alerts about a backup copy or a disk have subjects such as
  // `photos@usb` or `nas (disk1)`.
  const service = serviceInName(first.service)?.split('@')[0] ?? ''
  const channels = deliveries.map(
    ({channel, sentAt}) => `${sentAt === undefined ? 'waiting for' : 'sent to'} ${channel}`,
  )
  return (
    <li>
      <h2>
        <State tone={SEVERITY_TONES[severity]}>
          <a href={services.has(service) ? servicePath(service) : '/'}>{title}</a>
        </State>
      </h2>
      <p class="body">
        <TextWithCommands text={text} />
      </p>
      <small>
        {severity} · {clock.dateAndAge(first.createdAt)} · {channels.join(', ')}
      </small>
    </li>
  )
}
