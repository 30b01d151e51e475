import {okAsync, ResultAsync} from 'neverthrow'
import type {ParsedCommandLine} from '../domain/access/command-line.js'
import type {Failure} from '../domain/failure.js'
import type {SettingSources} from './create/requested-settings.js'

export type {SettingSources}

/**
 * Adds the settings of the new guests to `vm create` and `lxc create`, and returns other commands unchanged.
 * @returns the failure of a file or machine class that cannot be read
 */
export function withNewGuests(
  line: ParsedCommandLine,
  sources: SettingSources,
): ResultAsync<ParsedCommandLine, Failure> {
  const topic = /^proxmox (vm|lxc) create$/.exec(line.command)?.[1]
  if (topic === undefined) return okAsync(line)
  // Loaded late, because only these two commands need the tables of options.
  return ResultAsync.fromSafePromise(import('./create/requested-settings.js'))
    .andThen(({requestedSettings}) => requestedSettings(topic === 'vm' ? 'qemu' : 'lxc', line.args, sources))
    .map((newGuests) => ({...line, newGuests}))
}
