import {confirm, type ChangeFlags} from '../../cli/change.js'
import {saveSecret} from '../../cli/resource/secrets.js'
import {stagedRecords} from '../../cli/resource/staged-records.js'
import {EXIT_CODES} from '../../domain/failure.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {Inventory} from '../../services/lookup/inventory.js'
import {holdBypassed} from '../backup/bypassed.js'
import {rememberRecoveryFile} from '../config/load.js'
import type {Autopilot} from '../core/autopilot.js'
import {isWithin, localPath} from '../core/programs/paths.js'
import type {AutopilotSettings} from '../core/settings/settings.js'
import {PRIMARY} from '../core/settings/target.js'
import {nodeShell} from '../platforms/proxmox/volume-files.js'
import type {Bundle} from '../restore/bundle/bundle.js'
import {installAutopilot, startCommand} from '../restore/recover/finish.js'
import {planWithGuests, sshObstacle} from '../restore/recover/guests.js'
import {holdBackup} from '../restore/recover/kept.js'
import {
  checkMoves,
  checkNewRoot,
  homeMove,
  lostRoot,
  movableFolders,
  movedPath,
  parseMoves,
  type Moves,
} from '../restore/recover/moves.js'
import {addStoredGuests, type OpenedRecovery} from '../restore/recover/open.js'
import type {RecoveryHost} from '../restore/recover/read-bundle.js'
import {lastMoves, recordedPlan, resultOf} from '../restore/recover/records.js'
import {recoveryReport} from '../restore/recover/report.js'
import {RecoveryRuns, type RecoveryOptions} from '../restore/recover/runs.js'
import {searchStorages} from '../restore/recover/search.js'
import {addStorages, missingStorages} from '../restore/recover/storages.js'
import {restoreStep, STEPS, type RecoveryPlan, type RecoveryRequest} from '../restore/recover/types.js'
import {currentContext} from './cluster-context.js'
import {AutopilotCommand} from './command.js'
import {isComplete, planDocument, planText, reportText} from './output/recovery.js'

/** Base class for the commands that plan or run a recovery. */
export abstract class RecoveryCommand extends AutopilotCommand {
  protected recoveryHost(): RecoveryHost {
    const trust = (question: string): Promise<boolean> => this.unwrap(this.prompt.confirm(question, '--kit', false))
    return {
      environment: this.environment,
      signal: this.signal,
      file: this.file,
      context: this.globals.context,
      contextName: async (typed) => (await currentContext(this.environment, typed))?.name,
      open: (settings) => this.openWith(settings, 'read'),
      trust: this.prompt.possible ? trust : undefined,
    }
  }

  /** Returns a read-only `Autopilot` for the temporary config of a recovery. */
  protected async openRecovered({configFile}: OpenedRecovery): Promise<Autopilot> {
    const settings = await this.unwrap(this.load({file: configFile}))
    return this.openWith(settings, 'read')
  }

  /**
   * Adds the backup storages before the plan is made, because their contents decide which guests it offers.
   * @returns the names of the storages that were added
   */
  protected async addBackupStorages(
    autopilot: Autopilot,
    bundle: Bundle,
    {map}: RecoveryRequest,
    flags: ChangeFlags,
  ): Promise<string[]> {
    const pve = this.unwrap(await autopilot.cluster())
    const missing = await this.unwrap(missingStorages(pve, bundle))
    if (missing.length === 0) return []

    const nodeMap = map.filter((entry) => entry.startsWith('node:'))
    const {mapping} = await this.unwrap(planWithGuests(autopilot, bundle, [], {map: nodeMap}))
    // The storages may be lost too. Their guests then come from the copies, so check SSH before the first change.
    const usesCopies = bundle.destination !== PRIMARY && bundle.guests.length > 0
    const nodes = usesCopies ? (await this.unwrap(pve.repository(Inventory).resources('node'))).nodes : []
    for (const {node} of nodes) {
      const obstacle = await sshObstacle(pve, node, nodeShell(autopilot))
      if (obstacle !== undefined) await this.warning(prose`${obstacle.message}. ${obstacle.hint}`)
    }

    const names = missing.map(({storage}) => storage).join(', ')
    await confirm(this, `Add ${names} to the storages of this cluster, to search for backups?`, flags)
    for (const {message, subject} of await this.unwrap(addStorages(pve, bundle, mapping))) {
      await this.warning(prose`cannot add ${subject}: ${message}`)
    }

    const remaining = new Set((await this.unwrap(missingStorages(pve, bundle))).map(({storage}) => storage))
    return missing.map(({storage}) => storage).filter((storage) => !remaining.has(storage))
  }

