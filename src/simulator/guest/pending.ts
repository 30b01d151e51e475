import type {Json} from '../kernel/pve-error.js'
import type {GuestConfig, GuestRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {configDigest, withOptions} from './guests.js'

type Entry = {[key: string]: Json}

/** The configuration after the guest's next start. */
export function nextConfig({config, pending}: GuestRecord): GuestConfig {
  return pending ? withOptions(config, pending) : config
}

/** The reply to `…/pending`: each option with its current value and its pending change. Raw `lxc` lines are not listed. */
export function pendingList(world: World, guest: GuestRecord, show: (config: GuestConfig) => GuestConfig): Entry[] {
  const {config, pending = {}} = guest
  const entries: Entry[] = Object.entries(show(config))
    .filter(([key]) => key !== 'lxc')
    .map(([key, value]) => ({key, value}))
  entries.push({key: 'digest', value: configDigest(world, guest)})
  const byKey = new Map(entries.map((entry) => [entry['key'] as string, entry]))
  for (const [key, value] of Object.entries(pending)) {
    let entry = byKey.get(key)
    if (!entry) entries.push((entry = {key}))
    if (value === null) entry['delete'] = 1
    else entry['pending'] = value
  }

  return entries
}
