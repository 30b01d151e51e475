import {shellScript} from '../shell/script.js'
import {shellWord} from '../text/shell-words.js'
import otherInitState from './other-init-state.sh'

/** How far the init system of a container has got. */
interface InitState {
  /** `unknown`: no known init system runs. That is also so in the first moments of a boot, so ask again. */
  readonly state: 'booted' | 'failed' | 'starting' | 'unknown'
  /** The evidence, such as `systemd is degraded`. It contains no free text from the guest. */
  readonly detail: string
}

/** It runs in a shell of its own, so that the simulator's shell need not understand it. */
const WITHOUT_SYSTEMD = shellScript([otherInitState])

/** A POSIX script whose output `parseInitState` reads. It does not wait, and exits with 0. The systemd test is sd_booted(3). */
export const INIT_STATE_SCRIPT = `test -e /run/systemd/system && echo systemd "$(systemctl is-system-running)" && exit 0
/bin/sh -c ${shellWord(WITHOUT_SYSTEMD)}
exit 0`

const STATE_LINE = /^(systemd|OpenRC|init) (running|degraded|initializing|starting|maintenance|stopping)?$/m

/** Reads the output of `INIT_STATE_SCRIPT`, which may be mixed with error messages. */
export function parseInitState(output: string): InitState {
  const [, init, status = 'not answering'] = STATE_LINE.exec(output) ?? []
  if (init === undefined) return {state: 'unknown', detail: 'no known init system is running'}
  if (status === 'maintenance') return {state: 'failed', detail: `${init} is in emergency mode`}
  return {
    state: status === 'running' || status === 'degraded' ? 'booted' : 'starting',
    detail: `${init} is ${status}`,
  }
}
