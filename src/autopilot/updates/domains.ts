import {err, ok, type Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import {trimmedLines} from '../../domain/text/lines.js'
import {onDomain, type Domain} from '../programs/libvirt.js'
import type {Programs} from '../programs/program.js'
import {timeOfRun} from '../settings/run.js'
import type {Undoer, RollbackPoint} from '../settings/update.js'

const MARK = /^homelab-(\d{8}-\d{6}-[0-9a-z]{4})$/

/** Undoes updates of a libvirt domain with snapshots. They include its memory if it is running. */
export class DomainSnapshots implements Undoer {
  constructor(
    private readonly domain: Domain,
    private readonly programs: Programs,
  ) {}

  async keep(run: string): Promise<Result<RollbackPoint, Failure>> {
    const known = await this.waysBack()
    if (known.isErr()) return err(known.error)
    const made = known.value.find((one) => one.run === run)
    if (made !== undefined) return ok(made)
    const created = await this.#virsh('snapshot-create-as', '--name', `homelab-${run}`, '--atomic')
    return created
      .map(() => wayBackOf(run))
      .mapErr((failed) => ({
        ...failed,
        hint: 'Only disks in the format qcow2 have snapshots. To update without a way back: set snapshot: false in update',
      }))
  }

  async rollBack({id}: RollbackPoint): Promise<Result<void, Failure>> {
    return (await this.#virsh('snapshot-revert', '--snapshotname', id, '--running')).map(() => undefined)
  }

  async waysBack(): Promise<Result<readonly RollbackPoint[], Failure>> {
    return (await this.#virsh('snapshot-list', '--name')).map((text) =>
      trimmedLines(text)
        .flatMap((name) => {
          const run = MARK.exec(name)?.[1]
          return run === undefined ? [] : [wayBackOf(run)]
        })
        .sort((a, b) => b.time - a.time),
    )
  }

  async forget({id}: RollbackPoint): Promise<Result<void, Failure>> {
    return (await this.#virsh('snapshot-delete', '--snapshotname', id)).map(() => undefined)
  }

  #virsh(...words: readonly string[]): Promise<Result<string, Failure>> {
    return onDomain(this.domain, this.programs, words)
  }
}

function wayBackOf(run: string): RollbackPoint {
  return {id: `homelab-${run}`, run, time: timeOfRun(run)}
}
