import {err, ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {ignoreFailure} from '../../domain/minor-failure.js'
import {namedScript} from '../../domain/shell/script-name.js'
import {shellScript} from '../../domain/shell/script.js'
import {exitText} from '../../domain/shell/signals.js'
import {trimmedLines} from '../../domain/text/lines.js'
import {shellLine} from '../../domain/text/shell-words.js'
import type {Clock} from '../../domain/time/clock.js'
import type {
  AgedUpdates,
  AgeRule,
  Applied,
  AvailableUpdate,
  Baseline,
  HelperScriptUpdate,
  Installer,
  PackageUpdate,
  ProbeFailure,
  ScriptUpdate,
} from '../core/settings/update.js'
import {applyMinAgeToEach, applyMinAgeToAll, delayOthers} from './age.js'
import {isInstallable, skippedUpdateWarnings} from './found.js'
import {HELPER_COMMAND, HELPER_SCRIPT, readHelperResult} from './helper-script.js'
import {readPackages, readProblem} from './package-report.js'
import {APT_PREVIEW, PACKAGES, rebootTest} from './packages.js'
import pollJob from './scripts/poll-job.sh'
import startJob from './scripts/start-job.sh'
import {checkRestarts, withRepeating, type Restarts} from './unit-restarts.js'
import {checkUnits, LIST_UNITS, unitBaseline} from './units.js'

/**
 * Runs a shell script as root on the service's guest or host, and returns its output. `args` become $0, $1 and so on.
 */
export type Execute = (script: string, args?: readonly string[]) => Promise<Result<string, Failure>>

const START_JOB = namedScript('start-update-job', shellScript([startJob]))

const POLL_JOB = namedScript('poll-update-job', shellScript([pollJob]))

const REMOVE_JOB = namedScript('remove-update-job', 'rm -rf "$0"')

const POLL_MS = 2000
/** Maximum length of a line of script output that is quoted in an error message. */
const MAX_LINE = 500
const SILENCE_MS = 300_000
const MAX_MS = 3_600_000

/**
 * The update settings that `ProgramInstaller` accepts. The strategy `dist-upgrade` is used only for Proxmox VE nodes.
 */
export type Installed = (Pick<PackageUpdate, 'strategy'> | Script | {readonly strategy: 'dist-upgrade'}) & {
  /** True if the system runs on the kernel of its host. */
  readonly isContainer?: boolean
}
type Script = HelperScriptUpdate | ScriptUpdate

function isScript(update: Installed): update is Script {
  return update.strategy === 'script' || update.strategy === 'helper-script'
}

/** Installs packages, or runs the update script of a service. */
export class ProgramInstaller implements Installer {
  private readonly restarts: Restarts = new Map()

  constructor(
    private readonly execute: Execute,
    private readonly update: Installed,
    /** Name of the service, which keeps update jobs apart when several run on one host. */
    private readonly service: string,
    private readonly clock: Clock,
    private readonly signal: AbortSignal | undefined,
  ) {}

  /**
   * Lists the available updates.
   * @param isPreview leave the host's package lists unchanged
   */
  async available(isPreview = false): Promise<Result<readonly AvailableUpdate[], Failure>> {
    const {update} = this
    if (!isScript(update)) {
      const lines = [...(isPreview ? [APT_PREVIEW] : []), PACKAGES[update.strategy].functions, 'list_updates']
      const script = namedScript('list-updates', lines.join('\n'), update.strategy)
      return (await this.execute(script)).andThen((text) => readPackages(update.strategy, text))
    }

    if (update.check === undefined) {
      return ok([{name: update.strategy === 'script' ? update.command.join(' ') : HELPER_COMMAND}])
    }

    return (await this.execute(shellLine(update.check))).map((text) => trimmedLines(text).map((name) => ({name})))
  }

  async applyAge(found: readonly AvailableUpdate[], rule: AgeRule): Promise<Result<AgedUpdates, Failure>> {
    const {strategy} = this.update
    if (strategy !== 'apt' && strategy !== 'dnf') return ok(applyMinAgeToAll(found, rule))

    const {sightings, updates} = applyMinAgeToEach(found, rule)
    const allowed = updates.filter((update) => isInstallable(update))
    if (allowed.length === 0 || !updates.some(({state}) => state === 'waiting')) return ok({sightings, updates})

    // Simulate the upgrade to find out what can be installed. Only the package manager knows whether a package depends
    // on one that is still too new (`min_age`).
    const packages = PACKAGES[strategy]
    const lines = [packages.functions, packages.limit(allowed), 'list_updates']
    const printed = await this.execute(namedScript('list-updates', lines.join('\n'), strategy))
    return printed
      .andThen((text) => readPackages(strategy, text))
      .map((simulated) => {
        const planned = simulated.filter((update) => isInstallable(update))
        const isLimited = planned.every((update) => includes(allowed, update))
        return {sightings, updates: delayOthers(updates, (update) => !isLimited || !includes(planned, update))}
      })
  }

  async apply(run: string, again: boolean, only?: readonly AvailableUpdate[]): Promise<Result<Applied, Failure>> {
    const {update} = this
    // Keep the job's files in /run, so that a reboot, which ends the job, also removes them.
    const job = `homelab-${run}-${this.service}`
    const folder = `/run/${job}`
    const before = again ? await this.execute(POLL_JOB, [folder]) : ok('new')
    if (before.isErr()) return err(before.error)
    if (before.value.trim() === 'gone') {
      if (isScript(update)) return fail('task-failed', 'the update script was interrupted')

      const removed = await this.execute(REMOVE_JOB, [folder])
      if (removed.isErr()) return err(removed.error)
    }

    const script = namedScript('update-job', this.script(folder, only), update.strategy)
    const started = ['gone', 'new'].includes(before.value.trim())
      ? await this.execute(START_JOB, [folder, script, job])
      : ok('')
    const ended = await started.match(
      () => this.end(folder),
      async (failed) => err<string, Failure>(failed),
    )
    if (ended.isErr()) return err(ended.error)

    ignoreFailure(await this.execute(REMOVE_JOB, [folder]), 'the folder is in /run, which a reboot empties')
    const applied = this.read(ended.value)
    if (applied.isErr() || isScript(update)) return applied

    return ok({...applied.value, needsRestart: (await this.needsReboot()).unwrapOr(false)})
  }

  async needsReboot(): Promise<Result<boolean, Failure>> {
    const {update} = this
    if (isScript(update)) return ok(false)

    // The answer is printed, because sudo and a guest agent can also fail with exit code 1.
    const script = `${rebootTest(update.strategy, update.isContainer)} >/dev/null && echo yes || echo no`
    return (await this.execute(namedScript('needs-reboot', script))).andThen((output) => {
      const answer = trimmedLines(output).at(-1)
      if (answer === 'yes' || answer === 'no') return ok(answer === 'yes')
      return fail('task-failed', `cannot tell whether ${this.service} needs a reboot`)
    })
  }

  async baseline(): Promise<Result<Baseline, Failure>> {
    const listed = (await this.execute(LIST_UNITS)).andThen((printed) => unitBaseline(printed))
    return listed.isErr() ? listed : withRepeating(listed.value, this.execute, this.clock, this.signal)
  }

  async probe(baseline?: Baseline): Promise<Result<void, ProbeFailure>> {
    if (baseline === undefined || baseline.running.length === 0) {
      return (await this.execute('true')).map(() => undefined)
    }

    const checked = await checkUnits(this.execute, baseline)
    return checked.isErr() ? checked : checkRestarts(this.execute, baseline, this.restarts)
  }

  private get name(): string {
    const {update} = this
    if (update.strategy === 'script') return update.command[0] ?? ''
    if (update.strategy === 'helper-script') return HELPER_COMMAND
    return update.strategy === 'dist-upgrade' ? 'apt' : update.strategy
  }

  /**
   * Builds the shell script of the update job. For package managers, it also lists the available updates just before
   * and after installing.
   */
  private script(folder: string, only: readonly AvailableUpdate[] | undefined): string {
    const {update} = this
    const into = (file: string): string => `>'${folder}/${file}' 2>&1 </dev/null`
    const job = (before: string, command: string, after: string): string => `echo $$ >'${folder}/pid'
${before}${command} ${into('log')}
echo $? >'${folder}/new'
${after}mv '${folder}/new' '${folder}/code'`
    if (update.strategy === 'helper-script') return job('', `(\n${HELPER_SCRIPT}\n)`, '')
    if (update.strategy === 'script') return job('', `{\n${shellLine(update.command)}\n}`, '')

    const packages = PACKAGES[update.strategy]
    const functions = only === undefined ? packages.functions : `${packages.functions}\n${packages.limit(only)}`
    return job(`${functions}\nlist_updates ${into('found')}\n`, 'install', `simulate ${into('left')}\n`)
  }

  /** Parses the exit code, update lists and log of a finished update job. */
  private read(text: string): Result<Applied, Failure> {
    const {strategy} = this.update
    const [lists = '', log = ''] = text.split(/^=== log$/m)
    const [before = '', after = ''] = lists.split(/^=== left$/m)
    const code = before.trim().split('\n')[0]
    if (strategy === 'helper-script') return readHelperResult(code ?? '', log)
    if (strategy === 'script') {
      const last = trimmedLines(log)
        .slice(-3)
        .map((line) => line.slice(0, MAX_LINE))
        .join('; ')
      const outputSuffix = last === '' ? '' : `: ${last}`
      return code === '0' ? ok({warnings: []}) : fail('task-failed', `${this.name} ${exitText(code)}${outputSuffix}`)
    }

    const found = readPackages(strategy, before)
    const remaining = readPackages(strategy, after)
    const left = remaining.unwrapOr([])
    const isLeft = new Set(left.map(({name}) => name))
    const updates = found.map((all) => all.filter((update) => isInstallable(update) && !isLeft.has(update.name)))
    const known = updates.isOk() && remaining.isOk() ? {updates: updates.value} : {}
    const unread = found.unwrapOr([]).filter(({state}) => state === 'out of reach')
    const {log: file} = PACKAGES[strategy]
    if (code === '0') {
      const doubts = remaining.isErr() ? [`after the installation: ${remaining.error.message}`] : []
      return ok({...known, warnings: [...skippedUpdateWarnings([...left, ...unread]), ...doubts]})
    }

    const where = file === undefined ? '' : ` (log: ${file})`
    return fail('task-failed', `${this.name} failed: ${readProblem(log)}${where}`, {details: known})
  }

  /**
   * Waits for the update job to finish. Tolerates a few minutes without a response, because the update may restart the
   * network or the guest agent.
   */
  private async end(folder: string): Promise<Result<string, Failure>> {
    const {clock, signal} = this
    const startedAt = clock.now()
    for (let lastResponseAt = startedAt; ;) {
      if (signal?.aborted === true) return fail('interrupted', 'interrupted')

      const now = clock.now()
      const polled = await this.execute(POLL_JOB, [folder])
      if (polled.isErr() && now - lastResponseAt > SILENCE_MS) return err(polled.error)
      if (polled.isOk()) {
        lastResponseAt = now
        const text = polled.value.trim()
        if (text === 'gone') return fail('task-failed', `${this.name} was killed before it finished`)
        if (text !== 'running') return ok(text)
        if (now - startedAt > MAX_MS) return fail('timeout', `${this.name} did not finish within an hour`)
      }

      await clock.sleep(POLL_MS, signal)
    }
  }
}

function includes(updates: readonly AvailableUpdate[], {available, name}: AvailableUpdate): boolean {
  return updates.some((update) => update.name === name && update.available === available)
}
