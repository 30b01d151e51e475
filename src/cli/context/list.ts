import type {ResultAsync} from 'neverthrow'
import {loadConfiguration} from '../../config/load-configuration.js'
import type {AppEnvironment} from '../../config/locations.js'
import type {Failure} from '../../domain/failure.js'
import {contextRow, currentOf, type ContextRow} from './fields.js'

/** Returns a row for each context. Fails like `loadConfiguration`. */
export function listContexts(environment: AppEnvironment): ResultAsync<ContextRow[], Failure> {
  return loadConfiguration(environment).map((configuration) =>
    Object.values(configuration.contexts).map((context) => contextRow(context, currentOf(configuration))),
  )
}
