import {err, ok, type Result} from 'neverthrow'
import {parseBackupVolume} from '../../domain/backup/backup.js'
import type {Failure} from '../../domain/failure.js'
import {memoryOverrides, savedMemory} from '../../domain/restore-test/adapt.js'
import {formatSize} from '../../domain/text/size.js'
import type {GuestRestoreRequest} from '../backup/restore-request.js'
import {BackupRestoreService, type GuestRestorePlan} from '../backup/restore.js'
import {Service} from '../service.js'

/** The restore of a test guest that fits its node. */
export interface Fit {
  readonly plan: GuestRestorePlan
  /** The memory that the test guest does not get, such as `2 GiB of its memory`. */
  readonly lessMemory: string | undefined
}

/** Fits test guests into the free memory and space of a node. */
export class FitService extends Service {
  private readonly restores = this.pve.service(BackupRestoreService)

  /**
   * Plans a restore at full size if that fits. Otherwise a VM gets the free memory, and a thin storage needs space only
   * for the data. Fails like `BackupRestoreService.plan`.
   */
  async plan(saved: Readonly<Record<string, string>>, request: GuestRestoreRequest): Promise<Result<Fit, Failure>> {
    const whole = await this.restores.plan({...request, needsFullSize: true})
    if (whole.isOk()) return ok({plan: whole.value, lessMemory: undefined})
    if (!['no-capacity', 'refused'].includes(whole.error.kind)) return err(whole.error)

    const isVm = parseBackupVolume(request.backup)?.type === 'qemu'
    const memory = isVm ? memoryOverrides(saved, await this.freeMemory(request)) : {}
    const settings = {...request.settings, options: {...request.settings.options, ...memory}}
    const reduced = await this.restores.plan({...request, settings})
    if (reduced.isErr()) return err(reduced.error)

    const missingBytes = savedMemory(saved) - savedMemory({...saved, ...memory})
    const lessMemory = missingBytes > 0 ? `${formatSize(missingBytes)} of its memory` : undefined
    return ok({plan: reduced.value, lessMemory})
  }

  /** The free memory of the requested node, or else the most that a node has. */
  private async freeMemory({memoryCeiling = 1, node}: GuestRestoreRequest): Promise<number> {
    const {nodes} = await this.cluster.current({}).unwrapOr({nodes: []})
    const free = nodes
      .filter((candidate) => candidate.node === (node ?? candidate.node))
      .map(({memoryBytes = 0, memoryUsedBytes = Infinity}) => memoryBytes * memoryCeiling - memoryUsedBytes)
    return Math.max(0, ...free)
  }
}