  /**
   * Decides where the folders of this machine go. Returns undefined if the config file on this machine stays in use.
   * @param mayAsk true to let the user change the proposal
   */
  protected async chooseFolders(
    {settings, state}: Autopilot,
    {bundle, move}: OpenedRecovery,
    {map, only}: RecoveryRequest,
    mayAsk: boolean,
  ): Promise<Moves | undefined> {
    const {environment} = this
    const mapped = this.unwrap(parseMoves(map, settings, environment))
    const isMapped = (folder: string): boolean => Object.keys(mapped).some((from) => isWithin(folder, from))
    if (move === undefined) {
      if (Object.keys(mapped).length === 0) return undefined

      this.fail('usage', `--map: cannot move folders, because this recovery installs no config file`, {
        hint: 'Pass the path of the backup folder to --from, or use --kit',
      })
    }

    const proposed = Object.entries(lastMoves(state) ?? homeMove(bundle.home, environment))
    const moves = {...Object.fromEntries(proposed.filter(([from]) => !isMapped(from))), ...mapped}
    const selected = settings.services.filter(({name}) => only.length === 0 || only.includes(name))
    const open = movableFolders(selected).filter((folder) => !isMapped(folder))
    if (mayAsk && open.length > 0) {
      const lineOf = (folder: string): string => [...new Set([folder, movedPath(folder, moves)])].join(' -> ')
      this.note(['Your files will be restored to:', ...open.map((folder) => `  ${lineOf(folder)}`)].join('\n'))
      const isAccepted = await this.unwrap(this.prompt.confirm('Use these folders?', '--yes', true))
      for (const folder of isAccepted ? [] : open) {
        const question = `Path for ${folder} (Enter for ${movedPath(folder, moves)}):`
        const answer = (await this.unwrap(this.prompt.text(question, '--map'))).trim()
        if (answer !== '') moves[folder] = localPath(answer, environment)
      }
    }

    this.unwrap(checkMoves(movableFolders(settings.services), moves))
    const root = lostRoot(settings)
    if (root === undefined) return moves
    if (mapped[root] !== undefined) this.unwrap(checkNewRoot(mapped[root], settings, moves))

    const needsRoot = mayAsk && movableFolders(selected).length > 0 && movedPath(root, moves) === root
    return needsRoot ? this.askNewRoot(root, settings, moves) : moves
  }

  /** Asks for a folder that replaces the lost backup folder, and adds it to the moves. */
  private async askNewRoot(root: string, settings: AutopilotSettings, moves: Moves): Promise<Moves> {
    this.note(`Your backups used to go to ${root}, which this machine does not have.`)
    for (;;) {
      const question = 'Folder for new backups, e.g. ~/backups (Enter to keep the old path):'
      const answer = (await this.unwrap(this.prompt.text(question, '--map'))).trim()
      if (answer === '') return moves

      const folder = localPath(answer, this.environment)
      const checked = checkNewRoot(folder, settings, moves)
      if (checked.isOk()) return {...moves, [root]: folder}

      this.note(checked.error.message)
    }
  }

  /** Asks whether to start the recovery. Ends the command otherwise, and names the storages that it has added. */
  protected async confirmStart(added: readonly string[], flags: ChangeFlags): Promise<void> {
    const question = 'Start the recovery?'
    if (added.length === 0 || flags.yes === true) return confirm(this, question, flags)
    if (await this.unwrap(this.prompt.confirm(question, '--yes'))) return

    this.fail('refused', `cancelled: nothing was restored, but the added storages remain: ${added.join(', ')}`)
  }

  /** Searches one or all storages, and adds their guests to the recovery's bundle and temporary config. */
  protected async findGuests(autopilot: Autopilot, opened: OpenedRecovery, storage?: string): Promise<OpenedRecovery> {
    const bundle = await this.unwrap(searchStorages(autopilot.fresh(), opened.bundle, storage))
    this.unwrap(addStoredGuests(this.recoveryHost(), autopilot.settings, bundle))
    return {...opened, bundle}
  }

