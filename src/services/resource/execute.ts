import {err, errAsync, ok, okAsync, Result, ResultAsync, safeTry} from 'neverthrow'
import {compact} from '../../domain/compact.js'
import {fail, failure, prefixed, type Failure} from '../../domain/failure.js'
import type {UserData} from '../../domain/guest-config/user-data.js'
import {byName} from '../../domain/resource/format.js'
import {parseUserDataOf} from '../../domain/resource/guest/user-data.js'
import {
  resourceTitle,
  stateOf,
  type Change,
  type Desired,
  type SecretReference,
} from '../../domain/resource/resource.js'
import {sentences} from '../../domain/text/advice.js'
import {fanOut} from '../operation/fan-out.js'
import type {ApplyOptions} from '../operation/plan.js'
import {afterWriting, compareResource} from './compare.js'
import type {PlanContext, ResourceStage, WriteContext} from './kind.js'
import {acceptOtherJob} from './other-job.js'
import {inParallel} from './read.js'
import {fileKeyOf} from './report.js'
import {isNested, resourceKindOf, STAGES} from './stages.js'

/** Changes that are made together. */
interface Batch {
  readonly stage: ResourceStage
  readonly changes: readonly Change[]
}

/** Puts changes in dependency order: creations and updates, then deletions in reverse, then the last stages. */
export function inOrder(changes: readonly Change[]): Batch[] {
  const rank = (change: Change) => resourceKindOf(change).rank?.(change) ?? 0
  // The guests of a group are replaced by their numbers, whatever their VMIDs are.
  const nameOf = ({action, desired, id}: Change) => (action === 'replace' ? desired.id : id)
  const batches = STAGES.map((stage) => {
    const sorted = stage.kinds.flatMap(({kind}) =>
      changes
        .filter((change) => change.kind === kind)
        .sort((a, b) => rank(a) - rank(b) || byName(nameOf(a), nameOf(b))),
    )
    const writes = sorted.filter(({action}) => action !== 'delete')
    const deletions = sorted.filter(({action}) => action === 'delete').reverse()
    return stage.run === undefined
      ? {stage, writes, deletions}
      : {stage, writes: [...writes, ...deletions], deletions: []}
  })
  return [
    ...batches.filter(({stage}) => stage.isLast !== true).map(({stage, writes}) => ({stage, changes: writes})),
    ...batches.toReversed().map(({deletions, stage}) => ({stage, changes: deletions})),
    ...batches.filter(({stage}) => stage.isLast === true).map(({stage, writes}) => ({stage, changes: writes})),
  ].filter((batch) => batch.changes.length > 0)
}

/** One run of a plan. It stops at the first failure, because later changes can depend on the failed one. */
export class Execution {
  /** The changes that are complete. */
  readonly done: Change[] = []
  readonly #secrets = new Map<SecretReference, string>()
  readonly #userData = new Map<SecretReference | undefined, UserData>()

  /** @param risky the changes that can block access to the nodes */
  constructor(
    private readonly plan: PlanContext,
    private readonly risky: ReadonlySet<Change>,
    private readonly wait: ApplyOptions,
  ) {}

