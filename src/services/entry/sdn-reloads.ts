import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {readUpid} from '../../domain/task/upid.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {ClusterRepository} from '../../repositories/cluster/cluster.js'
import {TaskRepository} from '../../repositories/node/tasks.js'
import type {Pve} from '../../repositories/pve.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {TaskService} from '../task/tasks.js'

/**
 * Checks each node's network reload after the SDN was applied, because that task ends with OK even if they fail. Fails
 * with `task-failed` and the error of each failed node, or with the failure of a request. An offline node is a warning.
 * @param upid the finished `reloadnetworkall` task
 */
export function checkSdnReloads(pve: Pve, upid: string, options: WaitOptions): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const tasks = pve.repository(TaskRepository)
    const parent = yield* readUpid(upid)
    const log = yield* tasks.log(parent)
    const {nodes} = yield* pve.repository(ClusterRepository).resources('node')
    const errors: string[] = []
    for (const {node, status} of nodes) {
      if (status === 'offline') {
        options.onWarning?.(
          prose`${node} is offline and has not reloaded its network. When it is back: ${homelab`proxmox api put /cluster/sdn`}`,
        )
        continue
      }

      const reloads = await tasks.list(node, {type: 'srvreload', since: {at: parent.startTime}}).unwrapOr([])
      const reload = reloads.find(({id}) => id === 'networking')
      const report = reload && (yield* pve.service(TaskService).wait(reload.upid, `the reload on ${node}`, options))
      // The reload belongs to root, so a login without Sys.Audit sees only the copy of its error in the log.
      const error = report === undefined ? errorInLog(log, node) : report.outcome === 'failed' && report.exitStatus
      if (error) errors.push(`${node}: ${error}`)
    }

    if (errors.length === 0) return ok()
    return fail('task-failed', `the network reload failed on ${errors.join('; on ')}`, {upid, taskLog: log})
  })
}

/** The output below `NODE: reloading network config`. Empty after a successful reload. */
function errorInLog(log: readonly string[], node: string): string {
  const start = log.indexOf(`${node}: reloading network config`)
  if (start === -1) return ''

  const rest = log.slice(start + 1)
  const end = rest.findIndex((line) => /^(?:TASK |\S+: (?:reloading network config|node is offline)$)/.test(line))
  const output = end === -1 ? rest : rest.slice(0, end)
  return output.filter((line) => !/\bwarn/i.test(line)).join(' ')
}
