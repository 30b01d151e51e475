import {execFileSync, spawn, type ChildProcess} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import {expect} from 'chai'
import {FileLab} from '../helpers/autopilot/file-lab.js'
import {quickenKeys} from '../helpers/backup/quick-key.js'
import {freePort} from '../helpers/network/free-port.js'
import {expectErr, expectOk} from '../helpers/result.js'

describe('backups of other hosts', () => {
  let lab: FileLab
  let server: ChildProcess | undefined
  let port: number
  const at = (name: string): string => lab.at(name)

  beforeEach(async () => {
    lab = await FileLab.create()
    fs.mkdirSync(at('data'))
    fs.writeFileSync(at('data/it’s "here"'), 'contents')
  })
  afterEach(() => {
    server?.kill()
    server = undefined
    lab.remove()
  })

  async function startServer(): Promise<void> {
    for (const key of ['host', 'user']) execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', at(key)])

    port = await freePort()
    const config = [
      ...[`Port ${port}`, 'ListenAddress 127.0.0.1', `HostKey ${at('host')}`, `AuthorizedKeysFile ${at('user.pub')}`],
      ...['StrictModes no', 'PasswordAuthentication no', 'UsePAM no', `PidFile ${at('pid')}`],
      // The default key exchange costs several times as much as the rest of a connection.
      'KexAlgorithms curve25519-sha256',
    ]
    fs.writeFileSync(at('config'), `${config.join('\n')}\n`)
    if (process.getuid?.() === 0) fs.mkdirSync('/run/sshd', {recursive: true})

    const program = execFileSync('sh', ['-c', 'PATH=$PATH:/usr/sbin; command -v sshd'], {encoding: 'utf8'}).trim()
    server = spawn(program, ['-D', '-f', at('config')], {stdio: 'ignore'})
    const options = `-i ${at('user')} -oStrictHostKeyChecking=no -oUserKnownHostsFile=${at('known')}`
    lab.wrap('ssh', `exec $real ${options} "$@"`)
    for (;;) if ((await lab.programs.run({command: 'true', args: [], host: here()})).isOk()) return
  }

  const here = () => ({destination: `${os.userInfo().username}@127.0.0.1`, port})

  for (const backend of ['files', 'restic'] as const) {
    it(`a backup and a restore in place work over a real SSH server, with the backend ${backend}`, async () => {
      await startServer()
      lab.backup = {backend}
      lab.service = {...lab.service, paths: [at('data')], host: here()}
      const {backup, sizeBytes} = expectOk(await lab.backUp())
      expect(sizeBytes).to.equal(8)
      quickenKeys(at('backups/restic'))
      fs.rmSync(at('data'), {recursive: true, maxRetries: 10})
      expectOk(await lab.restore(backup))
      expect(fs.readFileSync(at('data/it’s "here"'), 'utf8')).to.equal('contents')
      fs.writeFileSync(at('data/it’s "here"'), 'today')
      expectOk(await lab.restorePath('it’s "here"'))
      expect(fs.readFileSync(at('data/it’s "here"'), 'utf8')).to.equal('contents')
      const missing = {...lab.service, paths: [at('data'), at('gone')]}
      expect(expectErr(await lab.backUp(missing)).message).to.contain('gone')
    })
  }

  it('the database of a Proxmox VE node is copied through SQLite', async () => {
    for (const name of ['etc/pve', 'etc/network', 'lib/pve-cluster']) fs.mkdirSync(at(name), {recursive: true})

    for (const name of ['etc/pve/user.cfg', 'etc/network/interfaces', 'etc/hosts', 'etc/hostname']) {
      fs.writeFileSync(at(name), name)
    }

    const database = at('lib/pve-cluster/config.db')
    execFileSync('sqlite3', [
      database,
      'pragma journal_mode=wal; create table tree (name); insert into tree values (1)',
    ])
    // The node sees these folders as its own.
    const mounts = `mount --bind ${at('etc')} /etc && mount --bind ${at('lib')} /var/lib`
    const unshare = `unshare ${process.getuid?.() === 0 ? '' : '--map-root-user '}--mount`
    const heartbeat = `echo >>${at('etc/pve/lrm_status')}`
    lab.wrap('ssh', `for command; do :; done\n${heartbeat}\nexec ${unshare} sh -c '${mounts} && eval "$0"' "$command"`)
    lab.service = {
      name: 'pve1',
      type: 'host',
      backup: true,
      paths: [],
      exclude: [],
      host: {destination: 'root@pve1'},
    }
    const {backup, run, warnings} = expectOk(await lab.backUp())
    expect(warnings).to.equal(undefined)
    expectOk(await lab.restore(backup, at('restored')))
    const copy = at('restored/var/lib/pve-cluster/config.db')
    expect(execFileSync('sqlite3', [copy, 'select name from tree'], {encoding: 'utf8'})).to.equal('1\n')
    expect(fs.readFileSync(at('restored/etc/pve/user.cfg'), 'utf8')).to.equal('etc/pve/user.cfg')
    expect(fs.readdirSync('/var/tmp').filter((name) => name.includes(run))).to.deep.equal([])
  })
})
