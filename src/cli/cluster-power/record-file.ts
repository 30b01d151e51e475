import {ENVIRONMENT_CONTEXT} from '../../config/resolve-context.js'
import {shutdownRecordOf} from '../../config/state/shutdown-record.js'
import type {ShutdownRecordFile} from '../../domain/cluster-power/record.js'
import type {BaseCommand} from '../base-command.js'

/** The record of a command's cluster. It survives a change of a context's endpoints, e.g. because a node is dead. */
export async function recordFileOf(command: BaseCommand): Promise<ShutdownRecordFile> {
  const {endpoints, name} = await command.settings()
  // Environment variables can name another cluster each time.
  return shutdownRecordOf(command.environment, name === ENVIRONMENT_CONTEXT ? `${name} ${endpoints[0]}` : name)
}
