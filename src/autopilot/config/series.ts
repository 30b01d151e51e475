/** The `snapshots` list of the config file. */

import * as z from 'zod/mini'
import type {Violation} from '../../config/format/cross-checks.js'
import {described, titled} from '../../domain/described.js'
import {SERIES_NAME} from '../../domain/snapshot/series.js'
import {isSchedule} from '../../domain/time/schedule.js'
import {count} from '../core/settings/fields.js'
import {parseExcept} from '../core/settings/known-guest.js'
import type {SnapshotSeries} from '../core/settings/series.js'

const guest = z.union([
  z.int(),
  titled('name or selector', z.string().check(z.refine((text) => text !== '' && parseExcept([text]).isOk()))),
])

export const seriesSchema = z.strictObject({
  name: described(
    z.string().check(z.regex(SERIES_NAME)),
    'Unique name of the series, with which the names of its snapshots begin. Use up to 24 letters, digits, dashes and underscores, starting with a letter.',
  ),
  guests: described(
    z.union([...guest.def.options, z.array(guest).check(z.minLength(1))]),
    'Proxmox guests to take snapshots of: names, VMIDs or selectors such as `tag=db`. `all` selects every guest that `except` does not list.',
  ),
  schedule: described(
    titled('schedule', z.string().check(z.refine(isSchedule))),
    'When the daemon takes the snapshots.',
  ),
  keep: described(count, 'Number of snapshots to keep of each guest.'),
})

export function snapshotSeriesOf(raw: z.infer<typeof seriesSchema>): SnapshotSeries {
  return {...raw, guests: [raw.guests].flat().map(String)}
}

/** Two series with one name would delete each other's snapshots. */
export function duplicateSeries(names: readonly unknown[], at: readonly PropertyKey[]): Violation[] {
  return [...names.entries()]
    .filter(([index, name]) => name !== undefined && names.indexOf(name) < index)
    .map(([index, name]) => ({
      path: [...at, 'snapshots', index, 'name'],
      message: `another series is already named ${String(name)}`,
      remedy: 'rename one of the two series',
    }))
}
