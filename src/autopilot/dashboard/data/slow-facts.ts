import type {Guest} from '../../../domain/guest.js'
import {DAY_MS} from '../../../domain/time/duration.js'
import type {Autopilot} from '../../autopilot.js'
import {StorageEstimates, type StorageEstimate} from '../../estimate/storage.js'
import {forecastDestinations, type DestinationForecast} from '../../jobs/forecast.js'
import {guestAddresses} from '../../monitoring/guest-addresses.js'
import type {Scenario} from '../../recovery/survival.js'
import type {ServiceSettings} from '../../settings/settings.js'
import {BackgroundValue} from './background-value.js'

const MAX_AGE_MS = 5 * 60_000

/** The dashboard data that is too slow to compute during a request. */
export class SlowFacts {
  /**
   * The storage space that each backup method would need. It is measured at most once a day, because that reads samples
   * of the data.
   */
  readonly estimate: BackgroundValue<StorageEstimate>
  readonly forecasts: BackgroundValue<readonly DestinationForecast[]>
  /** The backups that would survive each disaster. Computing them costs one API request per guest. */
  readonly survival: BackgroundValue<readonly Scenario[]>
  readonly #addresses = new Map<string, BackgroundValue<readonly string[]>>()

  constructor(
    private readonly autopilot: Autopilot,
    private readonly onError: (error: Error) => void,
  ) {
    this.estimate = this.#cached(() => this.#measure(), DAY_MS)
    this.forecasts = this.#cached(() => forecastDestinations(autopilot.fresh()))
    this.survival = this.#cached(() => this.#scenarios())
  }

  /** Returns the IP addresses of a guest, or undefined until the first lookup has finished. */
  addresses(guest: Guest): readonly string[] | undefined {
    // Include the guest's node and status in the cache key, because starting or migrating it can change its IP
    // addresses.
    const key = [guest.vmid, guest.node, guest.status].join(' ')
    const cached = this.#addresses.get(key) ?? this.#cached(() => guestAddresses(this.autopilot, guest))
    this.#addresses.set(key, cached)
    return cached.latest()
  }

  #cached<T>(compute: () => Promise<T>, maxAgeMs = MAX_AGE_MS): BackgroundValue<T> {
    return new BackgroundValue(compute, {clock: this.autopilot.timing, maxAgeMs, onError: this.onError})
  }

  #measure(): Promise<StorageEstimate> {
    return this.autopilot.fresh().part(StorageEstimates).all(this.#backedUpServices(), {signal: this.autopilot.signal})
  }

  async #scenarios(): Promise<readonly Scenario[]> {
    const {Survival} = await import('../../recovery/survival.js')
    const services = this.#backedUpServices()
    return services.length === 0 ? [] : new Survival(this.autopilot.fresh()).scenarios(services)
  }

  #backedUpServices(): ServiceSettings[] {
    return this.autopilot.settings.services.filter(({backup}) => backup)
  }
}
