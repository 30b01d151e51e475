import type {Remedies} from '../../core/drivers/destination.js'
import {uncountedWarnings} from './capture-sqlite.js'
import {titleOf} from './list.js'
import type {DatabaseCapture} from './outcome.js'

/** Returns a backup's warnings about databases that are stored, but unchecked or without their accounts. */
export function captureWarnings(outcomes: readonly DatabaseCapture[]): {warnings: string[]; remedies: Remedies} {
  const remedies = new Map(uncountedWarnings(outcomes).remedies)
  for (const {database} of outcomes.filter(({lacksAccounts}) => lacksAccounts)) {
    remedies.set(
      `the dump of ${titleOf(database)} lacks the other accounts, because "databases" has no administrator's login for it`,
      'Under "databases" in the config file, set its path and the user and password of an administrator',
    )
  }

  return {warnings: [...remedies.keys()], remedies}
}
