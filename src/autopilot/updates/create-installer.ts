import type {Clock} from '../../domain/time/clock.js'
import type {Programs} from '../core/programs/program.js'
import type {Installer, ProgramUpdate} from '../core/settings/update.js'
import {detectingInstaller} from './detected.js'
import {ProgramInstaller, type Execute, type Installed} from './installer.js'
import {pluginInstaller} from './plugin.js'

interface InstallerContext {
  /** The name of the service. */
  readonly name: string
  readonly programs: Programs
  readonly clock: Clock
  readonly signal: AbortSignal | undefined
  /** True if the system runs on the kernel of its host. */
  readonly isContainer?: boolean
}

/** Returns the installer of a strategy that runs programs in a guest or on a host. */
export function createInstaller(
  update: ProgramUpdate,
  execute: Execute,
  {clock, isContainer = false, name, programs, signal}: InstallerContext,
): Installer {
  const create = (installed: Installed) =>
    new ProgramInstaller(execute, {...installed, isContainer}, name, clock, signal)
  if (update.strategy === 'plugin') return pluginInstaller(update.plugin, name, programs)
  if (update.strategy === 'detected') return detectingInstaller(execute, (strategy) => create({strategy}))
  return create(update)
}
