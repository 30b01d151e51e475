/**
 * Runs the benchmarks. Times are given as ratios, because absolute times say more about the machine than about the program.
 *
 *     npm run bench                      everything
 *     npm run bench -- client            start-up, requests, placement, the simulator and uploads
 *     npm run bench -- contexts          `vm list -A` over five servers with 200 ms of latency, compared with one
 *     npm run bench -- diff              the requests of `export` and `diff` for 200 guests
 *     npm run bench -- audit             the requests and memory of `backup audit` for 200 guests
 *     npm run bench -- agents            `doctor` and the daemon with 100 VMs, of which ten have a hung agent
 *     npm run bench -- tasks             the mean wait after a task has ended, for tasks of 5 to 40 seconds
 *     npm run bench -- lab               create, snapshot, reset and delete guests, beside a plain script, and `apply` (10 minutes)
 *     npm run bench -- changes           the time and memory to compare two backups of a million files
 *     npm run bench -- updates           `update --check` with 5 and 50 projects, and with 20,000 tags (needs root)
 *     npm run bench -- scale             the growth of CPU time with ten times the guests, services and archives (Linux)
 *     npm run bench -- transfer          `backup download` and `backup upload` of 1 GiB, compared with scp and sha256sum
 *     npm run bench -- pause             the pause of a container with a 200 MB and a 2 GB mount (only if named; needs root)
 *     npm run bench -- backups           the cost of backups and of the daemon, as a Markdown table (Linux, 45 minutes)
 *     npm run bench -- cloud memory      single scenarios of `backups`, see bench/backups.mjs
 *     npm run bench -- many-files        the scenario of `backups` for the standalone binary's memory (15 minutes)
 *     npm run bench -- guests            the scenario of `backups` for copies of guests in restic (needs 9 GiB of disk)
 *     npm run bench -- --check           exit 1 if a measurement is over its target
 *     npm run bench -- --runs 31         client: more runs for steadier medians (default: 15)
 *     npm run bench -- --against COMMIT  client: only `vm list`, alternating with the version at that commit
 *     npm run bench -- --scale 0.05      backups, scale and transfer: smaller data for a quick trial; the targets assume scale 1
 *
 * RESTIC=PATH chooses another restic, and APP=PATH another bin/run.js for `backups`. BIN=PATH gives `many-files` and
 * `guests` a standalone binary, which they otherwise build.
 * NODE_EXTRA_CA_CERTS and NODE_OPTIONS are removed from the environment, because they slow down the start of every Node process.
 */

import {execFileSync, spawn, spawnSync} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {fileURLToPath} from 'node:url'
import {parseArgs} from 'node:util'
import {parse, stringify} from 'yaml'
import {benchAgainst} from './against.mjs'
import {AGENT_TARGETS, benchAgents} from './agents.mjs'
import {AUDIT_TARGETS, benchAudit} from './audit.mjs'
import {benchBackups, SCENARIO_NAMES} from './backups.mjs'
import {benchChanges} from './changes.mjs'
import {benchDiff, MAX_REQUESTS_PER_GUEST} from './diff.mjs'
import {benchLabLife} from './lab-life.ts'
import {secondsOfTimes} from './lab.mjs'
import {benchPause} from './pause.mjs'
import {benchPlacement} from './placement.mjs'
import {benchScale, MAX_GROWTH} from './scale.mjs'
import {certificate, recordingProxy, serve} from './servers.mjs'
import {benchSimulator} from './simulator.mjs'
import {benchTasks, TASK_TARGETS} from './tasks.mjs'
import {benchTransfer} from './transfer.mjs'
import {benchUpdates, UPDATE_TARGETS} from './updates.mjs'
import {benchUpload} from './upload.mjs'

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '../..')
const homelab = path.join(root, 'bin/run.js')
const standalone = path.join(root, 'release/homelab')
const {positionals, values: options} = parseArgs({
  allowPositionals: true,
  options: {
    against: {type: 'string'},
    check: {type: 'boolean'},
    runs: {default: '15', type: 'string'},
    scale: {default: '1', type: 'string'},
  },
})
const runs = Number(options.runs)

