import {ok, safeTry} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import type {RecordedOrder} from '../backup/restore-job.js'
import {RestoreRuns, storedBackup} from '../backup/restore.js'
import {runnerOf} from '../core/runs/runner.js'
import {anyReplica} from '../platforms/files/replicas.js'
import {findPart} from './browse/listing.js'

const {work} = RestoreRuns.definition

/** The restores that the daemon executes. No command waits for them, so they go on with a copy by themselves. */
export const DaemonRestores = runnerOf({
  ...RestoreRuns.definition,
  async work(step) {
    const {autopilot, before, run, save, target: service} = step
    const order = before.result
    if (order?.inPlace === undefined || !order.mayUseCopies) return work(step)

    const fallbacks: string[] = []
    const read = anyReplica(autopilot, service, (text) => fallbacks.push(text))
    const restored = await read(order.from, (from) =>
      safeTry(async function* () {
        if (from === order.from) return work(step)

        // A copy may store hard links differently.
        const part = order.part && (yield* findPart(autopilot, service, from, {wanted: order.part.path, isExact: true}))
        const {hasBegun} = autopilot.state.steps(run, 'restore')[0]?.result ?? {}
        const next: RecordedOrder = {
          ...order,
          from: storedBackup(service, {...order, from}),
          ...defined({hasBegun, part}),
        }
        save(next)
        return work({...step, before: {...before, result: next}})
      }),
    )
    if (restored.isErr() || fallbacks.length === 0) return restored
    return ok({...restored.value, warnings: [...fallbacks, ...(restored.value.warnings ?? [])]})
  },
})
