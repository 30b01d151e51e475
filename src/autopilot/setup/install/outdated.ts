import type {AppEnvironment} from '../../../config/locations.js'
import {homelab, prose, runOn, type Prose} from '../../../domain/text/advice.js'
import type {RunningDaemon} from '../../core/state/daemons.js'
import {installedUnit, type InstalledUnit} from './install.js'

export interface Outdated {
  /** `version`: the daemon is older than this program. `unit`: its systemd unit is, or has changed since its start. */
  readonly reasons: readonly ('unit' | 'version')[]
  /** Says what is outdated, and gives the command that renews it. */
  readonly message: Prose
}

interface Installation {
  /** The daemon's config file. */
  readonly file: string
  /** True in the container that `deploy` has created. */
  readonly isDeployed: boolean
}

/**
 * Checks the daemon of a config file and its systemd unit. Returns undefined if both are current.
 * @param daemon undefined if it is not running
 */
export function outdatedDaemon(
  daemon: RunningDaemon | undefined,
  installation: Installation,
  environment: AppEnvironment,
): Outdated | undefined {
  const unit = unitOf(installation, environment)
  const origin = daemon?.origin
  const reasons: ('unit' | 'version')[] = []
  const problems: string[] = []
  if (origin !== undefined && isOlderVersion(origin.version, environment.version)) {
    reasons.push('version')
    problems.push(`the running daemon (${origin.version}) is older than this program (${environment.version})`)
  }

  const hasChanged = unit !== undefined && origin?.unitDigest !== undefined && origin.unitDigest !== unit.digest
  if (unit?.isOutdated || hasChanged) {
    reasons.push('unit')
    problems.push(
      unit.isOutdated
        ? "the daemon's systemd unit is outdated"
        : 'the systemd unit has changed since the daemon started',
    )
  }

  if (reasons.length === 0) return undefined

  const fix = restartAdvice({...installation, processId: daemon?.processId}, environment)
  return {reasons, message: prose`${problems.join(', and ')}. ${fix}`}
}

/**
 * Says how to restart a daemon with the current program. Without a `processId`, the daemon is stopped or runs in another
 * container.
 */
export function restartAdvice(
  daemon: Installation & {readonly processId: number | undefined},
  environment: AppEnvironment,
): Prose {
  if (daemon.isDeployed) return prose`To renew the daemon and restart it: ${homelab`autopilot deploy`}`
  if (unitOf(daemon, environment) !== undefined) {
    return prose`To renew the service and restart it with the same options: ${installCommand(environment)}`
  }

  if (daemon.processId === undefined) {
    return prose`Recreate its container from the new image, e.g. in its Compose folder: ${runOn('this-computer')`docker compose up --detach`}`
  }

  return prose`Restart it as you started it, e.g. stop process ${daemon.processId} and run: ${homelab`autopilot serve`}`
}

/** Returns the installed unit, unless it runs another config file. */
function unitOf({file}: Installation, environment: AppEnvironment): InstalledUnit | undefined {
  const installed = installedUnit(environment)
  return (installed?.options.file ?? file) === file ? installed : undefined
}

/** Without sudo, the command would install a second daemon for the user. */
function installCommand({env, uid}: AppEnvironment): Prose {
  const usesSudo = uid === 0 && env['SUDO_USER'] !== undefined
  return usesSudo ? runOn('this-computer')`sudo homelab autopilot install --start` : homelab`autopilot install --start`
}

function isOlderVersion(version: string, other: string): boolean {
  return version.localeCompare(other, 'en', {numeric: true}) < 0
}