const GUESTS = 10_000
const NODES = 50
const TARGETS = {
  '10,000 guests': 2.5,
  'as one file': 0.6,
  'five servers': 1.5,
  '--help as one file': 1,
  '--version': 3.2,
  'vm list --json': 4.5,
  ...AGENT_TARGETS,
  ...AUDIT_TARGETS,
  ...TASK_TARGETS,
  ...UPDATE_TARGETS,
}

/** A minimal client, which gives the lower bound for the cost of listing guests. */
const BARE = `
import https from 'node:https'
const {BENCH_AUTHORIZATION: Authorization, BENCH_FINGERPRINT: fingerprint, BENCH_URL: url} = process.env
const request = https.request(url + '/api2/json/cluster/resources?type=vm', {agent: false, headers: {Authorization}, rejectUnauthorized: false})
request.on('socket', (socket) => socket.once('secureConnect', () => {
  if (socket.getPeerCertificate().fingerprint256 !== fingerprint) request.destroy(new Error('another certificate'))
}))
request.on('response', async (response) => {
  const chunks = []
  for await (const chunk of response) chunks.push(chunk)
  if (response.statusCode !== 200) throw new Error(response.statusCode + ' ' + response.statusMessage)
  console.log(JSON.parse(Buffer.concat(chunks)).data.length)
})
request.end()
`

const PROXMOXER = `
import json, os, warnings
warnings.simplefilter('ignore')
from urllib.parse import urlparse
from proxmoxer import ProxmoxAPI
url = urlparse(os.environ['BENCH_URL'])
token, secret = os.environ['BENCH_AUTHORIZATION'].removeprefix('PVEAPIToken=').split('=')
user, name = token.split('!')
api = ProxmoxAPI(url.hostname, port=url.port, user=user, token_name=name, token_value=secret, verify_ssl=False)
print(json.dumps(api.cluster.resources.get(type='vm')))
`

const scratch = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-bench-'))
const environment = {
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(HOMELAB_|XDG_|NODE_|npm_)/.test(name))),
  HOME: scratch,
  HOMELAB_CONFIG_DIR: path.join(scratch, 'config'),
  NO_COLOR: '1',
}

/** One process from start to exit; its wall-clock time in milliseconds. */
function timed([program, ...args], extra = {}) {
  return new Promise((resolve, reject) => {
    const start = process.hrtime.bigint()
    const child = spawn(program, args, {
      cwd: scratch,
      env: {...environment, ...extra},
      stdio: ['ignore', 'ignore', 'pipe'],
    })
    let stderr = ''
    child.stderr.on('data', (chunk) => (stderr += chunk))
    child.on('error', reject)
    child.on('close', (code) => {
      if (code === 0) resolve(Number(process.hrtime.bigint() - start) / 1e6)
      else reject(new Error(`${[program, ...args].join(' ')} exited ${code}: ${stderr}`))
    })
  })
}

/** Runs every case once per round, so that background load affects all equally. Returns medians in milliseconds. */
async function interleaved(cases, rounds) {
  const times = cases.map(() => [])
  for (const {argv, env} of cases) await timed(argv, env)

  for (let round = 0; round < rounds; round++) {
    for (const [i, {argv, env}] of cases.entries()) times[i].push(await timed(argv, env))
  }

  return times.map((list) => list.sort((a, b) => a - b)[Math.floor(list.length / 2)])
}

/** Runs a command to its end and returns its JSON document. */
function json(args) {
  const {error, status, stderr, stdout} = spawnSync(process.execPath, [homelab, ...args, '--json'], {
    cwd: scratch,
    encoding: 'utf8',
    env: environment,
  })
  if (error) throw error
  if (status !== 0) throw new Error(`homelab ${args.join(' ')} exited ${status}: ${stdout}${stderr}`)
  return JSON.parse(stdout)
}

/** Runs a command without blocking, so that it can talk to a server in this process. */
const finished = (args) => timed([process.execPath, homelab, ...args])

