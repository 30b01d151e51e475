import {spawn} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {PROGRAM, RUNTIME} from '../../cli/program.js'
import {dice, type Dice} from '../../placement/random-clusters.js'
import {startCluster, type TestCluster} from '../../proxmox/cluster.js'

const FILES = Array.from({length: 8}, (_, index) => `file-${index}`)
const FILE_BYTES = 400_000
const LOCKED = 6
const MAX_REQUESTS = 40
const MAX_MS = 2500

interface Ended {
  readonly exitCode: number | null
  readonly text: string
}

/** A running VM, and a project that `pre` stops and `post` starts, both backed up and restored by processes of their own. */
class KilledRuns {
  readonly home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-killed-'))
  readonly project = path.join(this.home, 'project')
  readonly on = path.join(this.home, 'on')

  constructor(
    readonly cluster: TestCluster,
    readonly random: Dice,
  ) {
    fs.mkdirSync(this.project)
    fs.writeFileSync(this.on, '')
    this.write('a')
    const file = {
      backup: {storage: 'nas', root: path.join(this.home, 'backups'), retention: {keep_last: 2}},
      services: [
        {name: 'db', type: 'vm'},
        {
          name: 'shop',
          type: 'generic',
          backup_paths: [this.project],
          pre: `rm -f ${this.on}`,
          post: `touch ${this.on}`,
        },
      ],
    }
    fs.writeFileSync(path.join(this.home, 'homelab-autopilot.yaml'), JSON.stringify(file), {mode: 0o600})
  }

  /** Writes the same letter to all files of the project, so that a mixture can be recognised. */
  write(letter: string): void {
    for (const name of FILES) fs.writeFileSync(path.join(this.project, name), letter.repeat(FILE_BYTES))
  }

  /** The letters in the files of a folder. */
  letters(folder: string): string {
    const files = FILES.map((name) => path.join(folder, name))
    return [...new Set(files.map((file) => (fs.existsSync(file) ? fs.readFileSync(file, 'latin1') : '')))]
      .map((text) => (text.length === FILE_BYTES ? text[0] : '?'))
      .join('')
  }

  async run(argv: readonly string[], isKilled = false): Promise<Ended> {
    const child = spawn(RUNTIME, [PROGRAM, 'autopilot', ...argv], {
      env: {
        PATH: process.env['PATH'],
        HOMELAB_POLL_INTERVAL: '20ms',
        ...this.cluster.env,
        HOMELAB_CONFIG_DIR: this.home,
        HOME: this.home,
      },
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    let text = ''
    for (const stream of [child.stdout, child.stderr]) stream.setEncoding('utf8').on('data', (part) => (text += part))

    const kill = (): boolean => child.kill('SIGKILL')
    let left = isKilled ? this.random.between(1, MAX_REQUESTS) : Number.POSITIVE_INFINITY
    this.cluster.intercept = () => void (--left === 0 && kill())
    const timer = isKilled ? setTimeout(kill, this.random.between(500, MAX_MS)) : undefined
    const exitCode = await new Promise<number | null>((resolve) => child.on('close', resolve))
    clearTimeout(timer)
    this.cluster.intercept = undefined
    return {exitCode, text}
  }

  /** Repeats a command until the children of the killed process have released their locks. */
  async finish(argv: readonly string[]): Promise<Ended> {
    for (let attempt = 1; ; attempt++) {
      const ended = await this.run(argv)
      if (ended.exitCode !== LOCKED || attempt === 5) return ended
    }
  }

  /** Returns the current violations. */
  problems(): readonly string[] {
    const guests = [...this.cluster.simulator.world.store.of('guests').values()]
    const letters = this.letters(this.project)
    const left = fs.readdirSync(path.join(this.home, 'backups/shop')).filter((name) => name.endsWith('.part'))
    return [
      ...(guests.find(({vmid}) => vmid === 100)?.run !== undefined ? [] : ['db is off']),
      ...(fs.existsSync(this.on) ? [] : ['shop is off']),
      ...(letters.length === 1 && letters !== '?' ? [] : [`shop has files of ${letters}`]),
      ...left.map((name) => `${name} is left`),
    ]
  }
}

/**
 * Kills backups and in-place restores at random moments, then completes them with `resume` or the same command.
 * @returns the violations
 */
export async function killedRuns({
  rounds,
  seed,
}: {
  readonly rounds: number
  readonly seed: number
}): Promise<readonly string[]> {
  const random = dice(seed)
  const cluster = await startCluster()
  const lab = new KilledRuns(cluster, random)
  const broken: string[] = []
  const runChecked = async (round: number, argv: readonly string[]): Promise<void> => {
    const {exitCode, text} = await lab.finish(argv)
    if (exitCode !== 0) broken.push(`round ${round}: ${argv.join(' ')} ended with ${exitCode}: ${text}`)
  }

  try {
    await runChecked(0, ['backup', 'run'])
    for (let round = 1; round <= rounds && broken.length === 0; round++) {
      lab.write(String.fromCodePoint(97 + (round % 26)))
      const restore = ['backup', 'restore', random.pick(['db', 'shop']), '--in-place', '--yes']
      const command = random.chance(0.3) ? ['backup', 'run'] : restore
      const killed = await lab.run(command, true)
      // A backup of something half restored is refused, and must not count.
      if (random.chance(0.5)) await lab.finish(['backup', 'run'])

      await runChecked(round, killed.exitCode === null && random.chance(0.5) ? command : ['resume'])
      await runChecked(round, ['resume'])
      await runChecked(round, ['backup', 'run'])
      const copy = path.join(lab.home, `copy-${round}`)
      await runChecked(round, ['backup', 'restore', 'shop', '--to', copy])
      const found = lab.letters(path.join(copy, lab.project))
      fs.rmSync(copy, {recursive: true, force: true, maxRetries: 10})
      const problems = [
        ...lab.problems(),
        ...(found === lab.letters(lab.project) ? [] : [`the backup has files of ${found}`]),
      ]
      broken.push(...problems.map((text) => `round ${round}, ${command.join(' ')}: ${text}`))
    }

    return broken
  } finally {
    await cluster.stop()
    fs.rmSync(lab.home, {recursive: true, force: true, maxRetries: 10})
  }
}
