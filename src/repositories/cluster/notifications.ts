import {err, ok, ResultAsync} from 'neverthrow'
import {compact} from '../../domain/compact.js'
import type {Failure} from '../../domain/failure.js'
import {isRealAddress, type Matcher, type NotificationSetup} from '../../domain/job/notifications.js'
import {GrantRepository} from '../access/grants.js'
import {asFlag, asText, requestRows, type Fields} from '../reply.js'
import {Repository} from '../repository.js'

/** The routing of notifications: `/cluster/notifications`. */
export class NotificationRepository extends Repository {
  /** Fails with `permission` without Mapping.Audit on `/mapping/notifications`. */
  setup(): ResultAsync<NotificationSetup, Failure> {
    const {notifications} = this.api.cluster
    return ResultAsync.combine([
      requestRows('list the notification matchers', () => notifications.matchers.$get()),
      requestRows('list the notification targets', () => notifications.targets.$get()),
      requestRows('list the sendmail targets', () => notifications.endpoints.sendmail.$get()),
      requestRows('list the SMTP targets', () => notifications.endpoints.smtp.$get()),
      new GrantRepository(this.connection).users(),
    ] as const)
      .map(([matchers, targets, sendmail, smtp, users]): NotificationSetup => {
        const silent = [...sendmail, ...smtp].filter((target) => !hasRecipient(target, users)).map(({name}) => name)
        const working = targets.filter(({disable, name}) => !asFlag(disable) && !silent.includes(name))
        return {
          matchers: matchers.filter(({disable}) => !asFlag(disable)).map(matcherFrom),
          targets: new Set(working.map(({name}) => String(name))),
        }
      })
      .orElse((failed) =>
        failed.kind === 'not-supported' ? ok({matchers: [], targets: new Set<string>()}) : err(failed),
      )
  }
}

function hasRecipient(target: Fields, users: readonly Fields[]): boolean {
  const mayHaveAddress = (id: string): boolean => {
    // The list omits users whom the login may not see.
    const user = users.find(({userid}) => userid === id)
    return user === undefined || isRealAddress(asText(user.email) ?? '')
  }

  return textsOf(target.mailto).some(isRealAddress) || textsOf(target['mailto-user']).some(mayHaveAddress)
}

function matcherFrom(row: Fields): Matcher {
  return {
    expression: asText(row.expression),
    mode: asText(row.mode) ?? 'all',
    isInverted: asFlag(row['invert-match']),
    severities: textsOf(row['match-severity']),
    fields: textsOf(row['match-field']),
    hasCalendar: textsOf(row['match-calendar']).length > 0,
    targets: textsOf(row.target),
  }
}

function textsOf(value: unknown): string[] {
  return compact([value].flat().map((item) => asText(item)))
}
