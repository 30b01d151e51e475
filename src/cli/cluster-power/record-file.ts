import {clusterKeyOf} from '../../config/resolve-context.js'
import {shutdownRecordOf} from '../../config/state/shutdown-record.js'
import type {ShutdownRecordFile} from '../../domain/cluster-power/record.js'
import type {BaseCommand} from '../base-command.js'

export async function recordFileOf(command: BaseCommand): Promise<ShutdownRecordFile> {
  return shutdownRecordOf(command.environment, clusterKeyOf(await command.settings()))
}