  /** Returns a context with a fresh reader, which sees the current state of the cluster. */
  context(): WriteContext {
    const secretsOf = ({secrets}: Change) =>
      Object.fromEntries(secrets.map((reference) => [reference.key, this.#secrets.get(reference) ?? '']))
    return {
      ...this.plan,
      reader: this.plan.reader.fresh(),
      wait: this.wait,
      secretsOf,
      userDataOf: ({userDataCommand}) => this.#userData.get(userDataCommand),
      writeEarly: (change) => this.writeEarly(change),
      reach: (goal) => reach(goal, this.context()),
    }
  }

  async run(): Promise<Result<void, Failure>> {
    const secrets = await this.readSecrets()
    if (secrets.isErr()) return secrets

    for (const batch of inOrder(this.plan.changes)) {
      const open = batch.changes.filter((change) => !this.done.includes(change))
      const run = () => new ResultAsync(this.runBatch({...batch, changes: open}))
      const guard = batch.changes.some((change) => this.risky.has(change)) ? this.plan.guard : undefined
      const result = await (guard?.(batch.changes, run) ?? run())
      if (result.isErr()) return result
      // Staged changes only count once they are in effect.
      if (batch.stage.run !== undefined) this.done.push(...batch.changes)
    }

    return ok(undefined)
  }

  /** Reads all secrets up front, so that an unreadable secret stops the run before its first write. */
  private readSecrets(): ResultAsync<void, Failure> {
    const {plan} = this
    const [secrets, userData] = [this.#secrets, this.#userData]
    return safeTry(async function* () {
      for (const {action, desired, isUnfinished, secrets: sent} of plan.changes) {
        const labelled =
          ({field}: SecretReference) =>
          (cause: Failure) =>
            prefixed(`${resourceTitle(desired)}: ${field}`, cause)
        const read = async (reference: SecretReference) => {
          const secret = await (plan.readSecret?.(reference, desired) ??
            fail('usage', 'secrets are not available here'))
          return secret.map((value) => value.reveal()).mapErr(labelled(reference))
        }

        const isNew = action === 'create' || action === 'replace' || isUnfinished === true
        for (const reference of isNew || sent.length > 0 ? desired.secrets : []) {
          secrets.set(reference, yield* await read(reference))
        }

        const command = isNew ? desired.userDataCommand : undefined
        if (command === undefined) continue

        const parsed = await parseUserDataOf(desired, yield* await read(command), 'its output')
        userData.set(command, yield* parsed.mapErr(labelled(command)))
      }

      return ok()
    })
  }

  private async runBatch({changes, stage}: Batch): Promise<Result<void, Failure>> {
    if (stage.run !== undefined) return stage.run(changes, this.context(), (change) => this.write(change), recheck)

    const {parallel} = stage
    for (let next = 0; next < changes.length;) {
      const change = changes[next]!
      const rest = changes.slice(next)
      const end = rest.findIndex((other) => parallel?.isIndependent(other) !== true)
      const together = end === -1 ? rest : rest.slice(0, end)
      const result = await (parallel !== undefined && together.length > 0
        ? this.writeTogether(together, parallel)
        : this.write(change).andTee(() => this.done.push(change)))
      if (result.isErr()) return result

      next += Math.max(together.length, 1)
    }

    return ok(undefined)
  }

  /**
   * Like `write`, for independent creations. After a failure, those that have begun still finish. Nothing is looked up
   * by name while they run, because a guest has no name until its creation task ends.
   */
  private writeTogether(
    planned: readonly Change[],
    {plan}: NonNullable<ResourceStage['parallel']>,
  ): ResultAsync<void, Failure> {
    const {done, wait} = this
    const freshContext = () => this.context()
    return safeTry(async function* () {
      const context = freshContext()
      const rechecked = yield* Result.combine(
        await inParallel(planned, (change) => recheck(change, context).orElse(recovery(change, context))),
      )
      done.push(...planned.filter((_, index) => rechecked[index] === undefined))
      const open = planned.filter((change) => !done.includes(change))
      const writes = yield* plan(compact(rechecked), context)

      // User data may wait for another guest of the same run, as an agent does for its server.
      const write = (change: Change, release: () => void) => {
        wait.onStep?.({text: stepOf(change)})
        const run = () =>
          writes[open.indexOf(change)]!({...wait, onFirstBoot: release}).orElse(recovery(change, context))
        return (context.watch?.(change, context, run) ?? run()).andTee(() => done.push(change))
      }

      const limits = {parallel: context.parallel ?? 1, failFast: true, signal: wait.signal}
      const results = await fanOut(open, stepOf, write, limits)
      const [first, ...others] = results.filter((result) => !result.ok).map(({error}) => error)
      for (const {hint, message} of others) wait.onWarning?.(sentences(message, hint))
      if (first !== undefined) return err(first)

      const skipped = open.find((change) => !done.includes(change))
      if (skipped !== undefined) return err(interruptedBefore(skipped))

      const later = freshContext()
      for (const change of open) yield* writeRest(change, later).mapErr((cause) => about(change, cause))
      return ok(undefined)
    })
  }

  /** A deletion is not checked again in its turn, because another guest may have the VMID by then. */
  private writeEarly(change: Change): ResultAsync<void, Failure> {
    if (change.action !== 'delete') return this.write(change)
    return this.done.includes(change) ? okAsync() : this.write(change).andTee(() => this.done.push(change))
  }

  private write(planned: Change): ResultAsync<void, Failure> {
    if (this.wait.signal?.aborted === true) return errAsync(interruptedBefore(planned))

    this.wait.onStep?.({text: stepOf(planned)})
    const run = () => writeChange(planned, () => this.context()).orElse(recovery(planned, this.context()))
    return this.plan.watch?.(planned, this.plan, run) ?? run()
  }
}

const stepOf = (change: Change): string => `${change.action} ${resourceTitle(change.present ?? change)}`

const about = (change: Change, cause: Failure): Failure => prefixed(resourceTitle(change.present ?? change), cause)

/** The handler for the failure of a change. */
function recovery(change: Change, context: WriteContext) {
  return (cause: Failure) => acceptOtherJob(change, cause, context).mapErr((failed) => about(change, failed))
}

function interruptedBefore(change: Change): Failure {
  return failure('interrupted', `interrupted before the step "${stepOf(change)}"`)
}

/**
 * Reads the resource again and then writes the change. Many kinds have no digest, and the user may confirm the plan
 * much later.
 */
function writeChange(planned: Change, freshContext: () => WriteContext): ResultAsync<void, Failure> {
  const kind = resourceKindOf(planned)
  return safeTry(async function* () {
    const context = freshContext()
    const change = yield* recheck(planned, context)
    if (change === undefined) return ok(undefined)

    yield* kind.write(change, context)
    return change.action === 'create' || change.action === 'replace' ? writeRest(change, freshContext()) : ok(undefined)
  })
}

/** Updates the settings of a new resource that still differ. */
function writeRest({desired}: Change, context: WriteContext): ResultAsync<void, Failure> {
  const later = afterWriting(context)
  return compareResource(desired, later).andThen(({change}) =>
    change === undefined || change.action === 'create' ? ok(undefined) : resourceKindOf(change).write(change, later),
  )
}

function reach(goal: Desired, context: WriteContext): ResultAsync<void, Failure> {
  return compareResource(goal, context).andThen(({change}) =>
    change === undefined ? ok() : resourceKindOf(change).write(change, context),
  )
}

/** Reads a resource again, and returns the part of its change that is still needed. */
function recheck(planned: Change, context: PlanContext): ResultAsync<Change | undefined, Failure> {
  // Nothing is replaced that the plan did not show.
  const replace = planned.action === 'replace' ? context.replace : undefined
  // A guest that was found by its name keeps its VMID for the rest of the run.
  return compareResource({...planned.desired, id: planned.id}, {...context, replace}).andThen(({change}) =>
    change === undefined ? ok(undefined) : requireUnchanged(planned, change, context).map(() => change),
  )
}

/** Fails if the run would now overwrite something that the plan did not show. */
function requireUnchanged(planned: Change, change: Change, {reader}: PlanContext): ResultAsync<void, Failure> {
  const kind = resourceKindOf(change)
  // A nested resource is created with its owner, and may inherit settings from a template.
  const isPart = isNested(change)
  if (planned.present === undefined && (change.present === undefined || isPart)) return okAsync(undefined)

  const conflict = (what: string) =>
    fail('digest-changed', `${what} since the plan was made`, {hint: 'Run the command again to see the new plan'})
  return kind.comparer(reader).andThen((canonical) => {
    if (change.present === undefined) {
      return change.action === 'finish' || isPart ? ok(undefined) : conflict('it was deleted')
    }

    if (planned.present === undefined) return conflict('someone else has created it')

    const isOtherGuest = planned.present.origin?.createdMs !== change.present.origin?.createdMs
    if (change.action === 'replace' && isOtherGuest) return conflict('someone else has replaced it')

    const [before, now] = [stateOf(planned.present), stateOf(change.present)]
    const changed = change.keys.find((key) => canonical(key, before[key]) !== canonical(key, now[key]))
    return changed === undefined ? ok(undefined) : conflict(`${fileKeyOf(change.present, changed)} has changed`)
  })
}
