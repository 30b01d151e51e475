import {Flags} from '@oclif/core'
import type {Result} from 'neverthrow'
import {checkRetention, KEEP_RULES, parseRetention, type Retention} from '../../domain/backup/retention.js'
import type {Failure} from '../../domain/failure.js'
import {countFlag, parsedBy} from '../flags.js'
import type {FlagValues} from '../list-command.js'

const KEEPS = {
  last: 'Keep the N most recent backups or snapshots.',
  hourly: 'Keep one backup or snapshot per hour, for N hours.',
  daily: 'Keep one backup or snapshot per day, for N days.',
  weekly: 'Keep one backup or snapshot per week, for N weeks.',
  monthly: 'Keep one backup or snapshot per month, for N months.',
  yearly: 'Keep one backup or snapshot per year, for N years.',
} as const

const keepFlag = (description: string) => countFlag({description, helpGroup: 'Retention', min: 0})

/** Retention flags of commands that prune. */
export const keepFlags = {
  keep: Flags.custom<Retention>({parse: parsedBy(parseRetention)})({
    description: 'Set the whole retention policy in one flag, e.g. keep-last=3,keep-daily=7.',
    helpGroup: 'Retention',
    helpValue: 'RULES',
  }),
  'keep-last': keepFlag(KEEPS.last),
  'keep-hourly': keepFlag(KEEPS.hourly),
  'keep-daily': keepFlag(KEEPS.daily),
  'keep-weekly': keepFlag(KEEPS.weekly),
  'keep-monthly': keepFlag(KEEPS.monthly),
  'keep-yearly': keepFlag(KEEPS.yearly),
}

export type KeepFlagValues = Partial<FlagValues<typeof keepFlags>>

/**
 * The retention policy from the flags. Single flags override `--keep`; undefined if there are none. Fails with `usage`
 * if `keep-all` is combined with other rules.
 */
export function retentionOf(flags: KeepFlagValues): Result<Retention, Failure> | undefined {
  const single = KEEP_RULES.flatMap((rule) => {
    const count = flags[`keep-${rule}`]
    return count === undefined ? [] : [[rule, count] as const]
  })
  return flags.keep === undefined && single.length === 0
    ? undefined
    : checkRetention({...flags.keep, ...Object.fromEntries(single)})
}
