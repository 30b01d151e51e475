import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import {resourceTitle, type Change} from '../../domain/resource/resource.js'
import {isCausedByOtherClient} from '../../repositories/failure.js'
import {afterWriting, compareResource} from './compare.js'
import type {WriteContext} from './kind.js'
import {resourceKindOf} from './stages.js'

/**
 * Handles the failure of a creation. It succeeds if another job was faster, and leaves the resource as it is described.
 * Two runs of the same files could otherwise each lose one guest to the other, and both fail.
 */
export function acceptOtherJob(change: Change, cause: Failure, context: WriteContext): ResultAsync<undefined, Failure> {
  return safeTry(async function* () {
    if ((change.action !== 'create' && change.action !== 'finish') || !isCausedByOtherClient(cause)) return err(cause)

    yield* (await resourceKindOf(change).awaitCreation?.(change, context)) ?? ok()
    const now = await compareResource(change.desired, afterWriting({...context, reader: context.reader.fresh()}))
    if (now.isErr() || now.value.present === undefined || now.value.change !== undefined) return err(cause)

    context.wait.onNote?.(`another job has created ${resourceTitle(now.value.present)}`)
    return ok(undefined)
  })
}
