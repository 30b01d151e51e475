/**
 * A failed script, a full disk or an interrupted save can leave a config file empty, or cut off its services. Such a
 * file is valid, and would end all backups without an error. So the state database remembers what the file had.
 */

import {err, ok, type Result} from 'neverthrow'
import {problemsFailure} from '../../config/problem.js'
import type {Failure} from '../../domain/failure.js'
import type {AutopilotSettings} from '../core/settings/settings.js'
import {StoredValue, type ValueStore} from '../core/state/stored-value.js'

/** How much a config file had when it was last used. */
type Contents = 'nothing' | 'services' | 'settings'

const CONTENTS = new StoredValue<Contents>('config-contents')

/** Remembers what the config file has. Call it only for saved settings that have passed `checkNotEmptied`. */
export function recordContents(state: ValueStore, settings: AutopilotSettings): void {
  const contents = hasServices(settings) ? 'services' : 'settings'
  CONTENTS.set(state, '', settings.omits === 'everything' ? 'nothing' : contents)
}

/**
 * Fails with `config-invalid` if the config file has become empty, or has lost its list of services.
 * @param state undefined if there is no usable state database
 * @param wasUsed true if other traces show that the autopilot has run. They count if `state` has no record of the file.
 */
export function checkNotEmptied(
  settings: AutopilotSettings,
  state: ValueStore | undefined,
  wasUsed = false,
): Result<void, Failure> {
  const {file, omits} = settings
  const guess = wasUsed && !hasServices(settings) ? 'settings' : 'nothing'
  const before = (state && CONTENTS.get(state, '')) ?? guess
  const isEmptied = omits === 'everything' && before !== 'nothing'
  const hasLostServices = omits === 'services' && before === 'services'
  if (!isEmptied && !hasLostServices) return ok()

  const message = isEmptied ? 'is empty, although it was in use' : 'has no services, although it had some'
  const remedy = 'restore the contents of the file. If the change is intended, add the line "services: []"'
  return err(problemsFailure('config-invalid', 'autopilot config file', [{file, message, remedy}], remedy))
}

function hasServices({guests, services, skipped}: AutopilotSettings): boolean {
  return guests !== undefined || services.length + skipped.length > 0
}
