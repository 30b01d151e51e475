import fs from 'node:fs'
import {setImmediate} from 'node:timers/promises'
import {isDeepStrictEqual} from 'node:util'
import {expect} from 'chai'
import {parseCommandLine, type KnownCommand} from '../../../src/domain/access/command-line.js'
import {isReadOnly} from '../../helpers/cli/read-only.js'
import {allCommands} from '../../helpers/cli/run-command.js'
import {OTHER_CLUSTERS} from '../../helpers/cli/transcript-tests.js'
import {playScene, readScenes, setStage, type Scene} from '../../helpers/cli/transcript.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

/** Command lines that are not repeated, with the reason. If a pattern needs an argument, the command's other lines count. */
const EXCEPTIONS: readonly (readonly [line: RegExp, reason: string])[] = [
  [/^(backup|job) run/, 'makes one more backup'],
  [/^(vm|lxc) nic add|^vm disk (add|import)/, 'adds one more device'],
  [/^firewall rule add/, 'adds one more rule, with a warning'],
  [/^job create (?!.*--id )/, 'adds one more job, with a warning'],
  [/^snapshot create \S+( -|$)/, 'takes one more snapshot with a generated name'],
  [/ --allow-duplicate/, 'asks for a duplicate'],
  [/ disk resize .* \+/, 'grows the disk by a relative size'],
  [/^(guest|vm|lxc|node) reboot|^vm reset/, 'restarts again'],
  [/^backup restore .*--in-place|^snapshot rollback/, 'returns to the same data, and may restart the guest'],
  [/^(guest|vm|lxc) (exec|ssh)/, "runs the user's program again"],
  [/^sdn apply|^sdn .* set .*--apply/, 'reloads the network again, which Proxmox VE counts'],
  [/^user password|^vm cloudinit set .*--password/, 'stores the same password with a new salt'],
  [/^undo -/, 'without an ID, reverts the next earlier change'],
  [/^realm sync/, 'reads the directory again'],
]

/** The simulator's collections that hold only logs, counters and the messages of the HA daemons. */
const LOGS = new Set(['clusterLog', 'haLrm', 'haManager', 'haQueue', 'meta', 'taskLogs', 'tasks'])

/** At instant speed, each step of a node's shutdown takes a turn of the event loop. */
const SHUTDOWN_TURNS = 200

const isException = (line: string): boolean => EXCEPTIONS.some(([pattern]) => pattern.test(line))

/** A `$` line of a transcript. */
interface Line {
  /** The command without `proxmox`, e.g. `vm start`. */
  readonly command: string
  readonly file: string
  readonly scene: Scene
  /** The input lines that lead up to this one, followed by the line itself. */
  readonly script: readonly string[]
  readonly hasWrites: boolean
  readonly followsFault: boolean
}

const isCommand = (line: string): boolean => line.startsWith('$ ')

/** Returns the successful lines of a scene that can be repeated. To save time, their scripts omit commands without an effect. */
function repeatableLines(file: string, scene: Scene, commands: readonly KnownCommand[]): Line[] {
  const lines: Line[] = []
  const script: string[] = []
  for (const part of scene.text.split(/\n(?=[$?] homelab |[@!] )/)) {
    const [typed = ''] = part.split('\n')
    if (/^[@!] /.test(typed)) script.push(typed)
    if (!isCommand(typed)) continue

    const command = parseCommandLine(typed.split(' ').slice(1), commands)?.command.replace(/^proxmox /, '') ?? ''
    const hasWrites = /^(POST|PUT|DELETE|ssh) |"changed":true/m.test(part)
    const hasFailed = /^exit \d+$/m.test(part)
    const isPreview = / --(dry-run|print-native)/.test(typed)
    const hasEffect = !isPreview && !isReadOnly(command) && (hasWrites || !hasFailed)
    // Any command may use up a fault, or print the TASK, BACKUP or file of a later line.
    const followsFault = script.some((line) => line.startsWith('! {'))
    const isReferenced = /UPID:|backup\/vzdump/.test(part) && /\b(TASK|BACKUP)\b/.test(scene.text)
    // Starting jq costs more than most commands.
    if (hasEffect || followsFault || isReferenced || typed.includes(' > ')) {
      script.push(typed.replace(/ --jq [\w.]+$/, ''))
    }

    const isComplete = hasEffect && !hasFailed && !/ (--no-wait|>>>)/.test(typed)
    if (isComplete && !isException(typed.replace('$ homelab proxmox ', ''))) {
      lines.push({command, file, scene, script: [...script], hasWrites, followsFault})
    }
  }

  return lines
}

