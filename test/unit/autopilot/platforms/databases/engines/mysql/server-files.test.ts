import {expect} from 'chai'
import {foreignFiles} from '../../../../../../../src/autopilot/platforms/databases/engines/mysql/server-files.js'

const SERVER = `ibdata1 ib_logfile0 ib_buffer_pool ibtmp1 undo001 undo_002 aria_log.00000001 aria_log_control tc.log
  ddl_recovery-backup.log multi-master.info mysqld-bin.000042 mysqld-bin.index binlog.000001.idx db.err db.pid
  mysql.sock.lock mysql.ibd #ib_16384_0.dblwr #innodb_redo/#ib_redo9 app/db.opt app/notes.frm app/notes#P#p0.ibd
  mysql/db.MAD mysql/general_log.CSM sys/a.TRG performance_schema/a_12.sdi grastate.dat gvwstate.dat galera.cache
  system_mysql_backup_11.4.2-MariaDB.sql.zst mysql_upgrade_history .bash_history auto.cnf space1`.split(/\s+/)

describe('the files in the data directory of MariaDB or MySQL', () => {
  it("an owner's dumps and notes are told from the server's files", () => {
    const owned = ['dump.sql', 'all-2026.sql.gz', 'backups/monday.tar', 'app/export.csv', 'README', 'conf/my.cnf']
    const contents = {tables: {}, settings: {files: 'auto.cnf', innodb_data_file_path: 'space1:12M:autoextend'}}
    const database = {engine: 'mysql', name: '/db', path: '/db'} as const
    const capture = {database, method: 'dump', dump: {...database, folder: 'db', contents}} as const
    const names = [...SERVER, ...owned, '.homelab-displaced/1/dump.sql', 'excluded.zip']
    expect(foreignFiles(capture, names, ['*.zip'])).to.have.members(owned)
  })
})
