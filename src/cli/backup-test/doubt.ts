import type {Backup} from '../../domain/backup/backup.js'
import {doubtAboutBackup} from '../../domain/restore-test/recorded.js'
import type {BaseCommand} from '../base-command.js'
import {TestFiles} from './history.js'

/** Warns if a backup has failed a test on this machine, or the verification of its backup server. */
export async function warnIfInDoubt(command: BaseCommand, backup: Backup): Promise<void> {
  const {endpoints} = await command.settings()
  const doubt = doubtAboutBackup(backup, new TestFiles(command.environment, endpoints).list())
  if (doubt !== undefined) await command.warning(`${backup.volume} is in doubt: ${doubt}`)
}
