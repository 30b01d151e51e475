import {ok, type Result} from 'neverthrow'
import {processIdentity, isAlive} from '../../../config/process/identity.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {isLoopbackHost} from '../../../domain/shell/simulation.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {takeDaemonLock} from './daemon-lock.js'
import {parseJson, type Database} from './database.js'
import type {Sqlite} from './sqlite.js'
import {StoredValue, type ValueStore} from './stored-value.js'

/** Where a running daemon serves its dashboard. */
export interface DashboardAddress {
  /** Base URLs without a trailing slash, e.g. `http://127.0.0.1:8417`. */
  readonly urls: readonly string[]
  /** SHA-256 fingerprint of the TLS certificate. Absent for plain HTTP. */
  readonly fingerprint?: string | undefined
}

/** What a daemon was started with. */
interface DaemonOrigin {
  readonly version: string
  /** The digest of the systemd unit at that time. Absent if none was installed. */
  readonly unitDigest?: string | undefined
}

const ORIGIN = new StoredValue<DaemonOrigin>('daemon-origin')

export interface RunningDaemon {
  readonly processId: number
  readonly origin: DaemonOrigin
  /** The address of the daemon's dashboard. Undefined until the daemon has opened its port. */
  readonly dashboard: DashboardAddress | undefined
}

/**
 * Records which daemon process uses the state database. A record counts only while its process is alive, so a crash
 * leaves no stale lock.
 */
export class DaemonRecords {
  #lock: Sqlite | undefined

  constructor(
    private readonly database: Database,
    private readonly processId: number,
    private readonly values: ValueStore,
  ) {}

  /**
   * Locks the state folder until this daemon stops. A file lock also works between Docker containers, which cannot see
   * each other's processes. Fails with `conflict` if another daemon holds the lock.
   */
  lock(folder: string): Result<void, Failure> {
    const lock = takeDaemonLock(folder)
    // If the lock file cannot be created, for example on a full disk, start anyway so that backups keep running.
    if (lock !== 'held') {
      this.#lock = lock
      return ok(undefined)
    }

    const [other] = this.running()
    if (other !== undefined) return alreadyRunning(other)
    return fail('conflict', `another autopilot daemon already uses the state folder ${folder}`, {
      hint: 'Stop the other daemon first. It may be running in a container that mounts the same folder. If it has another config file, set a separate state_dir',
    })
  }

  /** Records this process as the daemon. Fails with `conflict` if another daemon already uses the state database. */
  register(origin: DaemonOrigin): Result<void, Failure> {
    return this.database.transaction(() => {
      const [other] = this.running()
      if (other !== undefined) return alreadyRunning(other)

      this.database.run('delete from daemons')
      this.database.put('daemons', {holder: processIdentity(this.processId)})
      ORIGIN.set(this.values, '', origin)
      return ok(undefined)
    })
  }

  /** Records the dashboard address of this process. Writes nothing if the address is unchanged. */
  setDashboard(address: DashboardAddress): void {
    const json = JSON.stringify(address)
    const sql = 'update daemons set dashboard = ? where holder = ? and dashboard is not ?'
    this.database.run(sql, json, processIdentity(this.processId), json)
  }

  unregister(): void {
    this.unlock()
    this.database.run('delete from daemons where holder = ?', processIdentity(this.processId))
  }

  /** Returns the daemon on this machine that uses this database, or undefined if there is none. */
  find(): RunningDaemon | undefined {
    return this.running()[0]
  }

  private unlock(): void {
    this.#lock?.close()
    this.#lock = undefined
  }

  private running(): RunningDaemon[] {
    const rows = this.database.all('select * from daemons').filter((row) => isAlive(String(row['holder'])))
    return rows.map((row) => ({
      // `register` writes both in one transaction.
      origin: ORIGIN.get(this.values, '')!,
      processId: Number.parseInt(String(row['holder']), 10),
      dashboard: parseJson<DashboardAddress>(row['dashboard']),
    }))
  }
}

/**
 * Returns the dashboard's base URL, without a trailing slash or a login: `dashboard.url` from the config file, or else the address
 * of the running daemon, which may be a loopback address. Returns undefined if neither is known.
 */
export function dashboardBaseUrl(autopilot: {
  readonly settings: {readonly dashboardUrl?: string}
  readonly state: {readonly daemons: DaemonRecords}
}): string | undefined {
  const {settings, state} = autopilot
  return settings.dashboardUrl ?? state.daemons.find()?.dashboard?.urls[0]
}

/** True if only this machine can open the URL. */
export function isLoopbackUrl(url: string): boolean {
  return isLoopbackHost(URL.parse(url)?.hostname ?? '')
}

function alreadyRunning({dashboard, processId}: RunningDaemon): Result<never, Failure> {
  const url = dashboard?.urls[0]
  const identity = url === undefined ? `process ${processId}` : `process ${processId}, dashboard at ${url}`
  return fail('conflict', `the autopilot daemon is already running (${identity})`, {
    hint: prose`Stop that daemon before you start another. To log in to its dashboard: ${homelab`autopilot dashboard`}`,
    details: {processId, url},
  })
}