/** Returns the repeatable lines of all transcripts. Those that show a change and are cheap to reach come first. */
async function rankedLines(): Promise<Line[]> {
  const commands = await allCommands()
  const files = fs.readdirSync(new URL('.', import.meta.url)).filter((name) => name.endsWith('.txt'))
  const lines = files.flatMap((file) => {
    const scenes = readScenes(fs.readFileSync(new URL(file, import.meta.url), 'utf8'))
    return scenes.flatMap((scene) => repeatableLines(file, scene, commands))
  })
  return lines.toSorted(
    (a, b) =>
      Number(b.hasWrites) - Number(a.hasWrites) ||
      Number(a.followsFault) - Number(b.followsFault) ||
      a.script.length - b.script.length,
  )
}

async function changingCommands(): Promise<string[]> {
  return (await allCommands())
    .filter(({aliases, hiddenAliases, id}) => id.startsWith('proxmox:') && ![...aliases, ...hiddenAliases].includes(id))
    .map(({id}) => id.split(':').slice(1).join(' '))
    .filter((command) => !isReadOnly(command) && !isException(command))
}

/** Returns the simulator's records by `COLLECTION/KEY`. Records are immutable, so they need no copy. */
function recordsOf({simulator}: TestCluster): Map<string, unknown> {
  const collections = Object.entries(simulator.world.store['snapshot']()).filter(([name]) => !LOGS.has(name))
  return new Map(collections.flatMap(([name, records]) => records.map(([key, record]) => [`${name}/${key}`, record])))
}

/** Plays a scene up to the last of the lines, and runs those twice. Returns a text for each that changed something again. */
async function repeatLines(cluster: TestCluster, scene: Scene, lines: readonly Line[]): Promise<string[]> {
  const [longest = []] = lines.map(({script}) => script).toSorted((a, b) => b.length - a.length)
  const positions = new Set(lines.map(({script}) => script.filter(isCommand).length))
  const problems: string[] = []
  let position = 0
  await setStage(cluster)
  await playScene(cluster, {...scene, text: longest.join('\n')}, async (argv, run) => {
    const first = await run()
    if (!positions.has(++position)) return first

    const label = `"${argv.join(' ')}" in the scene "${scene.title}"`
    if (first.exitCode !== 0) problems.push(`${label} failed the first time: ${first.stderr}`)

    // Lets the late effects of the first run happen, such as a shutdown through the agent.
    await cluster.simulator.advance(60)
    for (let turn = 0; turn < SHUTDOWN_TURNS; turn++) await setImmediate()

    const before = recordsOf(cluster)
    await run()
    const after = recordsOf(cluster)
    const keys = new Set([...before.keys(), ...after.keys()])
    const changed = [...keys].filter((key) => !isDeepStrictEqual(before.get(key), after.get(key)))
    if (changed.length > 0) problems.push(`${label} changed ${changed.join(', ')} again`)
    return first
  })
  return problems
}

describe('the second run of a command', () => {
  let commands: string[]
  let chosen: Line[]

  before(async () => {
    commands = await changingCommands()
    const lines = await rankedLines()
    chosen = commands.flatMap((command) => lines.find((line) => line.command === command) ?? [])
  })

  it('every command that changes the cluster has a successful line in the transcripts', () => {
    expect(commands.length).to.be.greaterThan(150)
    expect(commands.filter((command) => !chosen.some((line) => line.command === command))).to.deep.equal([])
  })

  it('a repeated command changes nothing, unless it is a listed exception', async () => {
    const problems: string[] = []
    for (const options of new Set(chosen.map(({file}) => OTHER_CLUSTERS[file]))) {
      const lines = chosen.filter(({file}) => OTHER_CLUSTERS[file] === options)
      const cluster = await startCluster(options)
      try {
        for (const scene of new Set(lines.map((line) => line.scene))) {
          const linesOfScene = lines.filter((line) => line.scene === scene)
          problems.push(...(await repeatLines(cluster, scene, linesOfScene)))
        }
      } finally {
        await cluster.stop()
      }
    }

    expect(problems).to.deep.equal([])
  })
})
