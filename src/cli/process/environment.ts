import type {Interfaces} from '@oclif/core'
import type {AppEnvironment} from '../../config/locations.js'
import type {Timing} from '../../repositories/pve.js'
import type {Runtime} from './runtime.js'

export function createEnvironment(runtime: Runtime, config: Interfaces.Config): AppEnvironment {
  return {
    configDir: config.configDir,
    cwd: runtime.cwd,
    dataDir: config.dataDir,
    env: runtime.env,
    home: config.home,
    uid: runtime.uid,
    unique: () => `${runtime.now().toString(36)}${runtime.random().toString(36).slice(2)}`,
    version: config.version,
  }
}

/** Clock and random numbers for services. */
export function createTiming(runtime: Runtime): Timing {
  return {
    now: () => runtime.now(),
    random: () => runtime.random(),
    sleep: (...args) => runtime.sleep(...args),
    suspendedMs: runtime.suspendedMs,
  }
}
