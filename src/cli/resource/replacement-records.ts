import {createHash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {Result} from 'neverthrow'
import * as z from 'zod/mini'
import {stateFolder, type AppEnvironment} from '../../config/locations.js'
import {replaceFile} from '../../config/replace-file.js'
import {failure} from '../../domain/failure.js'
import type {ReplacementRecords} from '../../services/resource/kind.js'

const text = z.string()
const settings = z.record(text, z.union([text, z.array(text)]))
const grant = z.object({
  path: text,
  type: z.enum(['group', 'token', 'user']),
  subject: text,
  role: text,
  propagates: z.boolean(),
})
const schema = z.object({
  set: text,
  kind: text,
  name: text,
  replaces: z.number(),
  givenTo: z.optional(z.number()),
  vmid: z.number(),
  node: text,
  pool: z.optional(text),
  nets: settings,
  isRunning: z.boolean(),
  firewall: settings,
  grants: z.array(grant),
  ha: z.optional(settings),
  replications: z.record(text, settings),
})

/**
 * Keeps the records of unfinished replacements in the state folder, one file for each guest. The cluster has no place
 * for them while neither the old nor the new guest exists.
 * @param endpoints identify the cluster
 */
export function replacementRecords(environment: AppEnvironment, endpoints: readonly string[]): ReplacementRecords {
  const cluster = createHash('sha256').update(endpoints.toSorted().join()).digest('hex').slice(0, 16)
  const folder = path.join(stateFolder(environment), 'replacements', cluster)
  const fileOf = (vmid: number) => path.join(folder, `${vmid}.json`)
  const attempt = <T>(what: string, action: () => T) =>
    Result.fromThrowable(action, (error) => {
      const reason = (error as NodeJS.ErrnoException).code ?? 'a file is damaged'
      return failure('unexpected', `cannot ${what} the records of replacements in ${folder} (${reason})`)
    })()

  return {
    fileOf,
    list: () =>
      attempt('read', () =>
        fs
          .globSync('*.json', {cwd: folder})
          .map((name) => schema.parse(JSON.parse(fs.readFileSync(path.join(folder, name), 'utf8')))),
      ),
    save: (record) =>
      attempt('write', () => {
        fs.mkdirSync(folder, {mode: 0o700, recursive: true})
        replaceFile(fileOf(record.vmid), JSON.stringify(record, undefined, 2), environment.unique())
      }),
    remove: (vmid) => attempt('write', () => fs.rmSync(fileOf(vmid), {force: true})),
  }
}