/** /cluster/resources of a large cluster, as Proxmox VE writes it. */
function largeCluster(size = GUESTS) {
  const guests = Array.from({length: size}, (_, i) => {
    const vmid = 100 + i
    const node = `pve${(i % NODES) + 1}`
    return {
      cpu: (i % 97) / 100,
      disk: 0,
      diskread: i * 4096,
      diskwrite: i * 8192,
      id: `qemu/${vmid}`,
      maxcpu: 1 + (i % 8),
      maxdisk: 34_359_738_368,
      maxmem: 4_294_967_296,
      mem: 1_073_741_824 + i,
      name: `guest-${vmid}`,
      netin: i * 1000,
      netout: i * 500,
      node,
      status: i % 3 === 0 ? 'stopped' : 'running',
      tags: i % 5 === 0 ? 'dev;web' : 'prod',
      template: 0,
      type: 'qemu',
      uptime: i % 3 === 0 ? 0 : 86_400 + i,
      vmid,
    }
  })
  return Buffer.from(JSON.stringify({data: guests}))
}

/** Finds a Python that has proxmoxer. Prefers the system's Python to a user's shim. */
function findProxmoxer() {
  for (const program of ['/usr/bin/python3', 'python3']) {
    const args = [
      '-c',
      'import platform, proxmoxer, requests; print(f"proxmoxer {proxmoxer.__version__}, Python {platform.python_version()}")',
    ]
    const {status, stdout} = spawnSync(program, args, {encoding: 'utf8', env: environment})
    if (status === 0) return {program, version: stdout.trim()}
  }
}

const table = (rows) => {
  const widths = rows[0].map((_, column) => Math.max(...rows.map((row) => String(row[column]).length)))
  return rows
    .map((row) =>
      row
        .map((cell, i) => (i === 0 ? String(cell).padEnd(widths[i]) : String(cell).padStart(widths[i])))
        .join('  ')
        .trimEnd(),
    )
    .join('\n')
}

let missed = 0
function verdict(name, ratio) {
  const target = TARGETS[name]
  if (target === undefined) return ''
  if (ratio > target) missed++
  return `${ratio > target ? 'over' : 'within'} ${target}`
}

const byProxmoxer = (env, python) =>
  python ? [{argv: [python.program, path.join(scratch, 'list.py')], env, name: 'the same list by proxmoxer'}] : []

async function startUp(env, python) {
  const run = (...args) => [process.execPath, homelab, ...args]
  const cases = [
    {argv: [process.execPath, '-e', '0'], name: 'node -e 0'},
    {argv: [process.execPath, path.join(scratch, 'bare.mjs')], env, name: 'bare node:https script'},
    {argv: run('--version'), name: '--version'},
    {argv: run('--help'), name: '--help'},
    {argv: run('proxmox', 'vm', 'list', '--json', '--context', 'bench'), name: 'vm list --json'},
    ...byProxmoxer(env, python),
    {argv: [standalone, 'proxmox', 'vm', 'list', '--json', '--context', 'bench'], name: 'vm list --json as one file'},
  ]
  const medians = await interleaved(cases, runs)
  const rows = cases.map(({name}, i) => {
    const ratio = medians[i] / medians[0]
    return [name, medians[i].toFixed(1), ratio.toFixed(2), verdict(name, ratio)]
  })
  console.log(
    `\nStart-up, medians of ${runs} interleaved runs\n\n${table([['', 'ms', 'x node -e 0', 'target'], ...rows])}`,
  )
  const share = medians.at(-1) / medians[4]
  console.log(
    `\nAs one file, vm list takes ${share.toFixed(2)} of the time with Node: ${verdict('as one file', share)}`,
  )
  if (python && medians[4] >= medians[5]) {
    missed++
    console.log('vm list is slower than proxmoxer.')
  }
}

/** The CPU time of many runs of the standalone binary, in seconds. One run is too short for the shell's clock. */
function standaloneCpuSeconds(args) {
  const script = `for run in $(seq ${runs}); do "$@" >/dev/null || exit; done; times`
  const output = execFileSync('sh', ['-c', script, 'sh', standalone, ...args], {
    cwd: scratch,
    encoding: 'utf8',
    env: environment,
  })
  return secondsOfTimes(output)
}

