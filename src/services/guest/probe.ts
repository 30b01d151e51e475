import {ok, type Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import type {PortProbe, ProbeLimits, ProbeResult} from '../../domain/guest/network-probe.js'
import {isLoopbackHost} from '../../domain/shell/simulation.js'
import {Service} from '../service.js'
import {SimulatedHostsService} from '../shell/simulated-hosts.js'

type Probed = Promise<Result<ProbeResult, Failure>>

/**
 * The only way for services to connect to a guest. With a simulator, only probes of loopback addresses use the network, and
 * others fail with `not-supported` unless they are for a simulated guest.
 */
export class ProbeService extends Service {
  /** @param jumpProbe replaces the connection from this machine */
  async tcp(host: string, port: number, limits: ProbeLimits, jumpProbe?: PortProbe): Probed {
    if (jumpProbe !== undefined && !this.pve.simulatesHosts) return jumpProbe(host, port, limits)
    if (!this.isSimulated(host)) return ok(await this.pve.externalNetwork.probe.tcp(host, port, limits))
    return this.simulate(host, `${host.includes(':') ? `[${host}]` : host}:${port}`, 'accepts connections')
  }

  async http(url: string, limits: ProbeLimits & {readonly anyCertificate: boolean}): Probed {
    const host = new URL(url).hostname.replace(/^\[|\]$/g, '')
    if (!this.isSimulated(host)) return ok(await this.pve.externalNetwork.probe.http(url, limits))
    return this.simulate(host, url, 'answers 200')
  }

  private isSimulated(host: string): boolean {
    return this.pve.simulatesHosts && !isLoopbackHost(host)
  }

  private async simulate(host: string, label: string, success: string): Probed {
    const answered = await this.pve.service(SimulatedHostsService).answers(host)
    return answered.map((answers) => ({ok: answers, seen: `${label} ${answers ? success : 'does not answer'}`}))
  }
}
