import {dictionary} from '../../../domain/dictionary.js'
import type {Survivor} from '../../catalog/survival.js'
import type {Scenario} from '../../recovery/survival.js'
import {COMPROMISED, HERE, HOME} from '../../settings/location.js'
import type {ServiceRow} from '../data/facts.js'
import {Ago, Pending, State, type PageClock, type Tone} from './indicators.js'

const TONES = dictionary<Tone>({ok: 'good', stale: 'warn', unknown: 'idle'})
const DISASTERS = dictionary({[HERE]: 'This machine lost', [HOME]: 'Whole site lost', [COMPROMISED]: 'Break-in'})

/** Shows how old the newest backup of each service is, in each of its places. */
export function CopyTable({clock, services}: {readonly services: readonly ServiceRow[]; readonly clock: PageClock}) {
  const copied = services.filter(({copies = []}) => copies.length > 0)
  const places = [...new Set(copied.flatMap(({copies = []}) => copies.map(({place}) => place)))]
  if (places.length === 0) return <></>
  return (
    <section aria-labelledby="places">
      <h2 id="places">Where the backups are</h2>
      <table class="cards">
        <thead>
          <tr>
            <th scope="col">Service</th>
            {['backup', ...places].map((place) => (
              <th scope="col">{place}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {copied.map(({backup, backupTime, copies = [], name}) => (
            <tr>
              <th scope="row">
                <a href={`/services/${encodeURIComponent(name)}`}>{name}</a>
              </th>
              <Newest place="backup" state={backup} time={backupTime} clock={clock} />
              {places.map((place) => {
                const copy = copies.find((one) => one.place === place)
                return copy === undefined ? <td data-label={place}>–</td> : <Newest {...copy} clock={clock} />
              })}
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  )
}

function Newest({
  clock,
  place,
  state,
  time,
}: {
  readonly place: string
  readonly state: string
  readonly time?: string | undefined
  readonly clock: PageClock
}) {
  return (
    <td data-label={place}>
      <State tone={TONES[state] ?? 'bad'}>{time === undefined ? state : <Ago at={time} clock={clock} />}</State>
    </td>
  )
}

/** Shows the same results as `status --lost`, with a column for each disaster. */
export function SurvivalTable({
  clock,
  scenarios,
}: {
  readonly scenarios: readonly Scenario[] | undefined
  readonly clock: PageClock
}) {
  if (scenarios?.length === 0) return <></>
  return (
    <section class="survival" aria-labelledby="survival">
      <h2 id="survival">What would survive</h2>
      {scenarios === undefined ? (
        <Pending>Locating the services and their backups…</Pending>
      ) : (
        <table class="cards">
          <thead>
            <tr>
              <th scope="col">Service</th>
              {scenarios.map(({lost}) => (
                <th scope="col">{DISASTERS[lost]}</th>
              ))}
            </tr>
          </thead>
          <tbody>
            {scenarios[0]?.survivors.map(({service}, index) => (
              <tr>
                <th scope="row">{service}</th>
                {scenarios.map(({lost, survivors}) => (
                  <td data-label={DISASTERS[lost]}>
                    <Remainder survivor={survivors[index]!} clock={clock} />
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </section>
  )
}

function Remainder({clock, survivor}: {readonly survivor: Survivor; readonly clock: PageClock}) {
  const {isThere, place, problem, state, time} = survivor
  if (isThere === true) return <State tone="good">not affected</State>
  return (
    <State tone={TONES[state] ?? 'bad'}>
      {state === 'ok' && time !== undefined ? (
        <>
          {place}, <Ago at={time} clock={clock} />
        </>
      ) : (
        (problem ?? 'no backup')
      )}
    </State>
  )
}
