import {execFile, execFileSync, spawn} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {promisify} from 'node:util'
import {expect} from 'chai'
import {ALLOW_SSH} from '../helpers/network/fake-ssh.js'
import {freePort} from '../helpers/network/free-port.js'
import {startCluster, type TestCluster} from '../helpers/proxmox/cluster.js'

const VMID = 150
const USER = os.userInfo().username
const CHANGED = 'REMOTE HOST IDENTIFICATION HAS CHANGED'
const UNKNOWN = 'Host key verification failed'

describe('host keys of guests with real OpenSSH', () => {
  let cluster: TestCluster
  let folder: string
  let port: number
  let userHosts: string
  let stopServer: (() => Promise<unknown>) | undefined
  const at = (name: string) => path.join(folder, name)
  const read = (name: string) => fs.readFileSync(at(name), 'utf8')
  const environment = () => ({
    ...ALLOW_SSH,
    PATH: `${folder}:${process.env['PATH']}`,
    HOMELAB_STATE_DIR: at('100% "my" state'),
  })
  const run = (...args: string[]) => cluster.run(['proxmox', ...args], {env: environment()})
  const login = (topic = 'vm') => [topic, 'ssh', String(VMID), '--user', USER, '--no-input', '--']
  const forbidReading = () => cluster.simulator.faults.add({kind: 'agent-refusal', vmid: VMID, command: 'file-open'})
  const forgetGuests = () => fs.rmSync(environment().HOMELAB_STATE_DIR, {recursive: true, maxRetries: 10})

  async function succeed(...args: string[]): Promise<string> {
    const {exitCode, stderr, stdout} = await run(...args)
    expect(exitCode, stderr).to.equal(0)
    return stdout
  }

  async function expectLogin(...options: string[]): Promise<void> {
    expect(await succeed(...login(), ...options, 'echo in')).to.equal('in\n')
  }

  async function expectRefusal(message: string, ...options: string[]): Promise<void> {
    const {exitCode, stderr} = await run(...login(), ...options, 'true')
    expect(exitCode).to.equal(255)
    expect(stderr).to.include(message)
  }

  function generateKey(name: string, type = 'ed25519'): void {
    fs.rmSync(at(name), {force: true})
    execFileSync('ssh-keygen', ['-q', '-t', type, '-N', '', '-f', at(name)])
  }

  /** Puts a machine with a new host key at the guest's address. */
  async function replaceServer(type?: string): Promise<void> {
    await stopServer?.()
    generateKey('host', type)
    const options = [
      `ListenAddress=127.0.0.1:${port}`,
      `AuthorizedKeysFile=${at('user.pub')}`,
      'StrictModes=no',
      'PidFile=none',
    ]
    const args = ['-De', '-f/dev/null', '-h', at('host'), ...options.map((option) => `-o${option}`)]
    const server = spawn('/usr/sbin/sshd', args)
    const exited = once(server, 'exit')
    stopServer = () => {
      server.kill()
      return exited
    }

    expect(String(await once(server.stderr, 'data'))).to.include('Server listening')
  }

  const publishKey = (type = 'ed25519') =>
    succeed('vm', 'file', 'push', String(VMID), at('host.pub'), `/etc/ssh/ssh_host_${type}_key.pub`)

  async function createVm(): Promise<void> {
    await succeed(...`vm create web ubuntu-22.04 --vmid ${VMID} --start --wait-for agent`.split(' '))
    await replaceServer()
  }

  function setUserHosts(text: string): void {
    userHosts = text
    fs.writeFileSync(at('my hosts'), text)
  }

  beforeEach(async () => {
    cluster = await startCluster()
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-host-keys-'))
    port = await freePort()
    if (process.getuid?.() === 0) fs.mkdirSync('/run/sshd', {recursive: true})

    generateKey('user')
    // The user's file has the key of an earlier machine.
    setUserHosts(`earlier ${read('user.pub')}`)
    const config = [
      'HostName 127.0.0.1',
      `Port ${port}`,
      `IdentityFile ${at('user')}`,
      `Include ${at('homelab.conf')}`,
      `UserKnownHostsFile "${at('my hosts')}"`,
    ]
    fs.writeFileSync(at('config'), `${config.join('\n')}\n`)
    fs.writeFileSync(at('ssh'), `#!/bin/sh\nexec /usr/bin/ssh -F ${at('config')} "$@"\n`, {mode: 0o755})
    await createVm()
  })
  afterEach(async () => {
    await stopServer?.()
    await cluster.stop()
    const finalHosts = read('my hosts')
    fs.rmSync(folder, {recursive: true, maxRetries: 10})
    expect(finalHosts, "the user's known_hosts file").to.equal(userHosts)
  })

  it('vm ssh accepts only the key that the agent reports, also after it is regenerated', async () => {
    await expectRefusal(CHANGED)
    await publishKey()
    await expectLogin()
    await replaceServer()
    await expectRefusal(CHANGED)
    await publishKey()
    await expectLogin()
  })

  it('vm ssh accepts a recreated VM, although the user knows the old key at its address', async () => {
    setUserHosts(`[127.0.0.1]:${port} ${read('host.pub')}`)
    await publishKey()
    await expectLogin()
    await succeed('vm', 'delete', 'web', '--force', '--yes')
    await createVm()
    await publishKey()
    await expectLogin()
  })

  it('vm ssh keeps the ECDSA key of a foreign VM when the agent stops reporting it', async () => {
    forgetGuests()
    await replaceServer('ecdsa')
    await publishKey('ecdsa')
    await expectLogin()
    await forbidReading()
    await expectLogin()
  })

  it('vm ssh accepts only the first key of its own VM if it is unreadable, until the VMID is reused', async () => {
    await forbidReading()
    await expectLogin()
    await replaceServer('ecdsa')
    await expectRefusal(CHANGED)
    await succeed('vm', 'delete', 'web', '--force', '--yes')
    await createVm()
    await expectLogin()
  })

  it("vm ssh leaves a foreign VM with an unreadable key to the user's files", async () => {
    await forbidReading()
    await succeed('vm', 'delete', 'web', '--force', '--yes')
    await cluster.run(`proxmox vm create web ubuntu-22.04 --vmid ${VMID} --start --wait-for agent`.split(' '))
    await expectRefusal(UNKNOWN)
    setUserHosts(`[127.0.0.1]:${port} ${read('host.pub')}`)
    await expectLogin()
  })

  it('vm ssh accepts no first key if the user asks for strict checking', async () => {
    await forbidReading()
    await expectRefusal(UNKNOWN, '-o', 'StrictHostKeyChecking=ask')
    fs.appendFileSync(at('config'), 'StrictHostKeyChecking yes\n')
    await expectRefusal(UNKNOWN)
  })

  it("vm ssh obeys the user's options and revocations", async () => {
    await publishKey()
    await expectRefusal(UNKNOWN, '-oUserKnownHostsFile=/dev/null')
    await expectRefusal(CHANGED, '-o', 'hostkeyalias earlier')
    setUserHosts(`@revoked * ${read('host.pub')}`)
    await expectRefusal('REVOKED')
  })

  it("a guest's key is never used for the address of a node", async () => {
    await publishKey()
    await expectLogin()
    const ip = (await succeed('vm', 'ip', 'web')).trim()
    cluster.simulator.world.store.of('nodes').update('pve2', {ip})
    await expectRefusal(UNKNOWN)
    await expectRefusal('a node has that address')
    expect(await succeed('ssh-config')).to.include('HostKeyAlias web.pve\n')
  })

  it('two vm ssh processes can make the first connection at once', async () => {
    await publishKey()
    const env = {...cluster.env, ...environment(), HOME: folder, HOMELAB_CONFIG_DIR: folder}
    const connect = () => promisify(execFile)(process.execPath, ['bin/run.js', ...login(), '-n', 'echo in'], {env})
    for (const {stdout} of await Promise.all([connect(), connect()])) expect(stdout).to.equal('in\n')
  })

  it('ssh-config uses the same keys, and the host name as the alias of other guests', async () => {
    await publishKey()
    const config = await succeed('ssh-config', '--user', USER)
    expect(config).to.include('HostKeyAlias dns.pve\n')
    fs.writeFileSync(at('homelab.conf'), config, {mode: 0o600})
    expect(await succeed('ssh-config', '--user', USER)).to.equal(config)
    const connect = () => execFileSync(at('ssh'), ['-oBatchMode=yes', 'web.pve', 'echo in'], {stdio: 'pipe'})
    expect(String(connect())).to.equal('in\n')
    await replaceServer()
    expect(connect).to.throw(CHANGED)
  })

  it('lxc ssh accepts the first key of its own container, and names other ways in without sshd', async () => {
    await succeed('vm', 'delete', 'web', '--force', '--yes')
    await succeed(...`lxc create box debian-12 --vmid ${VMID} --start`.split(' '))
    await succeed(...login('lxc'), 'true')
    await replaceServer()
    expect((await run(...login('lxc'), 'true')).stderr)
      .to.include(CHANGED)
      .and.not.include('lxc console')
    await stopServer?.()
    expect((await run('lxc', 'ssh', 'box', '--no-wait')).stderr)
      .to.include('lxc console')
      .and.include('lxc exec')
  })
})
