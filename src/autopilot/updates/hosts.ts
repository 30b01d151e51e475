import {ok, type Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import type {Clock} from '../../domain/time/clock.js'
import {runPlugin} from '../core/programs/plugin.js'
import type {Programs} from '../core/programs/program.js'
import {timeOfRun} from '../core/settings/run.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import type {ProgramUpdate, RollbackProvider, Updater, RollbackPoint, Installer} from '../core/settings/update.js'
import type {AutopilotState} from '../core/state/state.js'
import {ProgramInstaller} from './installer.js'
import {pluginInstaller} from './plugin.js'

interface HostAccess {
  readonly programs: Programs
  readonly state: Pick<AutopilotState, 'stepsOf'>
  readonly timing: Clock
}

/**
 * Returns the updater for a service on this machine or an SSH host. Without the `snapshots` argument, the updater can
 * roll back only through a configured `undo` command or a plugin.
 */
export function hostUpdater(
  {name}: Pick<ServiceSettings, 'name'>,
  update: ProgramUpdate,
  {programs, state, timing}: HostAccess,
  signal: AbortSignal | undefined,
  snapshots?: RollbackProvider,
): Updater {
  const {host} = update
  const run = ([command = '', ...args]: readonly string[]): Promise<Result<string, Failure>> =>
    programs.run({command, args, host})
  // An update can break the login, and a rollback can reboot the host.
  const tryLogin = async (): Promise<Result<void, Failure>> =>
    (await programs.withNewLogins().run({command: 'true', args: [], host})).map(() => undefined)
  const isPlugin = update.strategy === 'plugin'
  const installer: Installer = isPlugin
    ? pluginInstaller(update.plugin, name, programs)
    : new ProgramInstaller((script, args = []) => run(['sh', '-c', script, ...args]), update, name, timing, signal)
  const command = update.strategy === 'script' ? update.undo : undefined
  const undo = (): Promise<Result<unknown, Failure>> =>
    isPlugin ? runPlugin(update.plugin, {action: 'rollback', service: {name}}, programs) : run(command ?? ['false'])
  const canUndo = isPlugin || command !== undefined
  const undoer: RollbackProvider = snapshots ?? {
    createRollbackPoint: async (id) => ok(canUndo ? rollbackPointOf(id) : undefined),
    rollBack: async () => (await undo()).map(() => undefined),
    rollbackPoints: async () => ok(canUndo ? lastUpdate(state, name) : []),
    deleteRollbackPoint: async () => ok(undefined),
  }
  return {
    available: () => installer.available(),
    applyAge: (found, rule) => installer.applyAge(found, rule),
    probe: () => (isPlugin ? installer.probe() : tryLogin()),
    apply: (id, again, only) => installer.apply(id, again, only),
    needsReboot: async () => installer.needsReboot?.() ?? ok(false),
    createRollbackPoint: (id) => undoer.createRollbackPoint(id),
    rollBack: (to) => undoer.rollBack(to),
    rollbackPoints: () => undoer.rollbackPoints(),
    deleteRollbackPoint: (to) => undoer.deleteRollbackPoint(to),
  }
}

function rollbackPointOf(run: string): RollbackPoint {
  return {id: 'undo', run, time: timeOfRun(run)}
}

const RECENT_STEPS = 50

/**
 * Returns the rollback point of the last update, unless that update was already rolled back. If a rollback failed
 * before changing anything, the point is still returned for a retry.
 */
function lastUpdate(state: HostAccess['state'], service: string): RollbackPoint[] {
  const last = state
    .stepsOf(service, RECENT_STEPS, ['rollback', 'update'])
    .find(({kind, result}) => result?.wayBack !== undefined && (kind === 'update' || result.phase !== 'rollBack'))
  const isUndone = last?.kind === 'rollback' || last?.result?.phase === 'rolledBack'
  return last === undefined || isUndone ? [] : [rollbackPointOf(last.run)]
}
