import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import http from 'node:http'
import type {AddressInfo} from 'node:net'
import path from 'node:path'
import {expect} from 'chai'
import {ConfigFolder} from '../helpers/cli/config-folder.js'
import {runCommand} from '../helpers/cli/run-command.js'

/** Misbehaving plugins. */
const BAD: Readonly<Record<string, string>> = {
  hangs: 'sleep 600',
  crashes: 'kill -SEGV $$',
  nonsense: 'echo "<html>"',
  floods: 'yes',
}

/** As services and as channels. Only one runs into its limit: the others have time to end on a busy machine, too. */
const BAD_ONES = Object.keys(BAD).map((name) => {
  const timeout = name === 'hangs' ? '1s' : '5m'
  return {name, type: 'plugin', plugin: name, timeout}
})

/** Runs the example plugins of docs/guides/automation/plugins.md together with faulty ones. */
describe('plugins of the autopilot', () => {
  let folder: ConfigFolder
  let now: number
  let close: (() => void) | undefined
  beforeEach(() => {
    now = Date.now()
    folder = new ConfigFolder()
    fs.cpSync('docs/plugins', at('plugins.d'), {recursive: true})
    for (const [name, script] of Object.entries(BAD)) folder.write(`plugins.d/${name}`, `#!/bin/sh\n${script}\n`, 0o755)

    git('init', '--quiet', '--initial-branch=main', at('upstream'))
    commit('works')
    git('clone', '--quiet', at('upstream'), at('app'))
    sql('create table notes (text); insert into notes values (1)')
  })
  afterEach(() => {
    close?.()
    folder.remove()
  })

  const at = (name: string): string => path.join(folder.path, name)
  const git = (...words: string[]): string => execFileSync('git', words, {encoding: 'utf8'})
  /** Publishes a version of the app that consists of these files. */
  function commit(...names: string[]): void {
    const inside = ['-C', at('upstream')]
    for (const old of fs.readdirSync(at('upstream'))) if (old !== '.git') fs.rmSync(at(`upstream/${old}`))

    for (const name of names) folder.write(`upstream/${name}`, name)

    git(...inside, 'add', '--all')
    git(...inside, '-c', 'user.name=a', '-c', 'user.email=a@b', 'commit', '--quiet', `--message=add ${names.join()}`)
  }

  function sql(statement: string): string {
    const script = `import sqlite3, sys
database = sqlite3.connect(sys.argv[1])
print(database.executescript(sys.argv[2]).execute("select text from notes").fetchall())`
    return execFileSync('python3', ['-c', script, at('data'), statement], {encoding: 'utf8'}).trim()
  }

  function configure(service: object, more: object = {}): void {
    const options = {folder: at('app'), database: at('data')}
    const services = [
      {name: 'app', type: 'plugin', plugin: 'git-app', options, ...service},
      ...BAD_ONES.map((badPlugin) => ({...badPlugin, health_checks: [{type: 'plugin', timeout: badPlugin.timeout}]})),
    ]
    folder.write('homelab-autopilot.yaml', JSON.stringify({backup: {root: at('backups')}, services, ...more}))
  }

  async function run(...argv: string[]) {
    const {exitCode, stderr, stdout} = await runCommand(['autopilot', ...argv, '--json'], {
      configDir: folder.path,
      env: {PATH: `${at('bin')}:${process.env['PATH']}`},
      runtime: {
        now: () => now,
        sleep: async (milliseconds) => {
          now += Math.ceil(milliseconds) * 30
          await new Promise(setImmediate)
        },
      },
    })
    return {exitCode, stderr, result: JSON.parse(stdout)}
  }

  it('plugins back up and restore files, and a faulty plugin fails only its step @smoke', async () => {
    configure({})
    const {exitCode, result} = await run('backup', 'run')
    expect([exitCode, result.summary]).to.deep.equal([9, {ok: 1, failed: 4}])
    expect(result.results.map((outcome: {error?: {message: string}}) => outcome.error?.message)).to.deep.equal([
      undefined,
      'plugin hangs: the program did not end within 1s',
      'plugin crashes: the program was killed by SIGSEGV',
      'plugin nonsense: the output is not a single JSON document',
      'plugin floods: the program printed more than 1 MiB',
    ])
    sql('update notes set text = 2')
    expect((await run('backup', 'restore', 'app', '--to', at('copy'))).exitCode).to.equal(0)
    expect(fs.readdirSync(at('copy'))).to.deep.equal(['database'])
    expect((await run('backup', 'restore', 'app', '--in-place', '--dry-run')).exitCode).to.equal(0)
    expect(sql('')).to.equal('[(2,)]')
    expect((await run('backup', 'restore', 'app', '--in-place', '--yes')).exitCode).to.equal(0)
    expect(sql('')).to.equal('[(1,)]')
    expect((await run('backup', 'test', 'app')).result.results[0].checks).to.deep.equal(['1 file', '1 SQLite database'])
    expect(fs.readdirSync('/var/tmp').filter((name) => name.includes(result.run))).to.deep.equal([])
  })

  it('a killed plugin backup leaves no files behind', async () => {
    configure({})
    const {run: killed} = (await run('backup', 'run', 'app')).result
    const left = `/var/tmp/homelab-${killed}-app`
    // A restore may go on, and another user may have the other one.
    const others = [`/var/tmp/homelab-restore-${killed}-app`, `/var/tmp/homelab-${killed.slice(0, -4)}zzzz-app`]
    for (const directory of [left, ...others]) fs.mkdirSync(directory)

    try {
      fs.writeFileSync(`${left}/database`, '')
      await run('backup', 'run', 'app')
      expect([left, ...others].filter((directory) => fs.existsSync(directory))).to.deep.equal(others)
    } finally {
      for (const directory of [left, ...others]) fs.rmSync(directory, {recursive: true, force: true, maxRetries: 10})
    }
  })

  it('plugins check services and send alerts, and a faulty plugin fails only its own task', async () => {
    const sent: string[] = []
    const server = http.createServer((request, response) => {
      request.setEncoding('utf8').on('data', (text: string) => sent.push(`${request.method} ${request.url} ${text}`))
      request.on('end', () => response.end('{}'))
    })
    close = () => server.close()
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    folder.write('token', 'secret')
    folder.write('bin/zpool', '#!/bin/sh\necho "  pool: tank\n state: DEGRADED\nstatus: a disk"', 0o755)
    const options = {server: url, room: '!lab:lan', token_file: at('token')}
    const notifications = [{type: 'plugin', plugin: 'matrix', options}, ...BAD_ONES]
    configure(
      {health_checks: [{type: 'plugin', plugin: 'zfs'}]},
      {notifications, monitoring: {failure_threshold: 1, timeout: '5m'}},
    )
    const {result, stderr} = await run('check')
    expect([result[0].state, result[0].problem]).to.deep.equal(['down', 'plugin zfs: pool: tank; state: DEGRADED'])
    expect(result.map((row: {state: string}) => row.state)).to.deep.equal(Array(5).fill('down'))
    for (const name of Object.keys(BAD)) expect(stderr).to.contain(`cannot send alerts to ${name}: plugin ${name}: `)

    expect(sent).to.have.length(2)
    expect(sent[0]).to.match(/^PUT \/_matrix.*%21lab%3Alan.*4 other alerts/)
    expect(sent[1]).to.match(/3 other alerts.*channel hangs: delivery failed/)
  })

  it('validate checks the plugins together with the config file', async () => {
    configure({}, {notifications: [{type: 'plugin', plugin: 'signal'}]})
    fs.chmodSync(at('plugins.d/git-app'), 0o777)
    const {exitCode, result} = await run('validate')
    expect(exitCode).to.equal(78)
    expect(result.error.message.split('\n')).to.deep.equal([
      'invalid plugin: 2 problems',
      `${at('plugins.d/signal')}: does not exist (create the plugin file, or correct the plugin name)`,
      `${at('plugins.d/git-app')}: is writable by other users (chmod go-w ${at('plugins.d/git-app')})`,
    ])
    fs.chmodSync(at('plugins.d/git-app'), 0o755)
    configure({})
    expect((await run('validate', '--online')).result.summary).to.deep.equal({ok: 5, failed: 0})
  })

  it('plugins update services, and roll back if they are unhealthy afterwards', async () => {
    const health_checks = [{type: 'command', command: ['test', '-e', at('app/works')]}]
    configure({health_checks, update: {strategy: 'plugin', watch: '0s'}})
    expect((await run('update')).result.results[0].updates).to.deep.equal([])
    commit('broken')
    expect((await run('update', 'app', '--check')).result).to.deep.equal([{service: 'app', name: 'add broken'}])
    const failed = await run('update')
    expect([failed.exitCode, fs.readdirSync(at('app'))]).to.deep.equal([11, ['.git', 'works']])
    commit('works', 'more')
    expect((await run('update')).exitCode).to.equal(0)
    expect(fs.readdirSync(at('app'))).to.deep.equal(['.git', 'more', 'works'])
    expect((await run('rollback', 'app', '--yes')).exitCode).to.equal(0)
    expect(fs.readdirSync(at('app'))).to.deep.equal(['.git', 'works'])
    expect((await run('rollback', 'app', '--yes')).exitCode).to.equal(5)
  })

  it('plugins find, start and stop the guests of another hypervisor', async () => {
    const script = `#!/usr/bin/env python3
import json, sys
request = json.load(sys.stdin)
with open("${at('log')}", "a") as log: print(request["action"], request["options"].get("id"), file=log)
print('{"services": [{"name": "web", "options": {"id": 7}}]}' if request["action"] == "services" else "{}")
`
    folder.write('plugins.d/incus', script, 0o755)
    const run = (...words: string[]) =>
      runCommand(['autopilot', ...words, '--file', at('lab.yaml')], {configDir: at('')})
    expect((await run('init', '--host', 'plugin:incus')).exitCode).to.equal(0)
    for (const action of ['stop', 'start']) expect((await run(action, 'web')).exitCode).to.equal(0)

    expect(folder.read('log')).to.equal('services None\nstop 7\nstart 7\n')
  })
})
