import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../failure.js'
import type {GuestOptions} from '../guest-config/options.js'
import {formatSize} from '../text/size.js'
import {MIB} from '../units.js'
import type {CreationDefaults} from './defaults.js'

/** Fails with `usage` unless the memory is a whole number of MiB and at least 16 MiB, as Proxmox VE requires. */
export function checkMemory(bytes: number | undefined): Result<void, Failure> {
  if (bytes === undefined || (bytes >= 16 * MIB && bytes % MIB === 0)) return ok(undefined)
  return fail('usage', `invalid value for --memory: ${formatSize(bytes)}`, {
    hint: 'Use whole MiB, at least 16: 4096, or 4GiB',
    details: {field: 'memory'},
  })
}

/** Converts bytes to MiB. Fails with `usage` if the result is not a whole number. */
export function wholeMib(bytes: number, field: string): Result<number, Failure> {
  if (bytes % MIB === 0) return ok(bytes / MIB)
  return fail('usage', `invalid value for --${field}: ${formatSize(bytes)}`, {
    hint: 'Use whole MiB, with the unit: 512MiB',
    details: {field},
  })
}

/** Simple options by their names in the API. Options of the command override defaults. */
export function plainOptions(options: GuestOptions, {cores, memoryBytes, tags = []}: CreationDefaults): GuestOptions {
  return {
    ...(cores !== undefined && {cores}),
    ...(memoryBytes !== undefined && {memory: Math.round(memoryBytes / MIB)}),
    ...(tags.length > 0 && {tags: tags.join(';')}),
    ...options,
  }
}
