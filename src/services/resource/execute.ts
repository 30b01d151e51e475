import {err, ok, okAsync, ResultAsync, safeTry, type Result} from 'neverthrow'
import {fail, failAsync, type Failure} from '../../domain/failure.js'
import {byName} from '../../domain/resource/format.js'
import {stateOf, type Change, type SecretReference} from '../../domain/resource/resource.js'
import type {ApplyOptions} from '../operation/plan.js'
import {compareResource} from './compare.js'
import type {PlanContext, ResourceStage, WriteContext} from './kind.js'
import {fileKeyOf, resourceTitle} from './report.js'
import {isNested, resourceKindOf, STAGES} from './stages.js'

/** Changes that are made together. */
interface Batch {
  readonly stage: ResourceStage
  readonly changes: readonly Change[]
}

/** Puts changes in dependency order: creations and updates, then deletions in reverse, then the last stages. */
export function inOrder(changes: readonly Change[]): Batch[] {
  const rank = (change: Change) => resourceKindOf(change).rank?.(change) ?? 0
  const batches = STAGES.map((stage) => {
    const sorted = stage.kinds.flatMap(({kind}) =>
      changes.filter((change) => change.kind === kind).sort((a, b) => rank(a) - rank(b) || byName(a.id, b.id)),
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
    return {...this.plan, reader: this.plan.reader.fresh(), wait: this.wait, secretsOf}
  }

  async run(): Promise<Result<void, Failure>> {
    const secrets = await this.readSecrets()
    if (secrets.isErr()) return secrets

    for (const batch of inOrder(this.plan.changes)) {
      const run = () => new ResultAsync(this.runBatch(batch))
      const guard = batch.changes.some((change) => this.risky.has(change)) ? this.plan.guard : undefined
      const result = await (guard?.(batch.changes, run) ?? run())
      if (result.isErr()) return result
      // Staged changes only count once they are in effect.
      if (batch.stage.run !== undefined) this.done.push(...batch.changes)
    }

    return ok(undefined)
  }

  /** Reads all secrets up front, so that an unreadable secret stops the run before its first write. */
  private async readSecrets(): Promise<Result<void, Failure>> {
    const needed = this.plan.changes.filter(({isUnfinished, secrets}) => secrets.length > 0 || isUnfinished === true)
    for (const {desired} of needed) {
      for (const reference of desired.secrets) {
        const secret = await (this.plan.readSecret?.(reference, desired) ??
          fail('usage', 'secrets are not available here'))
        if (secret.isErr()) return err(prefixed(`${resourceTitle(desired)}: ${reference.field}`, secret.error))

        this.#secrets.set(reference, secret.value.reveal())
      }
    }

    return ok(undefined)
  }

  private async runBatch({changes, stage}: Batch): Promise<Result<void, Failure>> {
    if (stage.run !== undefined) return stage.run(changes, this.context(), (change) => this.write(change), recheck)

    for (const change of changes) {
      const result = await this.write(change)
      if (result.isErr()) return result

      this.done.push(change)
    }

    return ok(undefined)
  }

  private write(planned: Change): ResultAsync<void, Failure> {
    const step = `${planned.action} ${resourceTitle(planned.present ?? planned)}`
    if (this.wait.signal?.aborted === true) return failAsync('interrupted', `interrupted before the step "${step}"`)

    this.wait.onStep?.({text: step})
    return writeChange(planned, () => this.context()).mapErr((cause) =>
      prefixed(resourceTitle(planned.present ?? planned), cause),
    )
  }
}

/** Adds the subject to the message of a failure. */
export function prefixed(subject: string, cause: Failure): Failure {
  return {...cause, message: `${subject}: ${cause.message}`}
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
    if (change.action !== 'create') return ok(undefined)

    const later = {...freshContext(), sendSecrets: false}
    const rest = (yield* compareResource(change.desired, later)).change
    return rest === undefined || rest.action === 'create' ? ok(undefined) : kind.write(rest, later)
  })
}

/** Reads a resource again, and returns the part of its change that is still needed. */
function recheck(planned: Change, context: PlanContext): ResultAsync<Change | undefined, Failure> {
  // A guest that was found by its name keeps its VMID for the rest of the run.
  return compareResource({...planned.desired, id: planned.id}, context).andThen(({change}) =>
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

    const [before, now] = [stateOf(planned.present), stateOf(change.present)]
    const changed = change.keys.find((key) => canonical(key, before[key]) !== canonical(key, now[key]))
    return changed === undefined ? ok(undefined) : conflict(`${fileKeyOf(change.present, changed)} has changed`)
  })
}
