import {ok, okAsync, ResultAsync} from 'neverthrow'
import type {Grant, Role} from '../../domain/access/grant.js'
import {fail, type Failure} from '../../domain/failure.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {naturalOrder} from '../../domain/text/natural-order.js'
import {closest} from '../../domain/text/suggest.js'
import {GrantRepository} from '../../repositories/access/grants.js'
import {makePlan, type ApplyOptions, type Plan, type TaskResult} from '../operation/plan.js'
import {Service} from '../service.js'

export interface GrantChange extends Grant, TaskResult {
  readonly changed: boolean
  readonly action: 'add' | 'remove'
  /** Set if the user account was created for this grant. */
  readonly userCreated?: true
}

/** Lists and changes the roles of users, groups and tokens. */
export class GrantService extends Service {
  private readonly grants = this.pve.repository(GrantRepository)

  list(): ResultAsync<Grant[], Failure> {
    return this.grants
      .list()
      .map((all) => all.sort((a, b) => naturalOrder(a.path, b.path) || naturalOrder(a.subject, b.subject)))
  }

  /** @returns `not-found` for an unknown role or subject */
  planAdd(grant: Grant): ResultAsync<Plan<GrantChange, GrantChange>, Failure> {
    return ResultAsync.combine([
      this.grants.list(),
      this.grants.roles(),
      this.grants.subjects(grant.type),
    ] as const).andThen(([all, roles, subjects]) => {
      const found = all.find((existing) => isSame(existing, grant))
      const unknown = missing('role', grant.role, idsOf(roles)) ?? missing(grant.type, grant.subject, subjects)
      if (unknown !== undefined) return unknown
      return this.plan({...grant, action: 'add', changed: found?.propagates !== grant.propagates})
    })
  }

  /** Plans to create a user, group or token and then to grant it a role. The role is checked first. */
  planWith<P extends object, D extends TaskResult>(
    creation: Plan<P, D>,
    grant: Grant,
  ): ResultAsync<Plan<P & {readonly grant: Grant}, D & {readonly grant: Grant}>, Failure> {
    return this.grants.roles().andThen(
      (roles) =>
        missing('role', grant.role, idsOf(roles)) ??
        okAsync({
          ...creation,
          preview: {...creation.preview, grant},
          apply: (options: ApplyOptions) => this.createAndGrant(creation, grant, options),
        }),
    )
  }

  private createAndGrant<P extends object, D extends TaskResult>(
    creation: Plan<P, D>,
    grant: Grant,
    options: ApplyOptions,
  ): ResultAsync<D & {readonly grant: Grant}, Failure> {
    return this.steps(async function* () {
      const done = yield* creation.apply(options)
      yield* this.grants.change(grant, false).mapErr((failed) => ({
        ...failed,
        message: `${grant.subject} was created, but without a role: ${failed.message}`,
        hint: prose`To grant the role: ${homelab`proxmox acl add ${grant.path} --role ${grant.role} --${grant.type} ${grant.subject}`}`,
      }))
      return ok({...done, grant})
    })
  }

  planRemove(grant: Grant): ResultAsync<Plan<GrantChange, GrantChange>, Failure> {
    return this.grants.list().andThen((all) => {
      const found = all.find((existing) => isSame(existing, grant))
      return found === undefined
        ? fail('not-found', `${grant.type} ${grant.subject} does not have the role ${grant.role} on ${grant.path}`, {
            isDefinite: true,
            hint: prose`See: ${homelab`proxmox acl list`}`,
          })
        : this.plan({...found, action: 'remove', changed: true})
    })
  }

  private plan(change: GrantChange) {
    return okAsync<Plan<GrantChange, GrantChange>, Failure>(
      makePlan<GrantChange, GrantChange>({
        preview: change,
        changes: change.changed,
        apply: () =>
          (change.changed ? this.grants.change(change, change.action === 'remove') : okAsync(undefined)).map(
            () => change,
          ),
      }),
    )
  }
}

const isSame = (a: Grant, b: Grant): boolean =>
  a.path === b.path && a.role === b.role && a.type === b.type && a.subject === b.subject

function missing(noun: string, name: string, known: readonly string[]) {
  if (known.includes(name)) return

  const near = closest(name, known)
  return fail('not-found', `${noun} "${name}" not found`, {
    hint: prose`${near === undefined ? '' : `Did you mean "${near}"? `}See: ${homelab`proxmox ${noun} list`}`,
    details: {[noun]: name},
  })
}

const idsOf = (roles: readonly Role[]): readonly string[] => roles.map(({id}) => id)
