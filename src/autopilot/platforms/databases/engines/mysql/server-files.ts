/** Tells the files of MariaDB, MySQL, Percona and Galera from those that an owner keeps in the data directory. */

import {patternTest} from '../../../../core/programs/exclude-patterns.js'
import type {DatabaseCapture} from '../../outcome.js'

const SERVER_FILES = [
  // Tables and their definitions
  /\.(?:ibd|isl|cfg|frm|sdi|opt|par|MY[DI]|MA[DI]|MRG|CS[MV]|AR[MNZ]|TR[GN]|TM[DM]|BAK|tokudb)$|\.mrn\b/,
  // Files and folders of the storage engines
  /^(?:ibdata|ibtmp|ib_|undo_?\d|aria_log|tokudb)|(?:^|\/)#|^\.rocksdb\/|\.(?:ibu|ibb|dblwr)$/,
  // Logs and replication
  /\.(?:\d{6}(?:\.idx)?|index|state|info|err|log(?:[.-][\d.]+(?:gz|old)?)?|pid|lock)$|^core(?:\.\d+)?$/,
  /^(?:galera\.cache|gcache\.|g[rv][aw]state\.dat|wsrep_|sst_|\.sst\/|xtrabackup_|mariadb_backup_)/,
  // Upgrades. MariaDB's image saves the system tables before each.
  /^(?:mysql_upgrade_history|system_mysql_backup_)/,
  // The directory is also the home folder of the server's account. Restores leave their own files in it.
  /^\.(?:cache\/|mysqlsh\/|\w+_history$|bash|profile$)|^lost\+found\/|\.homelab-/,
]

/** Returns the owner's files among some in a data directory. The dumps of PostgreSQL contain them. */
export function foreignFiles({dump}: DatabaseCapture, names: readonly string[], exclude: readonly string[]): string[] {
  if (dump?.engine !== 'mysql' || dump.path === undefined) return []

  const {files = '', innodb_data_file_path: tablespaces = ''} = dump.contents.settings
  const known = `${files} ${tablespaces}`.split(/[ :;]/)
  const isExcluded = patternTest(exclude, [dump.path])
  const others = names.filter((name) => !known.includes(name) && !SERVER_FILES.some((pattern) => pattern.test(name)))
  return others.filter((name) => !isExcluded(`${dump.path}/${name}`)).sort()
}
