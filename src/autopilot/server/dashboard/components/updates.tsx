import {compact} from '../../../../domain/compact.js'
import {detailsText, type UpdateSummary} from '../../../updates/overview.js'
import type {PageClock} from '../data/page-clock.js'
import {Ago} from './indicators.js'

/** Shows the table of `autopilot update --check`, as of the last checks. */
export function Updates({clock, rows}: {readonly rows: readonly UpdateSummary[]; readonly clock: PageClock}) {
  const times = compact(rows.map(({checkedAt}) => checkedAt))
  return (
    <section aria-labelledby="updates">
      <h2 id="updates">Updates</h2>
      <table class="updates">
        <thead>
          <tr>
            <th scope="col">Name</th>
            <th scope="col">Available</th>
            <th scope="col">Details</th>
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr>
              <th scope="row">
                {row.name} <small>{row.type}</small>
              </th>
              <td>
                {row.updates}
                {(row.security ?? 0) > 0 && <small>{row.security} for security</small>}
              </td>
              <td>
                {row.needsReboot && <span class="badge">needs a reboot</span>} {detailsText(row)}
                {row.newerTags.map((text) => (
                  <small>Newer tags: {text}</small>
                ))}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      {times.length > 0 && (
        <p class="footnote">
          Oldest check: <Ago at={Math.min(...times)} clock={clock} />.
        </p>
      )}
    </section>
  )
}
