/**
 * Lets a released program write a state database, which every later version must migrate. Needs root. The fixture goes
 * to test/fixtures/state-databases/VERSION, unless FOLDER is given. Its README.md lists what the database holds.
 *
 *     node --import ./scripts/sources.mjs scripts/release/state-database.mjs PROGRAM [FOLDER]
 */

import {execFileSync, spawn} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import http from 'node:http'
import path from 'node:path'
import {DatabaseSync} from 'node:sqlite'
import {text} from 'node:stream/consumers'
import {fileURLToPath} from 'node:url'
import {stringify} from 'yaml'
import {tablesOf} from '../../src/autopilot/core/state/sqlite.ts'
import {at, makeFixture, ROOT, toJson, write} from './isolated.mjs'

const FIXTURES = fileURLToPath(new URL('../../test/fixtures/state-databases', import.meta.url))
const SERVER = 'http://127.0.0.1:9100'
const SIGNING_KEY = 'FAKE-SIGNING-KEY-FOR-TESTS-'.padEnd(43, 'A')
const CONFIG_FILE = at('config/homelab-autopilot.yaml')
const ENV = {PATH: process.env.PATH, HOME: at('home'), HOMELAB_CONFIG_DIR: at('config'), HOMELAB_STATE_DIR: at('state')}

const files = (name) => ({name, type: 'generic', backup_paths: [at('data', name)]})
const site = (name) => ({
  name,
  type: 'generic',
  backup: false,
  health_checks: [{type: 'http', url: `${SERVER}/${name}`}],
})
const script = (name) => at('data/wiki', name)

const CONFIG = {
  timezone: 'Europe/Berlin',
  heartbeat: `${SERVER}/heartbeat`,
  monitoring: {failure_threshold: 1, uplink: [new URL(SERVER).host]},
  notifications: [{type: 'webhook', name: 'phone', url: `${SERVER}/phone`}],
  backup: {root: at('backups')},
  services: [
    files('photos'),
    files('documents'),
    files('notes'),
    site('web'),
    site('printer'),
    site('camera'),
    {
      ...site('wiki'),
      update: {strategy: 'script', command: script('update'), check: script('check'), undo: script('undo')},
    },
  ],
}

/** Serves the sites, the webhook and the heartbeat. A path in `down` answers with an error. */
async function startServer() {
  const down = new Set()
  const sent = []
  const server = http.createServer(async (request, response) => {
    const body = await text(request)
    const name = request.url.split('/')[1]
    if (name === 'phone' && !down.has(name)) sent.push(JSON.parse(body).title)

    response.writeHead(down.has(name) ? 502 : 200).end()
    server.emit(`/${name}`)
  })
  await once(server.listen(Number(new URL(SERVER).port), '127.0.0.1'), 'listening')
  return {server, down, sent}
}

function createData() {
  for (const service of ['photos', 'documents', 'notes']) {
    for (let number = 1; number <= 20; number++) {
      const file = at('data', service, `${number}.txt`)
      write(file, `${service} ${number}\n`)
      // Only the loss of old files is a finding.
      fs.utimesSync(file, new Date('2020-01-01'), new Date('2020-01-01'))
    }
  }

  const version = '"$(dirname "$0")/version"'
  write(script('version'), '1\n')
  write(script('check'), `#!/bin/sh\necho "wiki $(($(cat ${version}) + 1))"\n`, 0o700)
  write(script('update'), `#!/bin/sh\necho 2 >${version}\n`, 0o700)
  write(script('undo'), `#!/bin/sh\necho 1 >${version}\n`, 0o700)
}

function loseFiles(service) {
  for (let number = 4; number <= 20; number++) fs.rmSync(at('data', service, `${number}.txt`))
}

