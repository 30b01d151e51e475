/**
 * Replays the recordings of single Proxmox VE nodes against the simulator, and reports how many responses match.
 *
 *     node test/conformance/single-node.mjs [--only TEXT] [--show-mismatches N] [--source]
 *
 * `--source` runs the simulator from its sources instead of dist.
 * Exit codes: 0 if every level reaches its target, 1 if a level misses it, 2 if the replay could not run.
 */

import {spawnSync} from 'node:child_process'
import {existsSync, mkdtempSync, readdirSync, readFileSync, rmSync} from 'node:fs'
import {tmpdir} from 'node:os'
import path from 'node:path'
import {fileURLToPath} from 'node:url'
import {parseArgs} from 'node:util'
import '../runner/locale.cjs'
import {replay} from './replay.mjs'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const RECORDINGS = fileURLToPath(new URL('recordings', import.meta.url))
/** The percentage of steps that must reach each level. */
const TARGETS = [
  {level: 1, percent: 99},
  {level: 2, percent: 99},
  {level: 3, percent: 97},
  {level: 4, percent: 93},
]
/** The simulator fixture for each initial state that a recording can name. */
const FIXTURES = {base: 'recorded', 'offline-nodes': 'recorded-offline-nodes'}

const {values: options} = parseArgs({
  options: {
    only: {default: '', type: 'string'},
    'show-mismatches': {default: '0', type: 'string'},
    source: {type: 'boolean'},
  },
})

const readJson = (file) => JSON.parse(readFileSync(path.join(RECORDINGS, file), 'utf8'))
const state = readJson('single-node-state.json')
const recordings = readdirSync(path.join(RECORDINGS, 'single-node'))
  .map((file) => readJson(`single-node/${file}`))
  .filter(({scenario}) => scenario.includes(options.only))
if (recordings.length === 0) {
  console.error(`conformance: no recording has "${options.only}" in its name`)
  process.exit(2)
}

const bin = path.join(ROOT, options.source ? 'bin/dev.mjs' : 'bin/run.js')
if (!options.source && !existsSync(path.join(ROOT, 'oclif.manifest.json'))) {
  spawnSync(process.execPath, [path.join(ROOT, 'scripts/build/build.mjs')], {stdio: 'inherit'})
}

const folder = mkdtempSync(path.join(tmpdir(), 'homelab-conformance-'))
const env = {
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('HOMELAB_'))),
  HOMELAB_CONFIG_DIR: folder,
}

/** Runs a `homelab simulator` command and returns its JSON output. */
function simulator(verb, ...args) {
  const argv = [bin, 'simulator', verb, '--name', 'conformance', '--json', ...args]
  const {status, stdout, stderr} = spawnSync(process.execPath, argv, {encoding: 'utf8', env})
  if (status !== 0) throw new Error(`simulator ${verb} exited with ${status}: ${stdout}${stderr}`)
  return JSON.parse(stdout)
}

const releaseOf = ({release = '8.4'}) => release
/** Setup steps only prepare state, and weak steps have an unreliable recorded response. */
const isScored = ({step}) => !step.setup && !step.weak
const isFailedSetup = ({step, level}) => step.setup && level === 0

/** Returns the percentage of scored steps that reach a level, rounded down to one decimal. */
function percentAt(level, results) {
  const scored = results.filter(isScored)
  return Math.floor((1000 * scored.filter((result) => result.level >= level).length) / scored.length) / 10
}

function printRow(name, cells) {
  const width = Math.max(...recordings.map(({scenario}) => scenario.length), 'total'.length)
  console.log([name.padEnd(width), ...cells.map((cell) => String(cell).padStart(6))].join('  '))
}

function printScore(name, results) {
  const cells = [results.filter(isScored).length, ...TARGETS.map(({level}) => percentAt(level, results).toFixed(1))]
  const failedSetups = results.filter(isFailedSetup).length
  if (failedSetups > 0) cells.push(`${failedSetups} setup steps failed`)

  printRow(name, cells)
}

function printMismatches(results) {
  const mismatches = results.filter((result) => isFailedSetup(result) || (isScored(result) && result.level < 4))
  for (const {index, step, level: reached, problems} of mismatches.slice(0, Number(options['show-mismatches']))) {
    const request = step.waitTask ? `wait ${step.waitTask}` : `${step.method} ${step.path}`
    console.log(`    #${index} ${step.name} [${request}] reached L${reached}`)
    for (const {at, expected, got, level} of problems.slice(0, 6)) {
      console.log(`        L${level} ${at}: expected ${JSON.stringify(expected)} got ${JSON.stringify(got)}`)
    }
  }
}

/** Replays the recordings of one Proxmox VE release against a simulator of that release. */
async function replayRelease(release) {
  const releaseResults = []
  const {url} = simulator('start', '--fixture', 'recorded', '--pve-version', release, '--speed', 'instant')
  try {
    for (const recording of recordings.filter((candidate) => releaseOf(candidate) === release)) {
      simulator('reset', '--fixture', FIXTURES[recording.fixture ?? 'base'])
      const results = await replay(recording, url, state)
      printScore(recording.scenario, results)
      printMismatches(results)
      releaseResults.push(...results)
    }
  } finally {
    simulator('stop', '--purge')
  }

  return releaseResults
}

async function replayAll() {
  const allResults = []
  printRow('', ['steps', ...TARGETS.map(({level}) => `L${level} %`)])
  for (const release of new Set(recordings.map(releaseOf))) allResults.push(...(await replayRelease(release)))

  printScore('total', allResults)
  for (const {level, percent} of TARGETS) {
    if (percentAt(level, allResults) >= percent) continue

    console.error(`conformance: L${level} is below ${percent} %`)
    process.exitCode = 1
  }
}

try {
  await replayAll()
} catch (error) {
  console.error(`conformance: ${error.message}`)
  process.exitCode = 2
} finally {
  rmSync(folder, {force: true, recursive: true})
}
