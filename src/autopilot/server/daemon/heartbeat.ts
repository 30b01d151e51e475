import type {Autopilot} from '../../core/autopilot.js'
import {isPublic} from '../../core/settings/health-check.js'
import {sendRequest} from '../../notifications/channels/post.js'
import {isOutage} from '../../problems/problem.js'
import {channelSubject} from '../../problems/subject.js'

/**
 * Requests the `heartbeat` URL after each round of health checks, so that an external monitor notices when the daemon
 * stops.
 */
export class Heartbeat {
  private readonly left = new Set<number>()

  /**
   * Creates the sender of heartbeats to an external monitor.
   * @param batches how many batches of health checks must finish before each heartbeat
   */
  constructor(
    private readonly autopilot: Autopilot,
    private readonly batches: number,
  ) {
    this.begin()
  }

  /**
   * Records that one batch of health checks has finished. Once all batches have, pings the heartbeat URL to show that
   * the daemon is alive.
   */
  async after(batch: number): Promise<void> {
    this.left.delete(batch)
    if (this.left.size > 0) return

    this.begin()
    const {heartbeat} = this.autopilot.settings
    // Accept a self-signed certificate if the heartbeat server is on the local network.
    const trust = {isOpen: heartbeat !== undefined && !isPublic(new URL(heartbeat).hostname)}
    const sent = heartbeat && (await sendRequest(heartbeatUrl(heartbeat, this.isHealthy()), {method: 'GET', trust}))
    this.autopilot.heartbeatProblem = sent && sent.isErr() ? sent.error.message : ''
  }

  private begin(): void {
    for (let batch = 0; batch < this.batches; batch++) this.left.add(batch)
  }

  private isHealthy(): boolean {
    const {ledger, settings} = this.autopilot
    // The external monitor is then the only way to reach the owner.
    const isSilenced = settings.channels.every(({name}) => ledger.find(channelSubject('channel', name)) !== undefined)
    if (settings.channels.length > 0 && isSilenced) return false
    return !ledger.open().some((problem) => isOutage(problem) && ledger.mutedUntil(problem.subject) === undefined)
  }
}

/**
 * Returns the heartbeat URL that signals success or failure. A failure sets `status=down` for Uptime Kuma, and appends
 * `/fail` for Healthchecks.io.
 */
export function heartbeatUrl(heartbeat: string, isHealthy: boolean): string {
  if (isHealthy) return heartbeat

  const url = new URL(heartbeat)
  // Uptime Kuma's query is optional, and it answers an unknown path with its web page.
  if (url.searchParams.has('status') || /\/api\/push\/[^/]+\/?$/.test(url.pathname)) {
    url.searchParams.set('status', 'down')
  } else {
    url.pathname = `${url.pathname.replace(/\/+$/, '')}/fail`
  }

  return url.href
}
