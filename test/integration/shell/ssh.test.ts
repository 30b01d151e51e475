import {expect} from 'chai'
import {directEndpoint, hasRemoteCommand, setsOption} from '../../../src/domain/shell/ssh-command.js'
import {useHomelab, type CommandOptions} from '../../helpers/fixture.js'
import {fakeSsh, type FakeSsh} from '../../helpers/network/fake-ssh.js'
import {RELEASES} from '../../helpers/proxmox/releases.js'
import {clientOf} from '../../helpers/proxmox/simulator-client.js'

const TIMEOUT = ['-o', 'ConnectTimeout=10']
const NO_TERMINAL = '-o RequestTTY=no -o RemoteCommand=none -o PermitLocalCommand=no'

for (const pveVersion of RELEASES) {
  describe(`ssh to a guest on ${pveVersion}`, () => {
    const homelab = useHomelab({cluster: {pveVersion}, shared: true, defaults: () => ({env: ssh.env})})
    let ssh: FakeSsh

    beforeEach(() => {
      ssh = fakeSsh()
    })
    afterEach(() => ssh.remove())

    it('ssh connects to the address of a VM, and passes extra arguments on', async () => {
      const done = await homelab.run('vm ssh db --user debian -- -L 8080:localhost:80 echo hi')
      expect(done).to.include({stdout: 'hi\n'})
      expect(ssh.calls()).to.deep.equal([
        [...TIMEOUT, ...NO_TERMINAL.split(' '), '-l', 'debian', '10.0.0.101', '-L', '8080:localhost:80', 'echo', 'hi'],
      ])
    })

    it("ssh runs nothing if a flag could belong to the remote command, and shows '--' on Windows", async () => {
      for (const line of ['grep -v error log', 'df -h', 'sh -c id']) {
        const refused = await homelab.run(`vm ssh db ${line}`, {exitCode: 2})
        expect(refused, line).to.include({stdout: ''})
        expect(refused.stderr).to.include(`: homelab proxmox vm ssh db -- ${line.split(' ')[0]} ...`)
      }

      const onWindows = await homelab.run('vm ssh db -L 80:db:80', {runtime: {platform: 'win32'}, exitCode: 2})
      expect(onWindows.stderr).to.include("type '--' with the quotes")
      expect(ssh.calls()).to.deep.equal([])
    })

    it('ssh keeps a connect timeout that the user has set', async () => {
      await homelab.run('vm ssh db -- -o ConnectTimeout=60 true')
      await homelab.run('vm ssh db -- -oconnecttimeout=60 true')
      expect(ssh.calls().map((words) => words.includes('ConnectTimeout=10'))).to.deep.equal([false, false])
    })

    it('ssh connects to the selected address of a container', async () => {
      expect(await homelab.run('lxc ssh dns --cidr 192.0.2.0/24')).to.include({stdout: ''})
      expect(ssh.calls()).to.deep.equal([[...TIMEOUT, '-l', 'root', '192.0.2.2']])
    })

    it('the command exits with the exit code of ssh, even if ssh itself fails', async () => {
      await homelab.run('vm ssh db -- "exit 7"', {exitCode: 7})
      await homelab.run('vm ssh db -- "exit 255"', {exitCode: 255})
      const json = await homelab.run('lxc ssh dns --json -- "echo out; exit 3"', {exitCode: 3})
      expect(json.json()).to.deep.include({vmid: 200, exitCode: 3, stdout: 'out\n'})
      expect(json.json().address).to.include({address: '192.0.2.2', net: 'net0'})
    })

    it('a dry run prints the ssh command, and runs nothing', async () => {
      expect(await homelab.run('vm ssh db --dry-run --no-input -- "uname -a"')).to.include({
        stdout: `ssh -o BatchMode=yes -o ConnectTimeout=10 ${NO_TERMINAL} -o ClearAllForwardings=yes 10.0.0.101 'uname -a'\n`,
      })
      expect(ssh.calls()).to.deep.equal([])
    })

    it('an ssh option is not accepted as a user name', async () => {
      await homelab.run('vm ssh db --user=-oProxyCommand=x', {exitCode: 2})
      expect(ssh.calls()).to.deep.equal([])
    })
  })
}