function helpCost() {
  const list = standaloneCpuSeconds(['proxmox', 'vm', 'list', '--context', 'bench'])
  const ratio = standaloneCpuSeconds(['--help']) / list
  const result = verdict('--help as one file', ratio)
  console.log(`As one file, --help takes ${ratio.toFixed(2)} of the CPU time of vm list: ${result}`)
}

async function large(server) {
  const env = {
    BENCH_AUTHORIZATION: 'PVEAPIToken=bench@pve!bench=none',
    BENCH_FINGERPRINT: server.fingerprint,
    BENCH_URL: server.url,
  }
  const cases = [
    {argv: [process.execPath, path.join(scratch, 'bare.mjs')], env},
    {argv: [process.execPath, homelab, 'proxmox', 'vm', 'list', '--json', '--context', 'large']},
    {argv: [process.execPath, homelab, 'proxmox', 'vm', 'list', '--context', 'large']},
  ]
  const names = ['bare script: fetch and parse', '10,000 guests', 'the same as a table']
  const medians = await interleaved(cases, Math.max(5, Math.ceil(runs / 2)))
  const rows = names.map((name, i) => [
    name,
    medians[i].toFixed(1),
    (medians[i] / medians[0]).toFixed(2),
    verdict(name, medians[i] / medians[0]),
  ])
  console.log(
    `\nvm list with ${GUESTS} guests on ${NODES} nodes\n\n${table([['', 'ms', 'x bare script', 'target'], ...rows])}`,
  )
}

async function requests(asked) {
  const commands = [
    ['proxmox', 'vm', 'list'],
    ['proxmox', 'lxc', 'list'],
    ['proxmox', 'template', 'list'],
    ['proxmox', 'node', 'list'],
    ['proxmox', 'cluster', 'status'],
    ['proxmox', 'task', 'list'],
    ['proxmox', 'vm', 'create', 'bench', 'ubuntu-22.04'],
    ['proxmox', 'vm', 'show', 'bench'],
    ['proxmox', 'vm', 'start', 'bench'],
    ['proxmox', 'vm', 'stop', 'bench', '--yes'],
    ['proxmox', 'vm', 'delete', 'bench', '--yes'],
  ]
  // Fill the caches first, so that one-time requests are not counted.
  await finished([...commands[0], '--json', '--context', 'counted'])
  const rows = []
  for (const args of commands) {
    asked.length = 0
    await finished([...args, '--json', '--context', 'counted'])
    const cloned = asked.findIndex((line) => line.endsWith('/clone'))
    const polls = asked.filter((line) => /^GET .*\/tasks\/.*\/(status|log)$/.test(line)).length
    rows.push([args.slice(1).join(' '), asked.length, polls, cloned < 0 ? '' : `clone is request ${cloned + 1}`])
  }

  console.log(`\nRequests\n\n${table([['', 'all', 'of them waiting', ''], ...rows])}`)
}

async function allContexts() {
  const own = await certificate()
  const body = largeCluster(20)
  const answerLate = (_, response) =>
    setTimeout(() => response.writeHead(200, {'Content-Type': 'application/json'}).end(body), 200)
  const servers = await Promise.all(Array.from({length: 5}, () => serve(own, answerLate)))
  const token = {id: 'bench@pve!bench', secretEnv: 'BENCH_SECRET'}
  const contexts = servers.map(({url}, i) => [`server${i}`, {endpoints: [url], fingerprint: own.fingerprint, token}])
  const cases = [1, 5].map((count) => {
    const folder = fs.mkdtempSync(path.join(scratch, 'contexts-'))
    const config = {contexts: Object.fromEntries(contexts.slice(0, count))}
    fs.writeFileSync(path.join(folder, 'config.yaml'), JSON.stringify(config), {mode: 0o600})
    const env = {BENCH_SECRET: 'none', HOMELAB_CONFIG_DIR: folder}
    return {argv: [process.execPath, homelab, 'proxmox', 'vm', 'list', '-A'], env}
  })
  try {
    const [singleMs, fiveMs] = await interleaved(cases, runs)
    const ratio = fiveMs / singleMs
    console.log(
      `\nvm list -A over five servers takes ${ratio.toFixed(2)} of the time over one: ${verdict('five servers', ratio)}`,
    )
  } finally {
    for (const {server} of servers) server.close()
  }
}

