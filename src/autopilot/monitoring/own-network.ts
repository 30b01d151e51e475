/** Tells a machine that has lost its network from many services that have failed at once. */

import os from 'node:os'
import {isLoopbackHost} from '../../domain/shell/simulation.js'
import type {Autopilot} from '../core/autopilot.js'
import type {RemoteHost} from '../core/programs/remote-host.js'
import {checkFailed, type CheckOutcome} from '../core/settings/check-outcome.js'
import {isPublic, type HealthCheck} from '../core/settings/health-check.js'
import {monitored} from '../core/settings/monitored.js'
import type {ProbedCheck} from './certificates.js'
import type {Contact, Observation} from './up-or-down.js'

const NETWORK = monitored('network')

/** One silent service is its own problem, whatever else has happened. */
const MIN_SILENT = 2

/** Returns what the outcome of a check across the network says about that network. */
function contactFor(outcome: CheckOutcome): Contact | undefined {
  return outcome === undefined || outcome.kind === 'redirected' ? 'answered' : outcome.unanswered
}

/** Remembers the last contact with each subject, because the daemon spreads its checks across the interval. */
export class OwnNetwork {
  private readonly contacts = new Map<string, Contact>()

  constructor(private readonly autopilot: Autopilot) {}

  /** Returns what the checks of one service say about the local network. */
  contactOf(outcomes: readonly ProbedCheck[]): Contact | undefined {
    const contacts = outcomes.filter(({check}) => this.crossesLan(check)).map(({problem}) => contactFor(problem))
    return (['answered', 'silent', 'refused'] as const).find((contact) => contacts.includes(contact))
  }

  /**
   * Adds the result of the network to those of a round, and makes it the cause of the failures without an answer. The
   * network is down if nothing in it answers, and neither does the internet.
   * @param testInternet called only if nothing else answers
   */
  async judge(observed: readonly Observation[], testInternet: () => Promise<CheckOutcome>): Promise<Observation[]> {
    const {health, timing} = this.autopilot
    for (const {contact, name} of observed) {
      if (contact === undefined) this.contacts.delete(name)
      else this.contacts.set(name, contact)
    }

    const wasDown = (health.last().get(NETWORK.name)?.state ?? 'up') !== 'up'
    const at = timing.now()
    const isDown = await this.isDown(wasDown, testInternet)
    const network = {...NETWORK, event: 'service_down', dependsOn: [], at} as const
    if (!isDown) return wasDown ? [...observed, network] : [...observed]

    const isCutOff = ({kind, problem}: Observation): boolean =>
      kind === 'heartbeat' || problem?.unanswered !== undefined
    return [
      ...observed.map((result) => (isCutOff(result) ? {...result, dependsOn: [NETWORK, ...result.dependsOn]} : result)),
      {...network, problem: checkFailed('neither the local network nor the internet answers')},
    ]
  }

  private async isDown(wasDown: boolean, testInternet: () => Promise<CheckOutcome>): Promise<boolean> {
    const {health, settings} = this.autopilot
    const isWatched = (name: string): boolean =>
      name === monitored('api').name || settings.monitoring.services.some((service) => service.name === name)
    const contacts = [...this.contacts].filter(([name]) => isWatched(name)).map(([, contact]) => contact)
    if (contacts.includes('answered')) return false

    const isOffline = (health.last().get(monitored('internet').name)?.state ?? 'up') !== 'up'
    if (!wasDown && contacts.length + Number(isOffline) < MIN_SILENT) return false

    const internet = await testInternet()
    // A refusal comes from a working network, unless a firewall refuses everything.
    return internet !== undefined && (!contacts.includes('refused') || internet.unanswered === 'refused')
  }

  private crossesLan(check: HealthCheck): boolean {
    const target = this.targetOf(check)
    if (target === undefined || isPublic(target)) return false

    // This machine always reaches itself. That counts only if its way to the internet leads through itself too.
    const {uplink} = this.autopilot.settings.monitoring
    return !isThisMachine(target) || uplink.some((server) => this.targetOf(server) === target)
  }

  private targetOf(check: HealthCheck): string | undefined {
    // A resolver on this machine may answer from its cache.
    if (check.type === 'dns' && check['server'] === undefined) return undefined

    const kind = this.autopilot.checkKind(check)
    const login = (check['host'] as Partial<RemoteHost> | undefined)?.destination
    return kind.hostOf?.(check) ?? kind.serverOf?.(check) ?? login?.replace(/^.*@/, '')
  }
}

function isThisMachine(host: string): boolean {
  const addresses = Object.values(os.networkInterfaces()).flatMap((all = []) => all.map(({address}) => address))
  const label = (name: string) => name.toLowerCase().split('.')[0]
  return isLoopbackHost(host) || addresses.includes(host) || label(host) === label(os.hostname())
}
