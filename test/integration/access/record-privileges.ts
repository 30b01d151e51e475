import {parseCommandLine, type ParsedCommandLine} from '../../../src/domain/access/command-line.js'
import {grantsFor, UNKNOWN_PRIVILEGES, type RecordedUse} from '../../../src/domain/access/command-privileges.js'
import {splitCommand} from '../../../src/domain/text/split-command.js'
import {allCommands} from '../../helpers/cli/run-command.js'
import {playScene, type Perform, type Scene} from '../../helpers/cli/transcript.js'
import {startCluster} from '../../helpers/proxmox/cluster.js'
import {NeededPrivileges} from '../../helpers/proxmox/needed-privileges.js'

type Commands = Awaited<ReturnType<typeof allCommands>>

/** With these flags, a command does not run or does not wait for its result. */
const NOT_CARRIED_OUT = new Set(['--context', '--dry-run', '--no-wait', '--print-native'])

/** Restoring the state does not undo injected faults or power a node on, and prompts may differ on a rerun. */
const NOT_REPEATABLE =
  /^[!?] |^\$ homelab proxmox (?:node (?:reboot|shutdown|wake) |cluster (?:shutdown|start)\b)| >>> /

/** Returns the command that a scene line runs on the cluster. The privileges of `api` depend on its path. */
export function commandIn(line: string, commands: Commands): ParsedCommandLine | undefined {
  if (!line.startsWith('$ ')) return undefined

  const typed = parseCommandLine(splitCommand(line.slice(2)) ?? [], commands)
  return typed !== undefined && /^(proxmox (?!api )|top$)/.test(typed.command) ? typed : undefined
}

/** Plays the scenes, and finds out the privileges of each command that `isWanted`. */
export async function recordPrivileges(
  pveVersion: '8.4' | '9.2',
  scenes: readonly Scene[],
  isWanted: (command: string) => boolean,
): Promise<readonly RecordedUse[]> {
  const commands = await allCommands()
  const wanted = (line: string): ParsedCommandLine | undefined => {
    const typed = commandIn(line, commands)
    return typed !== undefined && isWanted(typed.command) ? typed : undefined
  }

  const cluster = await startCluster({pveVersion})
  const recorder = new Recorder(new NeededPrivileges(cluster), commands)
  const names = new Set<string>()
  for (const scene of scenes) {
    const all = scene.text.split('\n')
    const end = all.findIndex((line) => NOT_REPEATABLE.test(line))
    const lines = end === -1 ? all : all.slice(0, end)
    for (const line of all) names.add(wanted(line)?.command ?? '')

    const last = lines.findLastIndex((line) => wanted(line) !== undefined)
    if (last === -1) continue

    await cluster.simulator.reset()
    await playScene(cluster, {...scene, text: lines.slice(0, last + 1).join('\n')}, (argv, run) => {
      const typed = parseCommandLine(argv, commands)
      return typed !== undefined && names.has(typed.command) ? recorder.perform(typed, run) : run()
    })
  }

  await cluster.stop()
  names.delete('')
  return [...names].flatMap((command) => recorder.usesOf(command))
}

class Recorder {
  private readonly found = new Map<string, RecordedUse & {readonly changes: boolean}>()
  private readonly answers = new Map<string, readonly string[]>()

  constructor(
    private readonly privileges: NeededPrivileges,
    private readonly commands: Commands,
  ) {}

  async perform({command, options}: ParsedCommandLine, run: Parameters<Perform>[1]): ReturnType<Perform> {
    const key = [command, ...options.toSorted()].join(' ')
    if (this.found.get(key)?.changes === true || options.some((option) => NOT_CARRIED_OUT.has(option))) return run()

    const {checked, needed, outcome} = await this.privileges.observe(run)
    const changes = outcome.changes.length > 0
    const isEmpty = !changes && /^(\[\])?$/.test(outcome.stdout.trim())
    const isDone = outcome.exitCode === 0 || (outcome.exitCode === 1 && command.endsWith(' diff'))
    if (!isDone || isEmpty || (!changes && this.found.has(key))) return outcome

    // Runs of a command with the same changes and privilege checks need the same privileges.
    const question = `${command} ${changes} ${checked.join()}`
    const grants = this.answers.get(question) ?? (await needed())
    if (grants === undefined) return outcome

    this.answers.set(question, grants)
    this.found.set(key, {command, options, grants, changes})
    return outcome
  }

  usesOf(command: string): readonly RecordedUse[] {
    const all = [...this.found.values()].filter((use) => use.command === command)
    const known = this.commands.find(({id}) => id.replaceAll(':', ' ') === command)
    // A run that had nothing to change understates the needed privileges.
    const isChange = 'dry-run' in (known?.flags ?? {}) || all.some(({changes}) => changes)
    const uses = all.filter(({changes}) => changes || !isChange)
    return uses.length === 0 ? [{command, options: [], grants: [UNKNOWN_PRIVILEGES]}] : withoutRepetition(uses)
  }
}

/** Removes the uses that the others imply. */
function withoutRepetition(uses: readonly RecordedUse[]): readonly RecordedUse[] {
  let left = uses.toSorted((a, b) => b.options.length - a.options.length)
  for (const use of left) {
    const others = left.filter((other) => other !== use)
    const follows = (candidate: RecordedUse): boolean =>
      String(grantsFor(candidate.options, others)) === String(candidate.grants)
    if (others.length > 0 && uses.every(follows)) left = others
  }

  return left
}