/** Returns a function that runs a command line, checks its exit code, and returns its JSON output. */
function runnerOf(program) {
  return async (line, exitCodes = [0]) => {
    const child = spawn(program, [...line.split(' '), '--json'], {cwd: ROOT, env: ENV})
    const [stdout, stderr, [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')])
    if (!exitCodes.includes(code)) throw new Error(`${line} exited with ${code}: ${stdout}${stderr}`)
    return stdout === '' ? undefined : JSON.parse(stdout)
  }
}

/** Leaves the rows of a trial: the simulator's guests and templates. */
async function trySimulator(run) {
  await run('simulator start --speed instant')
  try {
    write(CONFIG_FILE, stringify({guests: 'all', backup: {storage: 'nas'}}))
    await run('autopilot backup list')
  } finally {
    await run('simulator stop --purge')
  }
}

/** Leaves a daemon's record and a lock, as a power failure does. */
async function crash(program, server) {
  const daemon = spawn(program, ['autopilot', 'serve'], {cwd: ROOT, env: ENV, stdio: 'ignore', detached: true})
  await once(server, '/heartbeat')
  process.kill(-Number(daemon.pid), 'SIGKILL')
  await once(daemon, 'close')

  const killer = {...files('documents'), pre: `kill -9 "$(cat ${at('tmp/pid')})"`}
  write(CONFIG_FILE, stringify({...CONFIG, services: CONFIG.services.with(1, killer)}))
  const backup = spawn(program, ['autopilot', 'backup', 'run', 'documents'], {cwd: ROOT, env: ENV, stdio: 'ignore'})
  write(at('tmp/pid'), String(backup.pid))
  await once(backup, 'close')
  write(CONFIG_FILE, stringify(CONFIG))
}

/** Copies the database without its write-ahead log, and checks that each table has a row. */
async function saveDatabase(copy) {
  const sqlite = new DatabaseSync(at('state/autopilot/autopilot.db'))
  const empty = tablesOf(sqlite).filter((table) => sqlite.prepare(`select 1 from ${table}`).get() === undefined)
  if (empty.length > 0) throw new Error(`These tables have no row: ${empty.join(', ')}`)

  sqlite.close()
  fs.mkdirSync(path.dirname(copy), {recursive: true})
  fs.copyFileSync(at('state/autopilot/autopilot.db'), copy)
}

async function makeDatabase(program, output) {
  const {down, sent, server} = await startServer()
  const run = runnerOf(program)
  const findingOf = async (service) => (await run(`autopilot status ${service}`, [0, 10])).findings[0]
  try {
    fs.mkdirSync(at('backups'))
    write(at('config/secrets/backup-key'), `${SIGNING_KEY}\n`)
    createData()
    await trySimulator(run)

    write(CONFIG_FILE, stringify(CONFIG))
    await run('autopilot backup run')
    await run('autopilot update wiki')
    await run('autopilot update wiki --check')

    for (const service of ['photos', 'documents']) loseFiles(service)

    fs.rmSync(at('data/notes'), {recursive: true})
    await run('autopilot backup run', [9])
    const [open, acknowledged] = [await findingOf('photos'), await findingOf('documents')]
    await run(`autopilot ack ${acknowledged.id}`)

    down.add('web').add('printer')
    await run('autopilot mute printer')
    await run('autopilot check', [10])
    await crash(program, server)

    down.add('camera').add('phone')
    await run('autopilot check', [10])

    await saveDatabase(path.join(output, 'autopilot.db'))
    fs.copyFileSync(CONFIG_FILE, path.join(output, 'homelab-autopilot.yaml'))
    const packed = ['backups', 'data', 'config/secrets/backup-key']
    execFileSync('tar', ['--create', '--gzip', '--file', path.join(output, 'files.tar.gz'), ...packed], {cwd: ROOT})
    const findings = {open: open.id, acknowledged: acknowledged.id}
    write(path.join(output, 'expected.json'), toJson({root: ROOT, server: SERVER, time: new Date(), findings, sent}))
  } finally {
    server.close()
  }
}

await makeFixture(FIXTURES, makeDatabase)