describe('the login of vm ssh', () => {
  const notes =
    'homelab-template: image=alma-9 vmid=9000 built=2026-01-01 checksum=sha256:00 url=https://images.example/a'
  const homelab = useHomelab()

  const preview = (flags = '', options?: CommandOptions) => homelab.run(`vm ssh db --dry-run ${flags}`, options)
  const configure = (values: Record<string, string>) => {
    const guests = homelab.cluster.simulator.world.store.of('guests')
    guests.update(100, {config: {...guests.get(100)!.config, ...values}})
  }

  it("vm ssh and ssh-config prefer the cloud-init user to the image's default user", async () => {
    for (const [values, user] of [
      [{description: notes}, 'almalinux'],
      [{ciuser: 'ops'}, 'ops'],
    ] as const) {
      configure(values)
      expect((await preview()).stdout).to.include(` -l ${user} `)
      expect((await homelab.run('ssh-config')).stdout).to.include(`User ${user}\n`)
    }
  })

  it('a user on the command line replaces the cloud-init user', async () => {
    configure({ciuser: 'ops'})
    for (const args of ['--user ann', '--user ""', '-- -l ann']) {
      expect((await preview(args)).stdout)
        .to.match(/^ssh /)
        .and.not.include('ops')
    }
  })

  it('a proxy on the command line replaces the jump host', async () => {
    expect((await preview('--jump')).stdout).to.include('ProxyCommand')
    expect((await preview('--jump -- -J gate')).stdout).to.equal('ssh -o ConnectTimeout=10 10.0.0.101 -J gate\n')
  })

  it("the jump host is never used for a guest that reports a node's address", async () => {
    const nodes = homelab.cluster.simulator.world.store.of('nodes')
    const {ip} = nodes.get('pve2')!
    nodes.update('pve2', {ip: '10.0.0.101'})
    await preview('--jump -- -o HostKeyAlias=own', {exitCode: 8})
    const config = await homelab.run('ssh-config --jump')
    nodes.update('pve2', {ip})
    expect(config.stdout).to.contain('Host dns').and.not.to.contain('10.0.0.101')
    expect(config.stderr).to.contain('address of a node')
  })

  it('only options before the remote command set the user', () => {
    for (const line of ['-lann', '-vl ann', '-p 22 -o User=ann', '-t -ouser=ann id']) {
      expect(setsOption(line.split(' '), 'User'), line).to.equal(true)
    }

    for (const line of ['ls -l', '-t ls -l', '-ilab', '-o UserKnownHostsFile=x', '-- -l']) {
      expect(setsOption(line.split(' '), 'User'), line).to.equal(false)
    }
  })

  it('the value of an ssh option is not a remote command', () => {
    for (const line of ['ls', '-t ls', '-p22 ls', '-- -x', '-o RemoteCommand=ls']) {
      expect(hasRemoteCommand(line.split(' ')), line).to.equal(true)
    }

    for (const line of ['-t', '-NL 80:localhost:80', '-o User=ann', '-v --']) {
      expect(hasRemoteCommand(line.split(' ')), line).to.equal(false)
    }
  })

  it('a hostile cloud-init user never reaches ssh', async () => {
    for (const ciuser of ['-oProxyCommand=x', '$(id)', 'a\nb']) {
      configure({ciuser})
      const {stderr, stdout} = await preview()
      expect(stdout).to.equal('ssh -o ConnectTimeout=10 10.0.0.101\n')
      expect(stderr).to.include('invalid cloud-init user')
    }
  })

  it('the port to wait for comes from the SSH configuration, unless that has a proxy', () => {
    const settings = 'hostname web.lan\nport 2222\nproxyusefdpass no\n'
    expect(directEndpoint(settings)).to.deep.equal({host: 'web.lan', port: 2222})
    for (const proxy of ['proxyjump gateway', 'proxycommand nc %h %p']) {
      expect(directEndpoint(settings + proxy)).to.equal(undefined)
    }
  })

  it('vm ssh waits for a new VM that is still booting', async () => {
    const {vmid} = await homelab.json('vm create web ubuntu-22.04 --start')
    const guests = homelab.cluster.simulator.world.store.of('guests')
    const booted = guests.get(vmid)!.run!
    guests.update(vmid, {run: {...booted, isBootStuck: true}})
    await homelab.run('vm ssh web --timeout 1ms -- hostname', {exitCode: 124})
    expect((await homelab.run('vm ssh web --no-wait -- hostname', {exitCode: 6})).stderr).to.include(
      'vm wait web --for agent',
    )

    let polls = 0
    homelab.cluster.intercept = ({path}) => {
      if (path.endsWith('/network-get-interfaces') && ++polls === 2) guests.update(vmid, {run: booted})
      return undefined
    }

    expect(await homelab.run('vm ssh web --timeout 1m -- hostname')).to.include({stdout: 'web\n'})
    expect(homelab.cluster.requests.filter(({path}) => path.endsWith('/agent/exec'))).to.have.length(2)
  })
})

