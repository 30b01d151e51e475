import {err, errAsync, ok, type ResultAsync} from 'neverthrow'
import {failure, type Failure} from '../../domain/failure.js'
import {nodeNotFound} from '../../domain/node/node.js'
import type {PhysicalDisk} from '../../domain/node/physical-disk.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {naturalOrder} from '../../domain/text/natural-order.js'
import {PhysicalDiskRepository} from '../../repositories/node/disks.js'
import {fanOut} from '../operation/fan-out.js'
import {Service} from '../service.js'

interface DiskListing {
  readonly disks: PhysicalDisk[]
  /** A failure for each node that did not respond. */
  readonly failed: readonly Failure[]
}

export class PhysicalDiskService extends Service {
  readonly #disks = this.pve.repository(PhysicalDiskRepository)

  /**
   * Sorted by node and device.
   * @param names of the nodes; all if empty
   */
  list(
    names: readonly string[],
    {parallel, signal}: {readonly parallel: number; readonly signal?: AbortSignal},
  ): ResultAsync<DiskListing, Failure> {
    return this.steps(async function* () {
      const {nodes} = yield* this.cluster.resources('node')
      const unknown = names.find((name) => !nodes.some(({node}) => node === name))
      if (unknown !== undefined) return err(nodeNotFound(unknown, nodes))

      const targets = nodes
        .filter(({node}) => names.length === 0 || names.includes(node))
        .sort((a, b) => naturalOrder(a.node, b.node))
      const done = await fanOut(
        targets,
        ({node}) => node,
        ({node, status}) => (status === 'offline' ? errAsync(offline(node)) : this.#disks.list(node)),
        {parallel, failFast: false, ...(signal && {signal})},
      )
      const failed = done.filter((result) => !result.ok).map(({error}) => error)
      if (failed.length === done.length && failed[0] !== undefined) return err(failed[0])

      const disks = done.flatMap((result) =>
        result.ok ? [...result.value].sort((a, b) => naturalOrder(a.device, b.device)) : [],
      )
      return ok({disks, failed})
    })
  }
}

function offline(node: string): Failure {
  return failure('node-offline', `cannot list the disks of ${node}: it is offline`, {
    hint: prose`See: ${homelab`proxmox cluster status`}`,
    details: {node},
  })
}
