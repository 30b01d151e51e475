import type {Autopilot} from '../../core/autopilot.js'
import {isPublic, isRedirected} from '../../core/settings/health-check.js'
import {monitored, serviceInName} from '../../core/settings/monitored.js'
import type {AlertSubject} from '../../core/state/messages.js'
import {hasDeclaredStop} from '../../monitoring/stops.js'
import {channelAlertName} from '../../notifications/channel-failures.js'
import {sendRequest} from '../../notifications/channels/post.js'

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
    const {settings, state} = this.autopilot
    const {messages} = state
    // The external monitor is then the only way to reach the owner.
    const isSilenced = settings.channels.every((channel) => messages.isOpen('channel', channelAlertName(channel)))
    if (settings.channels.length > 0 && isSilenced) return false

    const outages = messages.open('health').filter((subject) => isOutage(subject))
    return outages.every(
      ({name}) => messages.mutedUntil(name) !== undefined || hasDeclaredStop(state, serviceInName(name) ?? name),
    )
  }
}

/** A certificate or a login portal would keep the external monitor red for weeks, and so hide real outages. */
function isOutage({name, turns}: AlertSubject): boolean {
  const last = turns.at(-1)
  return name !== monitored('heartbeat').name && last?.event !== 'certificate_expiring' && !isRedirected(last?.text)
}

/**
 * Returns the heartbeat URL that signals success or failure. A failure sets `status=down` for Uptime Kuma, and appends
 * `/fail` for Healthchecks.io.
 */
export function heartbeatUrl(heartbeat: string, isHealthy: boolean): string {
  if (isHealthy) return heartbeat

  const url = new URL(heartbeat)
  if (url.searchParams.has('status')) url.searchParams.set('status', 'down')
  else url.pathname = `${url.pathname.replace(/\/+$/, '')}/fail`
  return url.href
}
