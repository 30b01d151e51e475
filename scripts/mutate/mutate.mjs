/**
 * Puts small faults into a copy of the product, one at a time, and says which of them no test notices.
 *
 *     npm run mutate -- --seed 7 [--seed 8] [--count 30] [--under src/services/backup] [--jobs 2]
 *
 * The same seed gives the same faults as long as the sources are the same. Each fault is tried with the unit, contract and integration tests that run something in
 * the changed file, quick ones first; a run that hangs counts as noticed. Started by root, the tests run without rights, and some are left out for that reason. Exit: 0 all were noticed; 1 some were not; 2 it could not be tried.
 */
import {execFileSync, spawn} from 'node:child_process'
import {cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync} from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {parseArgs} from 'node:util'

import {filesOf, ROOT} from '../test/suites.mjs'
import {faultsIn, typeChecker} from './faults.mjs'

/** A run counts as hung if it takes this much longer than without a mutation. */
const HANG_MS = 120_000
/** Linux limits an argument to 128 KiB, so one `--grep` cannot hold the titles of all integration tests. */
const TITLES_PER_RUN = 300
/** Two stages, quick tests first. The first omits the simulator and connection tests, which cover little other code. */
const TESTS = [
  filesOf('quick').filter((file) => /^test\/(?:contract|unit\/(?!simulator|proxmox)\w+)\//.test(file)),
  filesOf('integration'),
]

const {values: options} = parseArgs({
  options: {
    seed: {default: ['1'], multiple: true, type: 'string'},
    count: {default: '30', type: 'string'},
    under: {default: ['src/services', 'src/domain', 'src/cli', 'src/autopilot'], multiple: true, type: 'string'},
    jobs: {default: '2', type: 'string'},
  },
})

const files = execFileSync('git', ['ls-files', '-co', '--exclude-standard'], {cwd: ROOT, encoding: 'utf8'})
  .split('\n')
  .filter((file) => file !== '')
const copies = mkdtempSync(path.join(os.tmpdir(), 'homelab-mutate-'))
const running = new Set()
/** Faulty code that runs as root can damage the whole machine. */
const NOBODY = 65_534
const withoutRights = process.getuid?.() === 0 ? {gid: NOBODY, uid: NOBODY} : {}
process.on('exit', () => {
  for (const {pid} of running) process.kill(-pid, 'SIGKILL')
  rmSync(copies, {force: true, recursive: true})
})
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(130))

/** Mulberry32, a small and portable random number generator. */
function randomFrom(seed) {
  let state = seed
  return () => {
    state = (state + 0x6d_2b_79_f5) | 0
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state)
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32
  }
}

/**
 * Runs mocha in a copy of the project, and returns its outcome and output. Without `usualMs`, the normal duration of
 * the tests, there is no timeout.
 */
function mocha(copy, args, {env = {}, usualMs} = {}) {
  return new Promise((resolve) => {
    const child = spawn('npx', ['mocha', '--exit', '--reporter', 'dot', ...args], {
      cwd: copy,
      detached: true,
      ...withoutRights,
      env: {...process.env, HOME: copies, NODE_OPTIONS: '--max-old-space-size=1536', ...env},
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    running.add(child)
    let output = ''
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (data) => (output += data))
    const limit =
      usualMs === undefined
        ? undefined
        : setTimeout(() => process.kill(-Number(child.pid), 'SIGKILL'), 3 * usualMs + HANG_MS)
    child.on('close', (code) => {
      running.delete(child)
      clearTimeout(limit)
      resolve({code, output})
    })
  })
}

/** Every test with the sources it runs, from one run without faults. */
async function tryTests(copies) {
  const runs = TESTS.map(async (patterns, index) => {
    const copy = copies[index % copies.length]
    const report = path.join(copy, `reached-${index}`)
    await mocha(copy, ['--require', './scripts/mutate/reached-files.mjs', ...patterns], {env: {REACHED_FILES: report}})
    const rows = readFileSync(report, 'utf8').trim().split('\n')
    return rows.map((row) => ({...JSON.parse(row), stage: index}))
  })
  const tests = (await Promise.all(runs)).flat()
  for (const {title} of tests.filter(({passed}) => !passed))
    process.stdout.write(`left out, fails without a fault: ${title}\n`)
  const broken = new Set(tests.filter(({passed, stage}) => !passed && stage === 0).map(({file}) => file))
  return tests
    .filter(({file, passed}) => passed && !broken.has(file))
    .map((test) => ({...test, file: test.file.replace(/^.*\/(?=test\/)/, '')}))
}

/** This test reads command metadata, which function coverage does not record. */
const EVERY_COMMAND = 'test/integration/cli/every-command.test.ts'

/** Returns the tests that execute a file. For a file of constants, returns the tests that execute its importers. */
function testsFor(tests, changed) {
  const isAbout = (test, file) =>
    test.sources.includes(file) || (test.file === EVERY_COMMAND && file.startsWith('src/cli/'))
  const running = (file) => tests.filter((test) => isAbout(test, file))
  const direct = running(changed)
  if (direct.length > 0) return direct
  const name = `/${path.basename(changed, '.ts')}.js'`
  const importers = files.filter(
    (file) => /^src\/.*\.ts$/.test(file) && readFileSync(path.join(ROOT, file), 'utf8').includes(name),
  )
  return [...new Set(importers.flatMap((file) => running(file)))]
}

/** Splits tests into runs of mocha, the quickest first. */
function* runsOf(tests) {
  for (const stage of TESTS.keys()) {
    const left = tests.filter((test) => test.stage === stage).toSorted((a, b) => a.duration - b.duration)
    while (left.length > 0) yield {stage, chosen: left.splice(0, stage === 0 ? Infinity : TITLES_PER_RUN)}
  }
}

/** The test that fails in a copy, or undefined when all pass. */
async function noticedBy(copy, tests) {
  for (const {chosen, stage} of runsOf(tests)) {
    // Integration tests are slow, so only the relevant ones run. The other tests are too many to select by title.
    const titles = chosen.map(({title}) => title.replaceAll(/[$()*+.?[\\\]^{|}]/g, String.raw`\$&`))
    const only = stage === 0 ? [] : ['--grep', `^(${titles.join('|')})$`]
    const usualMs = chosen.reduce((sum, {duration}) => sum + duration, 0)
    const {code, output} = await mocha(copy, ['--bail', ...only, ...new Set(chosen.map(({file}) => file))], {usualMs})
    if (code === 0) continue
    const name = /\n +1\) ([^]*?):\n/.exec(output)?.[1].replaceAll(/\s+/g, ' ')
    return name ?? (code === null ? 'a run that hung' : `no test: ${output.slice(-500)}`)
  }

  return undefined
}