describe('vm ssh during the first boot', () => {
  const vmid = 150
  const homelab = useHomelab()
  const refuse = (command: string) => homelab.cluster.simulator.faults.add({kind: 'agent-refusal', vmid, command})

  beforeEach(async () => {
    await homelab.cluster.simulator.faults.add({kind: 'cloud-init-hang'})
    await homelab.run(`vm create web ubuntu-22.04 --vmid ${vmid} --ip 192.0.2.50/24 --start --wait-for agent`)
  })

  it('a remote command waits for cloud-init, also across a restart of the agent', async () => {
    const guests = homelab.cluster.simulator.world.store.of('guests')
    const {cloudInit: _, ...finished} = guests.get(vmid)!.run!
    let commands = 0
    homelab.cluster.intercept = ({path}) => {
      // The first two commands check for /run/nologin and for cloud-init.
      if (path.endsWith('/agent/exec') && ++commands > 2) {
        guests.update(vmid, {run: commands === 3 ? {...finished, isBootStuck: true} : finished})
      }

      return undefined
    }

    const {stderr, stdout} = await homelab.run('vm ssh web -- hostname')
    expect(stdout).to.equal('web\n')
    expect(stderr).to.include('--no-wait').and.include('--no-upgrade')
    expect(commands).to.equal(4)
  })

  it('a remote command times out only if the agent can show that cloud-init runs', async () => {
    const line = 'vm ssh web --timeout 1ms -- hostname'
    expect(await homelab.run(line, {exitCode: 124})).to.include({stdout: ''})
    await refuse('exec')
    expect(await homelab.run(line, {exitCode: 124})).to.include({stdout: ''})
    await refuse('file-open')
    expect(await homelab.run(line)).to.include({stdout: 'web\n'})
  })

  it('a shell, --no-wait and vm exec do not wait for cloud-init', async () => {
    expect((await homelab.run('vm ssh web', {exitCode: 8})).stderr)
      .to.include('still running')
      .and.include('cannot open an SSH session')
    expect((await homelab.run('vm ssh web --no-wait -- hostname')).stdout).to.equal('web\n')
    expect((await homelab.run('vm exec web -- hostname')).stdout).to.equal('web\n')
  })

  it('vm ssh uses the static address if the login may not ask the agent', async () => {
    const {ask} = clientOf(homelab.cluster.simulator)
    await ask('POST', '/access/roles', {roleid: 'Viewer', privs: 'VM.Audit'})
    const {data} = await ask('POST', '/access/users/root@pam/token/viewer')
    await ask('PUT', '/access/acl', {path: '/', roles: 'Viewer', tokens: 'root@pam!viewer'})
    const env = {HOMELAB_TOKEN_ID: 'root@pam!viewer', HOMELAB_TOKEN_SECRET: data.value}
    // A new config folder, because the usual one has the VM's host key.
    const configDir = `${homelab.folder.path}/viewer`
    const {stderr, stdout} = await homelab.run('vm ssh web --dry-run', {configDir, env})
    expect(stdout, stderr).to.include('192.0.2.50').and.not.include('HostKeyAlias')
  })
})
