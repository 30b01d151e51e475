import {execFileSync, spawn, type ChildProcess} from 'node:child_process'
import fs from 'node:fs'
import https from 'node:https'
import path from 'node:path'
import {expect} from 'chai'
import {ConfigFolder} from '../helpers/cli/config-folder.js'
import {runCommand} from '../helpers/cli/run-command.js'
import {freePort} from '../helpers/network/free-port.js'

describe('presets for common services', () => {
  let folder: ConfigFolder
  let children: ChildProcess[]
  beforeEach(() => {
    folder = new ConfigFolder()
    children = []
  })
  afterEach(async () => {
    await Promise.all(children.map((child) => stop(child)))
    folder.remove()
  })

  const at = (name: string): string => path.join(folder.path, name)
  const configure = (service: object, backend = 'files'): string =>
    folder.write(
      'homelab-autopilot.yaml',
      JSON.stringify({backup: {root: at('backups'), backend}, services: [service]}),
    )
  async function run(...argv: string[]): Promise<void> {
    const env = {PATH: `${at('bin')}:${process.env['PATH']}`}
    const {exitCode, stderr, stdout} = await runCommand(['autopilot', 'backup', ...argv], {configDir: folder.path, env})
    expect(exitCode, stdout + stderr).to.equal(0)
  }

  async function stop(child: ChildProcess): Promise<void> {
    const ended = new Promise((resolve) => child.once('close', resolve))
    if (child.exitCode === null && child.kill()) await ended
  }

  it('Caddy comes back with its certificates', async () => {
    const port = await freePort()
    const caddyfile = `{\nadmin off\nauto_https disable_redirects\nskip_install_trust\n}\nhttps://localhost:${port} {\ntls internal\nrespond "hello"\n}`
    folder.write('etc/Caddyfile', caddyfile)
    fs.mkdirSync(at('lib'))
    // The host sees these folders as its own.
    const inside = `mount --bind '${at('etc')}' /etc/caddy && mount --bind '${at('lib')}' /var/lib/caddy`
    const words = ['--mount', ...(process.getuid?.() === 0 ? [] : ['--map-root-user']), 'sh', '-c']
    folder.write(
      'bin/ssh',
      `#!/bin/bash\nexec unshare ${words.join(' ')} "${inside} && eval \\"\\$0\\"" "\${@: -1}"\n`,
      0o755,
    )
    const start = async (): Promise<string> => {
      const line = `${inside} && exec env HOME=/var/lib/caddy caddy run --config /etc/caddy/Caddyfile`
      children.push(spawn('unshare', [...words, line], {stdio: 'ignore'}))
      for (;;) {
        const answer = await new Promise<string | undefined>((resolve) => {
          const request = https.get(
            {port, servername: 'localhost', rejectUnauthorized: false, agent: false},
            (response) => {
              let text = ''
              response.setEncoding('utf8').on('data', (part: string) => (text += part))
              response.on('end', () => resolve(text))
            },
          )
          request.on('error', () => resolve(undefined))
        })
        if (answer !== undefined) return answer
      }
    }

    const authority = (): string => fs.readFileSync(at('lib/.local/share/caddy/pki/authorities/local/root.crt'), 'utf8')
    expect(await start()).to.equal('hello')
    const before = authority()
    configure({name: 'proxy', type: 'caddy', host: 'root@proxy'})
    await run('run')
    await stop(children.pop()!)
    for (const name of ['etc/Caddyfile', 'lib/.local']) fs.rmSync(at(name), {recursive: true, maxRetries: 10})

    await run('restore', 'proxy', '--in-place', '--yes')
    expect(await start()).to.equal('hello')
    expect(authority()).to.equal(before)
  })

  it('Nginx Proxy Manager comes back with its database, as it was in use', async () => {
    const database = folder.write("npm/data, it's & more/database.sqlite", '', 0o640)
    const certificate = folder.write('npm/letsencrypt/live/cert.pem', 'certificate')
    const read = (file: string): string =>
      execFileSync('sqlite3', [file, 'pragma integrity_check; select name from host'], {encoding: 'utf8'})
    /** Returns after the last of these statements. */
    const write = async (statements: string): Promise<void> => {
      writer.stdin.write(`${statements}; select 'done';\n`)
      await new Promise((resolve) => writer.stdout.once('data', resolve))
    }

    let writer = spawn('sqlite3', [database])
    children.push(writer)
    await write('pragma journal_mode=wal; create table host (name); insert into host values (1)')
    for (const backend of ['files', 'restic']) {
      configure({name: 'proxy', type: 'nginx-proxy-manager', backup_paths: [at('npm')]}, backend)
      // Not committed yet, so it must not be in the copy.
      await write('begin; insert into host values (2)')
      await run('run')
      await run('restore', 'proxy', '--to', at(backend))
      expect(read(path.join(at(backend), database))).to.equal('ok\n1\n')
      expect(fs.statSync(path.join(at(backend), database)).mode & 0o777).to.equal(0o640)
      expect(fs.readFileSync(path.join(at(backend), certificate), 'utf8')).to.equal('certificate')
      // A crash leaves a log of changes, which does not fit the restored database.
      await write('commit; create table more as select * from sqlite_master; update host set name = 3')
      writer.kill('SIGKILL')
      await new Promise((resolve) => writer.once('close', resolve))
      await run('restore', 'proxy', '--in-place', '--yes')
      expect(read(database)).to.equal('ok\n1\n')
      children.push((writer = spawn('sqlite3', [database])))
    }
  })

  it('Nginx Proxy Manager may be a Compose project', async () => {
    const compose = {services: {app: {image: 'jc21/nginx-proxy-manager', volumes: ['./data:/data']}}}
    folder.write('npm/docker-compose.yml', JSON.stringify(compose))
    const database = folder.write('npm/data/database.sqlite', '')
    execFileSync('sqlite3', [database, 'create table host (name)'])
    configure({name: 'proxy', type: 'nginx-proxy-manager', compose: at('npm')})
    // Without a daemon: the project has no containers yet.
    const docker = execFileSync('sh', ['-c', 'command -v docker'], {encoding: 'utf8'}).trim()
    fs.chmodSync(folder.write('bin/docker', `#!/bin/sh\n[ "$1" != compose ] || exec ${docker} "$@"\n`), 0o755)
    await run('run')
    await run('restore', 'proxy', '--to', at('restored'))
    const restored = path.join(at('restored'), at('npm'))
    expect(
      execFileSync('sqlite3', [path.join(restored, 'data/database.sqlite'), '.tables'], {encoding: 'utf8'}),
    ).to.equal('host\n')
    expect(fs.readdirSync(restored).sort()).to.deep.equal(['data', 'docker-compose.yml'])
  })
})
