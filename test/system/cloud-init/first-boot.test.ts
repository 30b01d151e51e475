import {execFileSync, spawnSync} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {AGENT_INSTALL_FAILED} from '../../../src/domain/guest-config/seed-scripts.js'
import {ALLOW_SSH} from '../../helpers/network/fake-ssh.js'
import {freePort} from '../../helpers/network/free-port.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {CLOUD_IMAGE} from './machine.js'
import {RealGuests} from './real-guests.js'

const EXIT_CHECK_FAILED = 10
const BUILD_ADDRESS = '10.0.2.77'
const GREETING = 'Grüße, 世界 🏠'
const FAILING_SCRIPT = `#!/bin/sh\necho '${GREETING}' >> /var/runs\nexit 3\n`

const cloudConfig = (publicKey: string) => `#cloud-config
users:
  - name: alice
    ssh_authorized_keys: [${publicKey}]
write_files:
  - path: /etc/greeting
    content: ${GREETING}
    append: true
runcmd:
  - echo '${GREETING}' >> /var/runs
`

const OWN_USER = `#cloud-config
hostname: storefront
users:
  - {name: carol, sudo: ALL=(ALL) ALL, lock_passwd: false, plain_text_passwd: correct-horse}
write_files:
  - {path: /etc/ssh/sshd_config.d/only.conf, content: AllowUsers carol}
bootcmd:
  - echo boot >> /var/boots
power_state: {mode: reboot}
`

const output = (program: string, ...args: string[]) =>
  execFileSync(program, args, {encoding: 'utf8', stdio: 'pipe'}).trim()

/** The files at or below a path that contain a text. */
function filesWith(text: string, root: string): string[] {
  const {status, stderr, stdout} = spawnSync('grep', ['-rlF', text, root], {encoding: 'utf8'})
  expect(status, stderr).to.be.oneOf([0, 1])
  return stdout.split('\n').filter(Boolean)
}

