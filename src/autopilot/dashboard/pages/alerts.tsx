import {NO_CHANNEL} from '../../settings/notification.js'
import type {StoredNotification} from '../../state/messages.js'
import {Page} from '../components/layout.js'
import {State, type PageClock} from '../components/indicators.js'

interface AlertsProps {
  /** Names of the channels. */
  readonly channels: readonly string[]
  readonly waiting: readonly StoredNotification[]
  readonly sent: readonly StoredNotification[]
  readonly clock: PageClock
}

/** Shows what was reported, and what could not be sent yet. */
export function AlertsPage({channels, clock, sent, waiting}: AlertsProps) {
  const all = [...waiting.toReversed(), ...sent]
  return (
    <Page title="Messages" section="/messages">
      <h1>Messages</h1>
      {channels.length === 0 && <p class="problem">{NO_CHANNEL[0]?.toUpperCase() + NO_CHANNEL.slice(1)}</p>}
      {channels.length > 0 && all.length === 0 && (
        <p class="quiet">
          No messages yet. To send one now: <code>homelab autopilot notify {channels[0]}</code>
        </p>
      )}
      {all.length > 0 && (
        <table class="cards">
          <thead>
            <tr>
              <th scope="col">Sent</th>
              <th scope="col">To</th>
              <th scope="col">About</th>
              <th scope="col">Text</th>
            </tr>
          </thead>
          <tbody>
            {all.map(({channel, sentAt, service, text}) => (
              <tr>
                <td data-label="Sent">
                  {sentAt === undefined ? <State tone="warn">waiting</State> : clock.text(sentAt)}
                </td>
                <td data-label="To">{channel}</td>
                <td data-label="About">{service}</td>
                <td class="text">{text}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </Page>
  )
}