function makeCopy(index) {
  const copy = path.join(copies, String(index))
  for (const file of files) {
    mkdirSync(path.dirname(path.join(copy, file)), {recursive: true})
    cpSync(path.join(ROOT, file), path.join(copy, file))
  }
  symlinkSync(path.join(ROOT, 'node_modules'), path.join(copy, 'node_modules'))
  // Dashboard tests need the built dashboard.
  const dashboard = path.join(ROOT, 'dist/dashboard')
  if (existsSync(dashboard)) cpSync(dashboard, path.join(copy, 'dist/dashboard'), {recursive: true})
  return copy
}

const changeable = files.filter((file) => options.under.some((at) => file.startsWith(at)) && /\.ts$/.test(file))
const places = changeable.flatMap((file) => faultsIn(file, readFileSync(path.join(ROOT, file), 'utf8')))
const compiles = typeChecker(ROOT, changeable)

/** Yields random mutations that still compile, at most one per location. */
function* faultsFor(seed) {
  const random = randomFrom(Number(seed))
  const left = [...places]
  let count = Number(options.count)
  while (count > 0 && left.length > 0) {
    const [fault] = left.splice(Math.floor(random() * left.length), 1)
    if (!compiles(fault)) continue
    count--
    yield fault
  }
}

async function tryFault(copy, fault, tests) {
  const original = readFileSync(path.join(copy, fault.file), 'utf8')
  writeFileSync(path.join(copy, fault.file), fault.text)
  const noticed = await noticedBy(copy, testsFor(tests, fault.file))
  writeFileSync(path.join(copy, fault.file), original)
  const end = noticed === undefined ? `NOT NOTICED\n${fault.diff}` : `noticed by: ${noticed}`
  process.stdout.write(`${fault.file}:${fault.line} ${fault.kind}: ${end}\n`)
  return {layer: fault.file.split('/')[1], noticed: noticed !== undefined}
}

const count = (list) => `${list.filter(({noticed}) => noticed).length} of ${list.length}`
const workers = Array.from({length: Number(options.jobs)}, (_, index) => makeCopy(index))
if (withoutRights.uid !== undefined) execFileSync('chown', ['-hR', `${NOBODY}:${NOBODY}`, copies])
const tests = await tryTests(workers)
for (const seed of options.seed) {
  const faults = faultsFor(seed)
  const results = []
  await Promise.all(
    workers.map(async (copy) => {
      for (const fault of faults) results.push(await tryFault(copy, fault, tests))
    }),
  )
  const layers = [...new Set(results.map(({layer}) => layer))]
    .toSorted()
    .map((layer) => `${layer} ${count(results.filter((result) => result.layer === layer))}`)
  process.stdout.write(`\nseed ${seed}: ${count(results)} noticed (${layers.join(', ')})\n\n`)
  if (results.some(({noticed}) => !noticed)) process.exitCode = 1
}
