import type {PageClock} from '../data/page-clock.js'
import type {RootCause} from '../data/root-causes.js'
import {Text} from './advice.js'
import {State, type Tone} from './indicators.js'
import {ServiceLinks} from './links.js'

function toneOf({isDown, isPlanned}: Pick<RootCause, 'isDown' | 'isPlanned'>): Tone {
  if (isPlanned) return 'idle'
  return isDown ? 'bad' : 'warn'
}

export function RootCauses({causes, clock}: {readonly causes: readonly RootCause[]; readonly clock: PageClock}) {
  if (causes.length === 0) return <></>
  return (
    <ul class="issues" aria-label="Root causes">
      {causes.map(({affected, detail, since, title, ...cause}) => (
        <li class={toneOf(cause)}>
          <State tone={toneOf(cause)}>
            <Text text={title} />
          </State>
          {detail !== undefined && (
            <p class="detail">
              <Text text={detail} />
              {since !== undefined && ` · since ${clock.dateAndAge(Date.parse(since))}`}
            </p>
          )}
          {affected.length > 0 && (
            <p class="detail">
              Affected: <ServiceLinks names={affected} />
            </p>
          )}
        </li>
      ))}
    </ul>
  )
}
