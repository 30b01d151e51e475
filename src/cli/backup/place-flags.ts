import {defined} from '../../domain/defined.js'
import type {BackupPlaces} from '../../services/backup/find.js'
import {textFlag, textsFlag} from '../flags.js'
import type {FlagValues} from '../list-command.js'

export const backupPlaceFlags = {
  storage: textsFlag('Include only backups on this storage; repeatable.', 'STORAGE'),
  node: textFlag('Filter by node.', 'NODE'),
}

export function backupPlaces({node, storage}: FlagValues<typeof backupPlaceFlags>): BackupPlaces {
  return defined({node, storages: storage, isNamed: storage !== undefined})
}
