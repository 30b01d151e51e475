import {createHash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import * as z from 'zod/mini'
import {stateFolder, type AppEnvironment} from '../../config/locations.js'
import {replaceFile} from '../../config/replace-file.js'
import type {StagedRecords} from '../../domain/resource/network/staged-record.js'

const schema = z.object({
  planned: z.array(z.string()),
  states: z.record(z.string(), z.array(z.string())),
  reloadFailed: z.optional(z.boolean()),
})

/**
 * Keeps the records of staged network changes in the state folder, one file for each node and one for the SDN. Errors are
 * ignored: without its record, the next run only asks the user to apply or discard the changes.
 * @param endpoints identify the cluster
 */
export function stagedRecords(environment: AppEnvironment, endpoints: readonly string[]): StagedRecords {
  const fileOf = (area: string) => {
    const name = createHash('sha256').update(`${endpoints.toSorted().join()}\n${area}`).digest('hex').slice(0, 16)
    return path.join(stateFolder(environment), 'staged', `${name}.json`)
  }

  return {
    get(area) {
      try {
        return schema.parse(JSON.parse(fs.readFileSync(fileOf(area), 'utf8')))
      } catch {
        return undefined
      }
    },
    set(area, record) {
      const file = fileOf(area)
      try {
        if (record === undefined) return fs.rmSync(file, {force: true})

        fs.mkdirSync(path.dirname(file), {mode: 0o700, recursive: true})
        return replaceFile(file, JSON.stringify(record), environment.unique())
      } catch {
        return undefined
      }
    },
  }
}
