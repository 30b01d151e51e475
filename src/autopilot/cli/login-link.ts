import path from 'node:path'
import type {Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import type {Autopilot} from '../core/autopilot.js'
import {credentialFolder} from '../core/secret-paths.js'
import {dashboardBaseUrl, type DashboardAddress} from '../core/state/daemons.js'
import {readDashboardToken} from '../server/dashboard/access/credentials.js'
import {createLoginLink, type LoginLink} from '../server/dashboard/access/login-codes.js'

export interface DashboardLogin extends LoginLink {
  /** Base URL of the dashboard, without a login code. */
  readonly url: string
  /** All base URLs that the daemon listens on. The login code works at each of them. */
  readonly addresses: readonly string[]
  /** SHA-256 fingerprint of the daemon's TLS certificate. Undefined for plain HTTP. */
  readonly fingerprint: string | undefined
}

/**
 * Returns a single-use login link for the daemon on this machine. Fails with `not-found` if no daemon is running or it has not
 * opened its port yet, and with `permission` if the dashboard token cannot be read.
 * @param uid the user who must own the token file
 */
export function dashboardLogin(autopilot: Autopilot, uid: number | undefined): Result<DashboardLogin, Failure> {
  const {installation, state, timing} = autopilot
  const daemon = state.daemons.find()
  if (daemon === undefined) {
    return fail('not-found', 'cannot create a login link: the autopilot daemon is not running on this machine', {
      hint: prose`To start the daemon: ${homelab`autopilot install --start`}`,
    })
  }

  const url = dashboardBaseUrl(autopilot)
  if (url === undefined || daemon.dashboard === undefined) {
    return fail('not-found', `the daemon (process ${daemon.processId}) has not opened its dashboard yet`, {
      hint: 'Try again in a few seconds. If that does not help, restart the daemon',
    })
  }

  const {fingerprint, urls: addresses} = daemon.dashboard
  return readDashboardToken(installation.stateFolder ?? '', uid).map((token) => ({
    ...createLoginLink(url, token, timing.now()),
    url,
    addresses,
    fingerprint,
  }))
}

interface StartupLogin {
  /** The permanent dashboard token, which signs the login links. */
  readonly token: string
  /** Path of the autopilot's state folder. */
  readonly folder: string
  readonly isTerminal: boolean
}

/**
 * Returns the lines that `autopilot serve` prints at startup. Login links are printed only to a terminal, because
 * Docker and journald would store them in their logs.
 */
export function dashboardLines({fingerprint, urls}: DashboardAddress, login: StartupLogin, now: number): Prose[] {
  const {folder, isTerminal, token} = login
  const links = urls.map((url) => (isTerminal ? createLoginLink(url, token, now).loginUrl : `${url}/`))
  const command = homelab`autopilot dashboard`
  return [
    ...links.map((link) => `dashboard: ${link}`),
    isTerminal
      ? prose`a login link works once; to get another: ${command}`
      : prose`to log in, run "${command}", or use the token in ${path.join(credentialFolder(folder), 'dashboard-token')}`,
    ...(fingerprint === undefined ? [] : [`certificate fingerprint (SHA-256): ${fingerprint}`]),
  ]
}
