import type {PageClock} from '../data/page-clock.js'
import type {RootCause} from '../data/root-causes.js'
import {Text} from './advice.js'
import {State} from './indicators.js'
import {ServiceLinks} from './links.js'

export function RootCauses({causes, clock}: {readonly causes: readonly RootCause[]; readonly clock: PageClock}) {
  if (causes.length === 0) return <></>
  return (
    <ul class="issues" aria-label="Root causes">
      {causes.map(({affected, detail, isDown, since, title}) => (
        <li class={isDown ? 'bad' : 'warn'}>
          <State tone={isDown ? 'bad' : 'warn'}>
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