// A boot takes minutes, so each group continues with the VMs of the previous one.
describe('the first boot, with real QEMU, cloud-init and sshd', function () {
  this.timeout('30m')
  let cluster: TestCluster
  let guests: RealGuests
  let folder: string
  let keyFile: string
  /** The config folder, which has the host keys and the record of created VMs. */
  let computer: string
  let webIdentity: Awaited<ReturnType<typeof identity>>

  before(async () => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-cloud-init-'))
    switchComputer()
    keyFile = path.join(folder, 'key')
    output('ssh-keygen', '-t', 'ed25519', '-N', '', '-f', keyFile)
    cluster = await startCluster({fixture: 'empty', pveVersion: '9.2'})
    guests = new RealGuests(cluster, folder, await freePort())
  })

  after(async () => {
    await guests.close()
    await cluster.stop()
    fs.rmSync(folder, {recursive: true})
  })

  function switchComputer(): void {
    computer = fs.mkdtempSync(path.join(folder, 'config-'))
  }

  async function run(argv: readonly string[], {stdin = '', exitCode = 0} = {}) {
    const outcome = await cluster.run(['proxmox', ...argv, '--timeout=25m', '--json'], {stdin, configDir: computer})
    expect(outcome.exitCode, `${outcome.stdout}\n${guests.consoleTail()}`).to.equal(exitCode)
    return outcome.json()
  }

  function create(name: string, userData: string, exitCode = 0) {
    const flags = ['--user=ops', `--ssh-key=${keyFile}.pub`, '--ip=dhcp', '--user-data=-']
    return run(['vm', 'create', name, 'debian-12', ...flags], {stdin: userData, exitCode})
  }

  /** Runs a command with `vm ssh` and OpenSSH's default settings. Every VM has the same address, on loopback. */
  async function ssh(vm: string, command: string, ...flags: string[]): Promise<string> {
    const options = ['-Fnone', '-oHostName=127.0.0.1', '-p', String(guests.sshPort), '-i', keyFile]
    const argv = ['proxmox', 'vm', 'ssh', vm, ...flags, '--', ...options, command]
    const {exitCode, stderr, stdout} = await cluster.run(argv, {configDir: computer, env: ALLOW_SSH})
    expect(exitCode, stderr).to.equal(0)
    return stdout.trim()
  }

  async function identity(vm: string) {
    const files = '/etc/hostname /etc/machine-id /etc/ssh/ssh_host_ed25519_key.pub'
    const [hostname, machineId, , hostKey] = (await ssh(vm, `cat ${files}`)).split(/\s/)
    expect(machineId).to.match(/^[\da-f]{32}$/)
    expect(hostKey).to.match(/^AAAA/)
    return {hostname, machineId, hostKey}
  }

  describe('template build', () => {
    let disk: string
    let root: string
    const inTemplate = (file: string) => fs.readFileSync(path.join(root, file), 'utf8').trim()
    const inImage = (file: string) => output('debugfs', '-R', `cat ${file}`, `${CLOUD_IMAGE}/disk.raw`)

    before(async () => {
      const network = [`--ip=${BUILD_ADDRESS}/24`, '--gateway=10.0.2.2']
      const {vmid} = await run(['template', 'build', 'debian-12', ...network])
      await guests.untilOff()
      disk = guests.diskOf(vmid)
      root = fs.mkdtempSync(path.join(folder, 'template-'))
      output('debugfs', '-R', `rdump /etc /home /root /var ${root}`, disk)
    })

    it('installs the guest agent, which the image lacks', () => {
      const installed = 'Package: qemu-guest-agent\nStatus: install ok installed'
      expect(inImage('/var/lib/dpkg/status')).to.contain('Package: cloud-init').and.not.contain(installed)
      expect(inTemplate('/var/lib/dpkg/status')).to.contain(installed)
    })

    it('leaves no account in the template', () => {
      expect(inTemplate('/etc/passwd')).to.equal(inImage('/etc/passwd'))
    })

    it('leaves no machine ID, host key, random seed or journal in the template', () => {
      expect(inTemplate('/etc/machine-id')).to.equal('')
      expect(filesWith('PRIVATE KEY', `${root}/etc/ssh`)).to.deep.equal([])
      expect(fs.readdirSync(`${root}/var/lib/systemd`)).not.to.include('random-seed')
      expect(fs.readdirSync(`${root}/var/log/journal`)).to.deep.equal([])
    })

    it("leaves the build's address in no file of the template", () => {
      expect(filesWith(BUILD_ADDRESS, root)).to.deep.equal([])
    })

    it("leaves no content of the seed on the template's disk, even in free blocks", () => {
      expect(filesWith('homelab_seed', disk), 'the MIME message').to.deep.equal([])
      expect(filesWith(AGENT_INSTALL_FAILED, disk), 'the decoded script').to.deep.equal([])
    })
  })

  describe('vm create with a cloud-config file', () => {
    before(async () => {
      await create('web', cloudConfig(fs.readFileSync(`${keyFile}.pub`, 'utf8').trim()))
      webIdentity = await identity('web')
    })

    it('applies the file, with its non-ASCII text', async () => {
      expect(await ssh('web', 'cat /var/runs /etc/greeting')).to.equal(`${GREETING}\n${GREETING}`)
    })

    it('lets the user of --user and the user of the file log in with SSH', async () => {
      expect(await ssh('web', 'whoami')).to.equal('ops')
      expect(await ssh('web', 'whoami', '--user=alice')).to.equal('alice')
    })

    it('does not apply the file again after a restart with the ordinary cloud-init drive', async () => {
      await run(['vm', 'shutdown', 'web'])
      await guests.untilOff()
      await run(['vm', 'start', 'web'])
      // Without KVM, `cloud-init status` can take longer than one check of `vm wait --for cloud-init` may.
      await guests.runScript('until [ -e /run/cloud-init/result.json ]; do sleep 1; done')

      expect(await ssh('web', 'sudo cat /dev/sr0'))
        .to.contain('hostname: web')
        .and.not.contain('multipart')
      expect(await ssh('web', 'cat /var/runs /etc/greeting')).to.equal(`${GREETING}\n${GREETING}`)
      expect(await identity('web')).to.deep.equal(webIdentity)
    })
  })

  describe('vm create with a file that has its own user, AllowUsers, a host name and a reboot', () => {
    const asCarol = (command: string) => ssh('shop', command)

    async function expectSettingsOfFile(boots: number) {
      expect((await asCarol('cat /var/boots')).split('\n')).to.have.length(boots)
      expect(await asCarol('uname -n')).to.equal('storefront')
      expect(await asCarol('ls /home')).to.equal('carol')
      expect(await asCarol('sudo -kn true 2>&1 || true')).to.contain('password is required')
      expect(await asCarol('echo correct-horse | sudo -kS whoami')).to.equal('root')
    }

    before(async () => {
      guests.expectsReboot = true
      await run(['vm', 'create', 'shop', 'debian-12', `--ssh-key=${keyFile}.pub`, '--user-data=-'], {stdin: OWN_USER})
    })

    it("returns after the reboot, with only the file's user and its sudo rule", async () => {
      await expectSettingsOfFile(2)
    })

    it("logs in as the file's user from another computer, with the host key from the agent", async () => {
      switchComputer()
      expect(await ssh('shop', 'whoami')).to.equal('carol')
    })

    it('keeps the settings with the ordinary cloud-init drive and a new instance ID', async () => {
      await run(['vm', 'shutdown', 'shop'])
      await guests.untilOff()
      await run(['vm', 'config', 'set', 'shop', 'searchdomain=lab.example'])
      await run(['vm', 'start', 'shop'])
      await guests.runScript('until [ -e /run/cloud-init/result.json ]; do sleep 1; done')

      expect((await asCarol('ls /var/lib/cloud/instances')).split('\n')).to.have.length(2)
      await expectSettingsOfFile(3)
    })
  })

  describe('vm create with a failing script', () => {
    let error: {message: string}

    before(async () => {
      error = (await create('broken', FAILING_SCRIPT, EXIT_CHECK_FAILED)).error
    })

    it('runs the script once, and reports its failure', async () => {
      expect(await ssh('broken', 'cat /var/runs')).to.equal(GREETING)
      expect(error.message).to.match(/cloud-init failed: .*scripts.user.*1 failures \(user-data\)/)
    })

    it('gives the second clone its own name, machine ID and host key', async () => {
      const {hostKey, hostname, machineId} = await identity('broken')
      expect([webIdentity.hostname, hostname]).to.deep.equal(['web', 'broken'])
      expect(machineId).not.to.equal(webIdentity.machineId)
      expect(hostKey).not.to.equal(webIdentity.hostKey)
    })
  })

  describe('vm create with a failing script, and an agent that refuses programs and files', () => {
    let error: {message: string; hint: string}

    before(async () => {
      guests.restrictsAgents = true
      error = (await create('restricted', FAILING_SCRIPT, EXIT_CHECK_FAILED)).error
    })

    after(() => {
      guests.restrictsAgents = false
    })

    it('reads the failure from the serial console, and deletes the seed', async () => {
      expect(error.message).to.contain('cloud-init failed: a script or module reported an error')
      const {stdout} = await cluster.run(['proxmox', 'iso', 'list', '--json'])
      expect(JSON.parse(stdout)).to.deep.equal([])
    })

    it('suggests a command that shows the log without the agent', async () => {
      const [, command] = /vm ssh \d+ -- (.*\.log)/.exec(error.hint)!
      expect(await ssh('restricted', command!)).to.match(/Failed to run module scripts.user/)
    })
  })
})
