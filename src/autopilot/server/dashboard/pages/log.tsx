import {homelab, prose} from '../../../../domain/text/advice.js'
import type {LogEntry} from '../../daemon/log-entry.js'
import {Text} from '../components/advice.js'
import {Page} from '../components/layout.js'
import type {PageClock} from '../data/page-clock.js'

interface LogProps {
  /** Oldest first. */
  readonly entries: readonly LogEntry[]
  readonly clock: PageClock
}

/** The end of the daemon's log. Messages quote servers and guests, so they are shown only as plain text. */
export function LogPage({clock, entries}: LogProps) {
  const introduction = prose`The daemon's latest entries, newest first. For more: ${homelab`autopilot logs --since 7d`}`
  return (
    <Page title="Log" section="/runs">
      <h1>Log</h1>
      <p class="quiet">
        <Text text={entries.length === 0 ? 'The log is empty.' : introduction} />
      </p>
      <ol class="log">
        {entries.toReversed().map(({message, time}) => (
          <li>
            <time class="quiet" datetime={time}>
              {clock.text(Date.parse(time))}
            </time>
            <samp>{message}</samp>
          </li>
        ))}
      </ol>
    </Page>
  )
}
