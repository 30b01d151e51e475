import {expect} from 'chai'
import {execFileSync, spawn, type ChildProcess} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import type {ServiceSettings} from '../../src/autopilot/settings/settings.js'
import type {FileStore} from '../../src/autopilot/settings/store.js'
import {systemClock} from '../../src/domain/time/clock.js'
import {ArchiveStore} from '../../src/autopilot/backup/archives.js'
import {Programs} from '../../src/autopilot/programs/program.js'
import {ResticStore} from '../../src/autopilot/backup/restic/store.js'
import {freePort} from '../helpers/free-port.js'

/** Not that of other tests, which use /var/tmp at the same time. */
const RUN = '20260131-033000-host'

describe('backups of other hosts', () => {
  let folder: string
  let server: ChildProcess | undefined
  let programs: Programs
  let port: number
  const at = (name: string): string => path.join(folder, name)

  /** `ssh` in front of the real one. */
  function replaceSsh(script: string): void {
    fs.mkdirSync(at('bin'), {recursive: true})
    fs.writeFileSync(at('bin/ssh'), `#!/bin/bash\n${script}\n`, {mode: 0o755})
    programs = new Programs({...process.env, PATH: `${at('bin')}:${process.env.PATH}`})
  }

  beforeEach(async () => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-ssh-'))
    fs.mkdirSync(at('data'))
    fs.writeFileSync(at('data/it’s "here"'), 'contents')
  })
  afterEach(() => {
    server?.kill()
    server = undefined
    fs.rmSync(folder, {recursive: true, force: true, maxRetries: 10})
  })

  async function startServer(): Promise<void> {
    for (const key of ['host', 'user']) execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', at(key)])
    port = await freePort()
    const config = [
      ...[`Port ${port}`, 'ListenAddress 127.0.0.1', `HostKey ${at('host')}`, `AuthorizedKeysFile ${at('user.pub')}`],
      ...['StrictModes no', 'PasswordAuthentication no', 'UsePAM no', `PidFile ${at('pid')}`],
    ]
    fs.writeFileSync(at('config'), `${config.join('\n')}\n`)
    if (process.getuid?.() === 0) fs.mkdirSync('/run/sshd', {recursive: true})
    const program = execFileSync('sh', ['-c', 'PATH=$PATH:/usr/sbin; command -v sshd'], {encoding: 'utf8'}).trim()
    server = spawn(program, ['-D', '-f', at('config')], {stdio: 'ignore'})
    const options = `-i ${at('user')} -oStrictHostKeyChecking=no -oUserKnownHostsFile=${at('known')}`
    replaceSsh(`exec ${execFileSync('sh', ['-c', 'command -v ssh'], {encoding: 'utf8'}).trim()} ${options} "$@"`)
    for (;;) if ((await programs.run({command: 'true', args: [], host: here()})).isOk()) return
  }

  const here = () => ({destination: `${os.userInfo().username}@127.0.0.1`, port})
  const stores = (): Readonly<Record<string, FileStore>> => ({
    files: new ArchiveStore(at('backups'), {compression: 'gzip'}, programs, Date.now),
    restic: new ResticStore(at('restic'), undefined, programs, () => 'secret', systemClock),
  })

  it('work over a real SSH server, there and back', async () => {
    await startServer()
    const service: ServiceSettings = {
      name: 'data',
      type: 'generic',
      backup: true,
      paths: [at('data')],
      exclude: [],
      host: here(),
    }
    for (const [backend, store] of Object.entries(stores())) {
      const backup = (await store.make(service, {run: RUN, accept: false}))._unsafeUnwrap()
      expect(backup.sizeBytes, backend).to.equal(8)
      fs.rmSync(at('data'), {recursive: true, maxRetries: 10})
      ;(await store.restore(service, backup, undefined))._unsafeUnwrap()
      expect(fs.readFileSync(at('data/it’s "here"'), 'utf8'), backend).to.equal('contents')
      const missing = {...service, paths: [at('data'), at('gone')]}
      const failed = await store.make(missing, {run: RUN.replace('host', 'next'), accept: false})
      expect(failed._unsafeUnwrapErr().message, backend).to.contain('gone')
    }
  })

  it('copy the database of a Proxmox VE node through SQLite', async () => {
    for (const name of ['etc/pve', 'etc/network', 'lib/pve-cluster']) fs.mkdirSync(at(name), {recursive: true})
    for (const name of ['etc/pve/user.cfg', 'etc/network/interfaces', 'etc/hosts', 'etc/hostname'])
      fs.writeFileSync(at(name), name)
    const database = at('lib/pve-cluster/config.db')
    execFileSync('sqlite3', [
      database,
      'pragma journal_mode=wal; create table tree (name); insert into tree values (1)',
    ])
    // The node sees these folders as its own.
    const mounts = `mount --bind ${at('etc')} /etc && mount --bind ${at('lib')} /var/lib`
    replaceSsh(
      `exec unshare ${process.getuid?.() === 0 ? '' : '--map-root-user '}--mount sh -c '${mounts} && eval "$0"' "\${@: -1}"`,
    )
    const service: ServiceSettings = {
      name: 'pve1',
      type: 'host',
      backup: true,
      paths: [],
      exclude: [],
      host: {destination: 'root@pve1'},
    }
    const store = stores()['files']!
    const backup = (await store.make(service, {run: RUN, accept: false}))._unsafeUnwrap()
    fs.mkdirSync(at('restored'))
    ;(await store.restore(service, backup, at('restored')))._unsafeUnwrap()
    const copy = at('restored/var/lib/pve-cluster/config.db')
    expect(execFileSync('sqlite3', [copy, 'select name from tree'], {encoding: 'utf8'})).to.equal('1\n')
    expect(fs.readFileSync(at('restored/etc/pve/user.cfg'), 'utf8')).to.equal('etc/pve/user.cfg')
    expect(fs.readdirSync('/var/tmp').filter((name) => name.includes(RUN))).to.deep.equal([])
  })
})