  /** Prints a recovery plan. The exit code is 10 if the plan would not restore everything. */
  protected showPlan(plan: RecoveryPlan) {
    if (!isComplete(plan)) this.endWith(EXIT_CODES['check-failed'])
    return this.present(planDocument(plan), {text: planText(plan)})
  }

  /** Runs the remaining steps of a recorded recovery, and prints its report. */
  protected carryOut(autopilot: Autopilot, opened: OpenedRecovery, run: string) {
    const {environment, signal} = this
    const options: RecoveryOptions = {
      parallel: 1,
      signal,
      bundle: opened.bundle,
      since: autopilot.timing.now(),
      install: (plan) =>
        installAutopilot(opened, plan)
          .andTee(() => rememberRecoveryFile(environment, undefined))
          .asyncMap(async (installed) => {
            await this.holdFullerBackups(autopilot, run, installed.configFile)
            return installed
          }),
      hold: () => this.holdFullerBackups(autopilot, run, opened.configFile),
      applySettings: async () => ({
        staged: stagedRecords(environment, (await this.unwrap(this.clusterContext(autopilot.settings))).endpoints),
        keepSecret: (name, secret) =>
          saveSecret(name, secret, environment).map((file) => this.note(`the secret of ${name} is saved in ${file}`)),
      }),
    }
    const open = autopilot.state.steps(run).filter(({outcome}) => outcome !== 'ok' && outcome !== 'failed')
    return this.report(
      autopilot,
      open.length,
      {title: 'recover', done: () => '', nothing: ''},
      (onDone, onPhase) => this.unwrap(autopilot.part(RecoveryRuns).resume(run, {...options, onDone, onPhase})),
      () => {
        const value = recoveryReport(autopilot, run)
        const exitCode = value.ok ? 0 : EXIT_CODES.partial
        return {value, text: reportText(value), ...(!signal.aborted && {exitCode})}
      },
    )
  }

  /** Holds the backups that have more than the kept or restored files. The installed config file has its own state database. */
  private async holdFullerBackups({settings, state}: Autopilot, run: string, file: string | undefined): Promise<void> {
    for (const planned of recordedPlan(state, run)!.services) {
      const service = settings.services.find(({name}) => name === planned.name)
      const {bypassed = planned.bypassed, held} = resultOf(state, run, restoreStep(planned.name))
      if ((bypassed ?? held) === undefined || file === undefined || service === undefined) continue

      const loaded = await this.load({file})
      if (loaded.isErr()) {
        await this.warning(`cannot hold the backup of ${service.name}: ${loaded.error.message}`)
        continue
      }

      const installed = await this.openWith(loaded.value, 'create')
      if (held !== undefined) holdBackup(installed, service.name, held)
      if (bypassed !== undefined) holdBypassed(installed, service, bypassed)
    }
  }

  /** After a complete recovery, prints the report and offers to start the autopilot the same way it ran before. */
  protected async offerStart(
    autopilot: Autopilot,
    {bundle}: OpenedRecovery,
    run: string,
    report: object,
  ): Promise<void> {
    const {state} = autopilot
    const {installedFile} = resultOf(state, run, STEPS.install)
    const isWhole = recordedPlan(state, run)!.request.only.length === 0 && recoveryReport(autopilot, run).ok
    if (!isWhole || installedFile === undefined || !this.prompt.possible || this.format !== 'table') return

    await this.printNow(report)
    const [command, ...flags] = startCommand(bundle)
    const line = String(homelab`autopilot ${command} ${flags}`)
    this.note('\nTwo autopilots would run every job twice, and delete backups that the other one needs.')
    const question = `Has the old autopilot stopped permanently? If you answer yes, "${line}" starts the new one.`
    if (!(await this.unwrap(this.prompt.confirm(question, line, false)))) return

    const {context} = this.globals
    const selectors = [`--file=${installedFile}`, ...(context === undefined ? [] : [`--context=${context}`])]
    await this.handOver(`autopilot:${command}`, [...flags, ...selectors])
  }
}