async function diffRequests() {
  const measured = await benchDiff({environment, homelab, root, scratch})
  const rows = measured.map(([name, all, perGuest, peak]) => [name, all, perGuest.toFixed(2), peak])
  console.log(`\nRequests for 200 running VMs\n\n${table([['', 'all', 'per guest', 'at once'], ...rows])}`)
  const [, , perGuest] = measured.find(([name]) => name === 'diff -f cluster')
  const isOver = perGuest > MAX_REQUESTS_PER_GUEST
  if (isOver) missed++

  console.log(
    `\ndiff makes ${perGuest.toFixed(2)} requests per guest: ${isOver ? 'over' : 'within'} ${MAX_REQUESTS_PER_GUEST}`,
  )
}

async function auditCosts() {
  const measured = await benchAudit({environment, homelab, root, scratch})
  const rows = measured.map(([name, value]) => [name, Number(value.toFixed(2)), verdict(name, value)])
  console.log(`\nAudit of 200 guests on 3 nodes, with 30 backups each\n\n${table(rows)}`)
}

async function agentCosts() {
  const measured = await benchAgents({environment, homelab, root, scratch})
  const rows = measured.map(([name, value]) => [name, Number(value.toFixed(2)), verdict(name, value)])
  console.log(`\n100 VMs on 3 nodes, of which ten have a hung agent\n\n${table(rows)}`)
}

async function taskWaits() {
  const measured = await benchTasks({environment, homelab, root, scratch})
  const rows = measured.map(([name, value]) => [name, Number(value.toFixed(2)), verdict(name, value)])
  console.log(`\nThe wait after a task has ended, for tasks of 5 to 40 seconds\n\n${table(rows)}`)
}

async function labLife() {
  const measured = await benchLabLife({environment, homelab, root, scratch})
  missed += measured.missed
  console.log(`\nThe life of a lab, beside a script that checks nothing\n\n${table(measured.rows)}`)
}

async function growth(scale) {
  const measured = await benchScale(root, scale)
  missed += measured.filter((row) => row.at(-1) > MAX_GROWTH).length
  const rows = measured.map(([name, ...numbers]) => [name, ...numbers.map((number) => number.toFixed(2))])
  const header = ['', 'usual', 'ten times', 'ratio']
  console.log(`\nCPU seconds (target: a ratio of at most ${MAX_GROWTH})\n\n${table([header, ...rows])}`)
}

function updateChecks() {
  if (process.getuid?.() !== 0) {
    console.log('\nupdate --check is left out: a Docker daemon needs root')
    return
  }

  const rows = benchUpdates().map(([name, value]) => [name, Number(value.toFixed(2)), verdict(name, value)])
  console.log(`\nupdate --check, with Docker and a registry on loopback\n\n${table(rows)}`)
}

