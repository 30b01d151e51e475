import {err, ok, type Result} from 'neverthrow'
import {readBackupLog} from '../../domain/backup/log.js'
import {defined} from '../../domain/defined.js'
import {failure, type Failure} from '../../domain/failure.js'
import type {TaskReport} from '../../domain/task/task.js'
import {parseUpid} from '../../domain/task/upid.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {awakeTime} from '../../domain/time/clock.js'
import type {Pve} from '../../repositories/pve.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {TaskService} from '../task/tasks.js'

/** A finished task, without its log if that could not be read. */
export interface EndedBackup {
  readonly report: TaskReport
  readonly log?: readonly string[]
}

/** Waits for backup tasks. If a node fails, its tasks fail as well, so the wait ends. */
export class BackupWatch extends Service {
  private readonly tasks = this.pve.service(TaskService)

  /** @param nodeGraceMs how long a node may be offline before its task is given up */
  constructor(
    pve: Pve,
    private readonly nodeGraceMs = 60_000,
  ) {
    super(pve)
  }

  /** @returns like `TaskService.wait`, and `node-offline` if the node of the task went offline */
  async wait(upid: string, vmid: number, what: string, options: WaitOptions): Promise<Result<EndedBackup, Failure>> {
    const node = parseUpid(upid)?.node ?? ''
    let offlineSince: number | undefined
    const report = await this.tasks.wait(upid, what, options, {
      parseProgress(lines) {
        const {guests, waiting} = readBackupLog(lines)
        const text = waiting ? `${what}: waiting for another backup on ${node}` : what
        return {text, ...defined({fraction: guests.get(vmid)?.fraction})}
      },
      onPoll: async (silent) => {
        if (!silent) offlineSince = undefined
        else if (await this.isOffline(node)) offlineSince ??= awakeTime(this.clock)
        return offlineSince !== undefined && awakeTime(this.clock) - offlineSince >= this.nodeGraceMs
          ? nodeGone(node, upid, what)
          : undefined
      },
    })
    if (report.isErr()) return err(report.error)

    const log = (await this.tasks.log(upid)).unwrapOr(undefined)
    return ok({report: report.value, ...defined({log})})
  }

  /** True if the cluster reports the node as offline; false if the cluster is unreachable too. */
  private async isOffline(node: string): Promise<boolean> {
    const resources = await this.cluster.resources('node')
    return (
      resources.isOk() &&
      resources.value.nodes.some((nodeEntry) => nodeEntry.node === node && nodeEntry.status === 'offline')
    )
  }
}

function nodeGone(node: string, upid: string, what: string): Failure {
  return failure('node-offline', `${what}: node ${node} went offline`, {
    hint: prose`To see the state of the nodes: ${homelab`proxmox node list`}. When the node is back: ${homelab`proxmox task show ${upid}`}`,
    upid,
    details: {reason: 'node-gone', node},
  })
}
