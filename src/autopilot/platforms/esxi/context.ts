import type {ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {Esxi} from './api/client.js'
import {EsxiSession} from './api/session.js'
import type {EsxiHost, EsxiVmSettings} from './settings.js'

/** The context that the ESXi driver needs to work on the VM of one service. */
export interface Context {
  readonly autopilot: Autopilot
  readonly service: ServiceSettings
  readonly settings: EsxiVmSettings
  readonly esxi: Esxi
}

/** Keeps one API session per ESXi host, which all services on that host share. */
class Sessions {
  readonly #sessions = new Map<string, EsxiSession>()

  constructor(private readonly autopilot: Autopilot) {}

  of(host: EsxiHost): EsxiSession {
    const session = this.#sessions.get(host.name) ?? new EsxiSession(host, this.autopilot.timing)
    this.#sessions.set(host.name, session)
    return session
  }
}

/** Returns the driver context for a service of type `esxi`. */
export function contextOf(service: ServiceSettings, autopilot: Autopilot): Context {
  const settings = service.esxi!
  return {autopilot, service, settings, esxi: clientOf(settings.host, autopilot, autopilot.signal)}
}

export function clientOf(host: EsxiHost, autopilot: Autopilot, signal: AbortSignal): Esxi {
  return new Esxi(autopilot.part(Sessions).of(host), signal)
}

/**
 * Runs one operation in a session that logs in with the first request and logs out at the end. Fails only if `work`
 * fails.
 */
export function inSession<T>(
  {esxi}: Pick<Context, 'esxi'>,
  work: () => ResultAsync<T, Failure>,
): ResultAsync<T, Failure> {
  return esxi.session.hold(work)
}
