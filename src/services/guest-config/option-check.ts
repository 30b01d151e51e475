import {err, ok, type Result} from 'neverthrow'
import type {FailureReason} from '../../domain/failure-details.js'
import {fail, type Failure} from '../../domain/failure.js'
import {configKind, isRequestParameter, unknownKey} from '../../domain/guest-config/keys.js'
import type {GuestType} from '../../domain/guest.js'
import {refusedOptions, type PlannedOptions, type RefusedOption} from '../../repositories/guest/refused-options.js'
import {isDescribed, objectionWarning} from '../../repositories/parameter-errors.js'
import {ReleaseGate} from '../access/release.js'
import {Service} from '../service.js'

const MANUALS = {
  qemu: 'https://pve.proxmox.com/pve-docs/qm.conf.5.html',
  lxc: 'https://pve.proxmox.com/pve-docs/pct.conf.5.html',
} as const

/** Finds options that the server would refuse, before anything is changed. */
export class OptionCheck extends Service {
  private readonly releases = this.pve.service(ReleaseGate)

  /**
   * Fails with `usage` or `invalid-parameter`. On a server that is newer than the bundled schemas, returns warnings instead.
   * @param fieldName returns the user's name for an option: a flag, or a key in a file
   */
  async check(
    planned: Omit<PlannedOptions, 'release'>,
    fieldName: (option: string) => string = (option) => option,
  ): Promise<Result<string[], Failure>> {
    if (Object.keys(planned.options).length === 0) return ok([])

    const release = await this.releases.version()
    if (release.isErr()) return err(release.error)

    const refused = await refusedOptions({...planned, release: release.value})
    if (!isDescribed(release.value)) return ok(refused.map((option) => warningFor(planned.type, option)))

    const problems = refused.map(({option, ...rest}) => ({field: fieldName(option), option, ...rest}))
    const [first] = problems
    if (first === undefined) return ok([])
    if (configKind(planned.type, first.option) === undefined && !isRequestParameter(first.option)) {
      return err(unknownKey(planned.type, first.option))
    }

    const short = (text: string): string => (text.length > 60 ? `${text.slice(0, 60)}…` : text)
    const message = problems.map(
      ({field, reason, value}) => `invalid value for ${field}: "${short(value)}" (${reason})`,
    )
    return fail('invalid-parameter', message.join('; '), {
      hint: `Correct ${problems.map(({field}) => field).join(' and ')}. All options are described in ${MANUALS[planned.type]}`,
      // Here the JSON has a phrase as its `reason`, and not a code. Nothing decides by it.
      details: {...first, reason: first.reason as FailureReason, problems},
    })
  }
}

function warningFor(type: GuestType, {option, reason}: RefusedOption): string {
  const warning = objectionWarning(option, reason)
  const meant = configKind(type, option) === undefined ? unknownKey(type, option).details?.suggestion : undefined
  return typeof meant === 'string' ? `${warning}. Did you mean ${meant}?` : warning
}
