import {err, ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {homelab, prose, type Advice} from '../../domain/text/advice.js'
import type {Autopilot} from '../core/autopilot.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {isImageUpdate, type Updater} from '../core/settings/update.js'
import {hostUpdater} from '../updates/hosts.js'
import {composeUpdater} from './docker/updates/compose.js'
import {confined} from './files/confinement/confinement.js'
import {kindOf} from './service-kinds.js'
import {unraidUpdater} from './unraid/updates.js'

/** Returns the command that turns on updates for a service, with the most common strategy for its type. */
export function addUpdatesCommand({compose, name}: ServiceSettings): Advice {
  return homelab`autopilot add updates ${name} --strategy ${compose === undefined ? 'apt' : 'compose'}`
}

/** Chooses the updater for a service. */
export class Updaters {
  constructor(private readonly autopilot: Autopilot) {}

  async of(service: ServiceSettings): Promise<Result<Updater, Failure>> {
    const {name, update} = service
    if (update === undefined) {
      return fail('refused', `the autopilot does not know how to update ${name}`, {
        hint: prose`To turn on updates: ${addUpdatesCommand(service)}`,
      })
    }

    const autopilot = confined(this.autopilot, service)
    const checked = await kindOf(service).checkHost?.(service, autopilot)
    if (checked?.isErr() === true) return err(checked.error)

    const {programs, signal, timing} = autopilot
    const outside = autopilot.withPrograms(programs.outsideView())
    if (update.strategy === 'unraid') return ok(unraidUpdater(service, outside.programs, timing))
    if (isImageUpdate(update)) return ok(composeUpdater(service, programs, timing))
    return kindOf(service).updater?.(service, update, autopilot) ?? ok(hostUpdater(service, update, outside, signal))
  }
}
