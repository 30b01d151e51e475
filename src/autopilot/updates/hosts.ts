import {ok, type Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import type {Clock} from '../../domain/time/clock.js'
import {runPlugin} from '../core/programs/plugin.js'
import type {Programs} from '../core/programs/program.js'
import {lastUpdate} from '../core/runs/last-update.js'
import {timeOfRun} from '../core/settings/run.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import type {ProgramUpdate, RollbackProvider, Updater, RollbackPoint} from '../core/settings/update.js'
import type {AutopilotState} from '../core/state/state.js'
import {createInstaller} from './create-installer.js'
import type {Execute} from './installer.js'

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
  const execute: Execute = (script, args = []) => run(['sh', '-c', script, ...args])
  const installer = createInstaller(update, execute, {name, programs, clock: timing, signal})
  const command = update.strategy === 'script' ? update.undo : undefined
  const undo = (): Promise<Result<unknown, Failure>> =>
    isPlugin ? runPlugin(update.plugin, {action: 'rollback', service: {name}}, programs) : run(command ?? ['false'])
  const isWholeSystem = snapshots !== undefined || update.strategy !== 'script'
  const canUndo = isPlugin || command !== undefined
  const undoer: RollbackProvider = snapshots ?? {
    createRollbackPoint: async (id) => ok(canUndo ? rollbackPointOf(id) : undefined),
    rollBack: async () => (await undo()).map(() => undefined),
    async rollbackPoints() {
      const last = canUndo ? lastUpdate(state, name) : undefined
      return ok(last === undefined ? [] : [rollbackPointOf(last.run)])
    },
    deleteRollbackPoint: async () => ok(undefined),
  }
  return {
    available: () => installer.available(),
    applyAge: (found, rule) => installer.applyAge(found, rule),
    // A script on a shared host updates one application, so the other units there say nothing about it.
    baseline: async () => (isWholeSystem ? installer.baseline?.() : undefined) ?? ok({running: []}),
    async probe(baseline) {
      const login = isPlugin ? ok() : await tryLogin()
      return login.isErr() || !baseline?.running.length ? login : installer.probe(baseline)
    },
    rewindsData: snapshots !== undefined,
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