async function benchClient() {
  spawnSync(process.execPath, [path.join(root, 'scripts/release/standalone.mjs')], {stdio: 'inherit'})
  const python = findProxmoxer()
  const {version} = JSON.parse(fs.readFileSync(path.join(root, 'package.json'), 'utf8'))
  console.log(
    `homelab ${version}, node ${process.version}, ${os.type()} ${os.release()} ${os.arch()}, ${os.cpus()[0]?.model} x ${os.cpus().length}`,
  )
  console.log(python?.version ?? 'proxmoxer is not installed (Debian: python3-proxmoxer); left out')
  fs.writeFileSync(path.join(scratch, 'bare.mjs'), BARE)
  fs.writeFileSync(path.join(scratch, 'list.py'), PROXMOXER)

  const started = json(['simulator', 'start', '--name', 'bench', '--fixture', 'demo', '--speed', 'instant'])
  const own = await certificate()
  const asked = []
  const counted = await serve(own, recordingProxy(started.url, asked))
  const body = largeCluster()
  const canned = await serve(own, (_, response) =>
    response
      .writeHead(200, {'Content-Length': body.length, 'Content-Type': 'application/json;charset=UTF-8'})
      .end(body),
  )
  try {
    const file = path.join(environment.HOMELAB_CONFIG_DIR, 'config.yaml')
    const config = parse(fs.readFileSync(file, 'utf8'))
    const {token} = config.contexts.bench
    // Store the secret in a separate file, as a login does. A config file that contains a secret is never cached.
    const secretFile = path.join(scratch, 'secret')
    fs.writeFileSync(secretFile, 'none', {mode: 0o600})
    const secret =
      token.secret ?? fs.readFileSync(path.resolve(environment.HOMELAB_CONFIG_DIR, token.secretFile), 'utf8').trim()
    config.contexts.counted = {endpoints: [counted.url], fingerprint: own.fingerprint, token: {...token}}
    config.contexts.large = {
      endpoints: [canned.url],
      fingerprint: own.fingerprint,
      token: {id: 'bench@pve!bench', secretFile},
    }
    fs.writeFileSync(file, stringify(config), {mode: 0o600})

    const env = {
      BENCH_AUTHORIZATION: `PVEAPIToken=${token.id}=${secret}`,
      BENCH_FINGERPRINT: started.fingerprint,
      BENCH_URL: started.url,
    }
    if (options.against !== undefined) {
      const rows = await benchAgainst({commit: options.against, others: byProxmoxer(env, python), root, runs, timed})
      console.log(`\nvm list --json, ${runs} runs in turns\n\n${table(rows)}`)
      return
    }

    await startUp(env, python)
    helpCost()
    await large({fingerprint: own.fingerprint, url: canned.url})
    await requests(asked)
  } finally {
    counted.server.close()
    canned.server.close()
    json(['simulator', 'stop', '--name', 'bench'])
  }

  missed += await benchPlacement()
  missed += await benchSimulator()
  missed += await benchUpload()
}

async function main() {
  const regular = [
    'client',
    'contexts',
    'diff',
    'audit',
    'agents',
    'tasks',
    'lab',
    'changes',
    'updates',
    'scale',
    'transfer',
    'backups',
  ]
  const known = [...regular, 'pause', ...SCENARIO_NAMES]
  const unknown = positionals.find((name) => !known.includes(name))
  if (unknown !== undefined) throw new Error(`unknown benchmark "${unknown}"; choose from: ${known.join(', ')}`)

  const scale = Number(options.scale)
  if (!(scale > 0)) throw new Error(`invalid --scale "${options.scale}"; use a positive number, such as 0.05`)

  const defaults = options.against === undefined ? regular : ['client']
  const chosen = positionals.length > 0 ? positionals : defaults
  if (chosen.includes('client')) await benchClient()
  if (chosen.includes('contexts')) await allContexts()
  if (chosen.includes('diff')) await diffRequests()
  if (chosen.includes('audit')) await auditCosts()
  if (chosen.includes('agents')) await agentCosts()
  if (chosen.includes('tasks')) await taskWaits()
  if (chosen.includes('lab')) await labLife()
  if (chosen.includes('changes')) {
    console.log(`\nComparing two backups of a million files\n\n${table(benchChanges(scale))}`)
  }

  if (chosen.includes('updates')) updateChecks()
  if (chosen.includes('scale')) await growth(scale)
  if (chosen.includes('transfer')) missed += await benchTransfer(scale)
  if (chosen.includes('pause')) {
    const pauses = benchPause()
    const rows = pauses.map(([megabytes, ms]) => [String(megabytes), ms.toFixed(0)])
    console.log(`\nThe pause with 10 MB changing (target: at most 2 × the first)\n\n${table([['MB', 'ms'], ...rows])}`)
    if (pauses[1][1] > 2 * pauses[0][1]) missed++
  }

  const scenarios = SCENARIO_NAMES.filter((name) => chosen.includes('backups') || chosen.includes(name))
  if (scenarios.length > 0) missed += await benchBackups(scenarios, scale)
  if (options.check && missed > 0) process.exitCode = 1
}

await main().finally(() => fs.rmSync(scratch, {force: true, recursive: true}))
