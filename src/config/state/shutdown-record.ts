import {createHash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {shutdownRecord, type ShutdownRecordFile} from '../../domain/cluster-power/record.js'
import {fileNameOf, stateFolder, type AppEnvironment} from '../locations.js'
import {replaceFile} from '../replace-file.js'
import {readChecked, writing} from './state-file.js'

/** The record of the last `cluster shutdown` of a context. It exists until a start has undone the shutdown. */
export function shutdownRecordOf(environment: AppEnvironment, context: string): ShutdownRecordFile {
  // Different context names can have the same file name.
  const key = createHash('sha256').update(context).digest('hex').slice(0, 12)
  const file = path.join(stateFolder(environment), 'shutdowns', `${fileNameOf(context)}-${key}.json`)
  return {
    read: () => readChecked(file, shutdownRecord),
    write: (next) =>
      writing(file, () => {
        fs.mkdirSync(path.dirname(file), {mode: 0o700, recursive: true})
        replaceFile(file, `${JSON.stringify(next, undefined, 2)}\n`, environment.unique())
      }),
    remove: () => writing(file, () => fs.rmSync(file, {force: true})),
  }
}
