import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {parseSize} from '../../../domain/text/size.js'
import type {ReadBack} from '../../core/settings/settings.js'

const MONTH_DAYS = 30
/** By default, all stored data is read again within this number of days. */
export const DEFAULT_CYCLE_DAYS = 28
/**
 * Some backup data is verified every day, and verification catches up after missed days. This limits the backlog, for
 * example after a disk was offline for a year.
 */
export const MAX_CATCH_UP_DAYS = 28

/**
 * Parses how much backup data to verify per month: `25%`, `50GB` or `0`. Fails with `usage` for anything else,
 * including a number without a unit.
 */
export function parseReadBack(value: number | string): Result<ReadBack, Failure> {
  const text = String(value).trim()
  if (text === '0') return ok({share: 0})

  const percent = /^(\d+(?:\.\d+)?) ?%$/.exec(text)?.[1]
  if (percent !== undefined) return ok({share: Number(percent) / 100})
  if (!/[a-z]$/i.test(text)) return fail('usage', `"${text}" is neither a percentage nor a size`)
  return parseSize(text).map((bytes) => ({bytes}))
}

/** Returns the share of a destination's stored data to read again per day, from 0 to 1. */
export function dailyShare(setting: ReadBack | undefined, storedBytes: number): number {
  if (setting === undefined) return 1 / DEFAULT_CYCLE_DAYS

  const monthly = 'share' in setting ? setting.share : setting.bytes / Math.max(1, storedBytes)
  return Math.min(1, monthly / MONTH_DAYS)
}

/**
 * Returns how many bytes verification reads from a destination in 30 days: all new data once, plus the configured share
 * of old data. For a remote destination, this is the download traffic. Restores and `backup verify` are not included.
 */
export function monthlyReadBack(storedBytes: number, newBytesPerMonth: number, setting: ReadBack | undefined): number {
  return Math.round(newBytesPerMonth + storedBytes * dailyShare(setting, storedBytes) * MONTH_DAYS)
}
