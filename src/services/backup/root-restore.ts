import {err, ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {nodeCommand} from '../../domain/shell/node-commands.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {TaskRepository} from '../../repositories/node/tasks.js'
import type {Pve} from '../../repositories/pve.js'
import type {NodeShell} from '../node/node-shell.js'
import {findLostTask} from '../operation/repeat.js'

const POLL_MS = 500

/**
 * Starts a restore as root over SSH, and returns its UPID as soon as the API lists the task. From then on, the task is followed
 * like any other. Fails with the error of the command if it started no task.
 */
export async function startAsRoot(
  pve: Pve,
  ssh: NodeShell,
  words: readonly string[],
  {node, type, vmid}: {readonly node: string; readonly type: string; readonly vmid: number},
): Promise<Result<string, Failure>> {
  const list = () => pve.repository(TaskRepository).list(node, {type, vmid})
  const earlier = await list()
  if (earlier.isErr()) return err(earlier.error)

  const known = new Set(earlier.value.map(({upid}) => upid))
  const sinceMs = pve.clock.now()
  const command = Promise.resolve(ssh(node, nodeCommand('restore', ...words)))
  for (;;) {
    const pause = new AbortController()
    const ended = await Promise.race([command, pve.clock.sleep(POLL_MS, pause.signal)])
    pause.abort()
    const started = (await list()).unwrapOr([]).find(({upid}) => !known.has(upid))
    if (started !== undefined) return ok(started.upid)
    if (ended === undefined) continue

    const late = await findLostTask(pve, {known, node, type, vmid}, sinceMs)
    if (late !== undefined) return ok(late)
    if (ended.isErr()) return err(ended.error)
    return fail('outcome-unknown', `${words[0]} ended on ${node}, but its task was not found`, {
      hint: prose`To find the task: ${homelab`proxmox task list --node ${node} --type ${type}`}`,
    })
  }
}
