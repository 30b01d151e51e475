import {dictionary} from '../../../domain/dictionary.js'
import type {ServiceRow} from '../facts.js'
import {Ago, State, type PageClock, type Tone} from './parts.js'

const TONES = dictionary<Tone>({ok: 'good', stale: 'warn', unknown: 'idle'})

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
