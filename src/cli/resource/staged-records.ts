import * as z from 'zod/mini'
import type {AppEnvironment} from '../../config/locations.js'
import {jsonStateFile, stateKey} from '../../config/state/state-file.js'
import {ignoreFailure} from '../../domain/minor-failure.js'
import type {StagedRecord, StagedRecords} from '../../domain/resource/network/staged-record.js'

const schema = z.object({
  planned: z.array(z.string()),
  states: z.record(z.string(), z.array(z.string())),
  reloadFailed: z.optional(z.boolean()),
})

/**
 * Keeps the records of staged network changes in the state folder, one file for each node and one for the SDN.
 * @param endpoints identify the cluster
 */
export function stagedRecords(environment: AppEnvironment, endpoints: readonly string[]): StagedRecords {
  const fileOf = (area: string) =>
    jsonStateFile<StagedRecord>(environment, `staged/${stateKey([endpoints.toSorted().join(), area], 16)}`, schema)
  return {
    get: (area) => fileOf(area).read().unwrapOr(undefined),
    set(area, record) {
      const saved = record === undefined ? fileOf(area).remove() : fileOf(area).write(record)
      ignoreFailure(saved, 'the next run only asks the user to apply or discard the changes')
    },
  }
}
