import {err, ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {configKind, isRequestParameter, unknownKey} from '../../domain/guest-config/keys.js'
import {refusedOptions, type PlannedOptions} from '../../repositories/guest/refused-options.js'
import {Service} from '../service.js'
import {ReleaseGate} from '../access/release.js'

const MANUALS = {
  qemu: 'https://pve.proxmox.com/pve-docs/qm.conf.5.html',
  lxc: 'https://pve.proxmox.com/pve-docs/pct.conf.5.html',
} as const

/** Finds options that the server would refuse, before anything is created. */
export class OptionCheck extends Service {
  private readonly releases = this.pve.service(ReleaseGate)

  /** @param fieldOf returns the user's name for an option: a flag, or a key in a file */
  async check(
    planned: Omit<PlannedOptions, 'release'>,
    fieldOf: (option: string) => string = (option) => option,
  ): Promise<Result<void, Failure>> {
    if (Object.keys(planned.options).length === 0) return ok(undefined)
    const release = await this.releases.version()
    if (release.isErr()) return err(release.error)
    const refused = await refusedOptions({...planned, release: release.value})
    const problems = refused.map(({option, ...rest}) => ({field: fieldOf(option), option, ...rest}))
    const [first] = problems
    if (first === undefined) return ok(undefined)
    if (configKind(planned.type, first.option) === undefined && !isRequestParameter(first.option))
      return err(unknownKey(planned.type, first.option))
    const short = (text: string): string => (text.length > 60 ? `${text.slice(0, 60)}…` : text)
    const message = problems.map(
      ({field, reason, value}) => `invalid value for ${field}: "${short(value)}" (${reason})`,
    )
    return fail('invalid-parameter', message.join('; '), {
      hint: `Correct ${problems.map(({field}) => field).join(' and ')}. All options are described in ${MANUALS[planned.type]}`,
      details: {...first, problems},
    })
  }
}
