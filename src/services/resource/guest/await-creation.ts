import {ok, type Result} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {isBeingCreated} from '../../../domain/guest/nameless.js'
import {readOrigin} from '../../../domain/guest/origin.js'
import type {Change} from '../../../domain/resource/resource.js'
import {pollDelay} from '../../../domain/task/task.js'
import {awakeTime} from '../../../domain/time/clock.js'
import {until} from '../../../domain/time/until.js'
import {isCausedByOtherClient} from '../../../repositories/failure.js'
import type {ClusterReader} from '../../../repositories/resource/reader.js'
import {UNFINISHED_WAIT_MS} from '../../lookup/namesakes.js'
import {pollingOptions} from '../../operation/wait-options.js'
import type {WriteContext} from '../kind.js'
import {typeOf} from './create.js'
import {findGuest} from './lookup.js'
import {readState} from './read.js'

/** `idle`: the guest is unfinished, and nothing shows that a job is still at work on it. */
type Progress = 'busy' | 'ended' | 'idle'

/** Waits until another job has finished a guest, or seems to have given up. Fails with `timeout` or `interrupted`. */
export function awaitCreation(change: Change, {reader, wait}: WriteContext): Promise<Result<void, Failure>> {
  const {clock} = reader.pve
  const what = `another job to finish ${change.kind} ${change.id}`
  let busyAtMs = awakeTime(clock)

  const poll = async () => {
    const progress = await progressOf(change, reader.fresh())
    if (progress === 'busy') busyAtMs = awakeTime(clock)
    if (progress === 'ended' || awakeTime(clock) - busyAtMs >= UNFINISHED_WAIT_MS) return ok(undefined)

    wait.onStep?.({text: `waiting for ${what}`})
    return undefined
  }

  return until<Result<void, Failure>>(poll, pollingOptions(wait, clock, pollDelay, what))
}

async function progressOf(change: Change, reader: ClusterReader): Promise<Progress> {
  const state = await findGuest(reader, change.id, typeOf(change)).andThen((guest) =>
    guest === undefined ? ok(undefined) : readState(reader, guest),
  )
  if (state.isErr()) return isCausedByOtherClient(state.error) ? 'idle' : 'ended'
  if (state.value === undefined) return 'ended'

  const {config, guest} = state.value
  if (isBeingCreated(config)) return 'busy'

  const mark = readOrigin(config['description'], guest.vmid)?.unfinished
  if (mark === undefined || mark.firstBoot === 'failed') return 'ended'

  const runsUserData = guest.status === 'running' && (mark.firstBoot === 'pending' || mark.firstBoot === 'started')
  return runsUserData || config['lock'] === 'migrate' ? 'busy' : 'idle'
}
