import {shutdownRecord, type ShutdownRecordFile} from '../../domain/cluster-power/record.js'
import {fileNameOf, type AppEnvironment} from '../locations.js'
import {jsonStateFile, stateKey} from './state-file.js'

/** The record of the last `cluster shutdown` of a context. It exists until a start has undone the shutdown. */
export function shutdownRecordOf(environment: AppEnvironment, context: string): ShutdownRecordFile {
  return jsonStateFile(environment, `shutdowns/${fileNameOf(context)}-${stateKey([context])}`, shutdownRecord)
}
