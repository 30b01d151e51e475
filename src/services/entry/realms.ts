import type {ResultAsync} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import type {TaskReport} from '../../domain/task/task.js'
import {EntryRepository} from '../../repositories/entry.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {TaskService} from '../task/tasks.js'

/** Synchronizes authentication realms with their directory servers. */
export class RealmService extends Service {
  /** @param scope `users`, `groups` or `both` */
  sync(realm: string, scope: string, dryRun: boolean, waitOptions: WaitOptions): ResultAsync<TaskReport, Failure> {
    const what = `synchronize the realm ${realm}`
    const parameters = {scope, 'enable-new': '1', ...(dryRun && {'dry-run': '1'})}
    return this.pve
      .repository(EntryRepository)
      .act(what, '/access/domains/{id}/sync', realm, parameters)
      .andThen((upid) => this.pve.service(TaskService).waitOk(String(upid), what, waitOptions))
  }

  /** The lines in which a dry run has logged its plan, e.g. `adding user 'ann@home'`. The server returns it nowhere else. */
  planOf({upid}: TaskReport): ResultAsync<string[], Failure> {
    const log = this.pve.service(TaskService).log(upid)
    return log.map((lines) => lines.filter((line) => line !== '' && !line.startsWith('TASK ')))
  }
}
