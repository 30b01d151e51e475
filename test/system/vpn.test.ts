import {execFile} from 'node:child_process'
import fs from 'node:fs'
import {expect} from 'chai'
import {ALLOW_SSH} from '../helpers/network/fake-ssh.js'
import {startCluster, type TestCluster} from '../helpers/proxmox/cluster.js'
import {ADDRESS, VpnNetwork} from './vpn-network.js'

const NODE_KEY = `Zoë's "node" $key`
const NODE_PORT = 2222
const UNVERIFIED = 'Host key verification failed'

describe('SSH over a VPN that reaches only one node', () => {
  let cluster: TestCluster
  let network: VpnNetwork
  const read = (name: string) => fs.readFileSync(network.at(name), 'utf8')
  const write = (name: string, text: string) => fs.writeFileSync(network.at(name), text, {mode: 0o700})
  const setAddress = (node: string, ip: string) => cluster.simulator.world.store.of('nodes').update(node, {ip})
  const moveContainer = (node: string) => cluster.simulator.world.store.of('guests').update(200, {node})
  const startGuestSshd = () => network.sshd('lan', 'web', ADDRESS.guest, 'guest-user')

  function execute(command: string[], machine: 'laptop' | 'node' = 'laptop') {
    const {folder} = network
    const env = {...ALLOW_SSH, PATH: `${folder}:${process.env['PATH']}`, HOME: folder, HOMELAB_CONFIG_DIR: folder}
    return new Promise<{exitCode: unknown; stdout: string; stderr: string}>((resolve) => {
      const child = execFile('ip', network.on(machine, ...command), {env}, (error, stdout, stderr) =>
        resolve({exitCode: error === null ? 0 : error.code, stdout, stderr}),
      )
      child.stdin?.end()
    })
  }

  const homelab = (line: string) => ['env', 'HOMELAB_NO_INPUT=1', process.execPath, 'bin/run.js', ...line.split(' ')]

  async function run(line: string, expected = 0): Promise<string> {
    const {exitCode, stderr, stdout} = await execute(homelab(line))
    expect(exitCode, stderr).to.equal(expected)
    return expected === 0 ? stdout.trim() : stderr
  }

  function configure(ssh: object = {}, endpoint = `${ADDRESS.vpn}:8006`): void {
    const {fingerprint, tokenId, tokenSecret} = cluster.simulator
    const vpn = {
      endpoints: [`https://${endpoint}`],
      fingerprint,
      token: {id: tokenId, secret: tokenSecret},
      ssh: {port: NODE_PORT, identityFile: network.at(NODE_KEY), ...ssh},
    }
    write('config.yaml', JSON.stringify({contexts: {vpn}}))
  }

  /** The laptop's own network has another machine at the node's address. */
  async function startImpostor(): Promise<void> {
    network.ip('laptop', `addr add ${ADDRESS.pve1} dev lo`)
    await network.sshd('laptop', 'pve2', `${ADDRESS.pve1}:${NODE_PORT}`, 'node-user')
  }

  async function createVm(): Promise<void> {
    await run(`vm create web ubuntu-22.04 --user root --ip ${ADDRESS.guest}/24 --start --wait-for agent`)
    network.generateKey('web')
    await run(`vm file push web ${network.at('web.pub')} /etc/ssh/ssh_host_ed25519_key.pub`)
  }

  beforeEach(async () => {
    cluster = await startCluster()
    network = new VpnNetwork()
    await network.start(new URL(cluster.simulator.url))
    write('node-user.pub', network.generateKey(NODE_KEY))
    network.generateKey('guest-user')
    for (const [machine, node, address] of [
      ['node', 'pve1', ADDRESS.vpn],
      ['lan', 'pve2', ADDRESS.pve2],
    ] as const) {
      setAddress(node, ADDRESS[node])
      fs.appendFileSync(network.at('known_hosts'), `[${address}]:${NODE_PORT} ${network.generateKey(node)}`)
      await network.sshd(machine, node, `${address}:${NODE_PORT}`, 'node-user')
    }

    const config = [
      `Include ${network.at('homelab.conf')}`,
      `IdentityFile ${network.at('guest-user')}`,
      `UserKnownHostsFile ${network.at('known_hosts')}`,
      'ForwardAgent yes',
    ]
    write('ssh_config', `${config.join('\n')}\n`)
    write('ssh', `#!/bin/sh\nexec /usr/bin/ssh -F ${network.at('ssh_config')} "$@"\n`)
    write('pct', '#!/bin/sh\necho "$(hostname) $*" >>~/pct.log\n[ "$1" = exec ] || exit 0\nshift 3\nexec "$@"\n')
    write('pct.log', '')
    moveContainer('pve1')
    configure()
  })
  afterEach(async () => {
    await network.stop()
    await cluster.stop()
  })

  it('create, vm ssh --jump and delete work twice at the same address', async () => {
    const knownHosts = read('known_hosts')
    for (const _ of [1, 2]) {
      await createVm()
      const stop = await startGuestSshd()
      expect(await run('vm ssh web --timeout 1s -- true', 124)).to.include('--jump')
      expect(await run('vm ssh web --no-wait -- true', 255)).to.include('--jump')
      expect(await run('vm ssh web --jump -- hostname')).to.equal('web')
      await run('vm delete web --force --yes')
      await stop()
    }

    expect(read('known_hosts')).to.equal(knownHosts)
  })

  it('with ssh.jump, the waits test the port from the node', async () => {
    configure({jump: true})
    await createVm()
    for (const line of ['vm ssh web', 'vm wait web --for tcp:22']) {
      expect(await run(`${line} --timeout 1s`, 124)).to.include('refuses connections')
    }

    await startGuestSshd()
    await run('vm wait web --for tcp:22')
    await run('vm ssh web --no-jump --no-wait', 255)
    network.ip('node', `route add unreachable ${ADDRESS.guest}`)
    expect(await run('vm ssh web --timeout 1s', 124)).to.include(`cannot be reached from ${ADDRESS.vpn}`)
  })

  it('a jump checks the host keys of both the guest and the node', async () => {
    await createVm()
    await startGuestSshd()
    setAddress('pve3', ADDRESS.guest)
    expect(await run('vm ssh web --jump -- true', 8)).to.include('the address of a node')
    setAddress('pve3', '192.0.2.13')
    configure({hosts: {pve3: ADDRESS.guest}})
    expect(await run('vm ssh web --jump -- true', 8)).to.include('the address of a node')
    configure({jump: true})
    await run(`vm file push web ${network.at('pve2.pub')} /etc/ssh/ssh_host_ed25519_key.pub`)
    expect(await run('vm ssh web -- true', 255)).to.include('HAS CHANGED')
    write('known_hosts', '')
    expect(await run('vm ssh web -- true', 255))
      .to.include(UNVERIFIED)
      .and.include(`root@${ADDRESS.vpn} true`)
    expect(await run('vm wait web --for tcp:22', 3)).to.include(UNVERIFIED)
  })

  it('vm ssh --jump and the hosts of ssh-config --jump forward no agent', async () => {
    await createVm()
    await startGuestSshd()
    await run(`proxmox ssh-config --jump --to ${network.at('homelab.conf')}`)
    for (const login of [homelab('vm ssh web --jump --'), ['ssh', '-oBatchMode=yes', 'web.pve']]) {
      const {stderr, stdout} = await execute(['ssh-agent', ...login, 'echo "$(hostname)$SSH_AUTH_SOCK"'])
      expect(stdout, stderr).to.equal('web\n')
    }

    configure({hosts: {pve1: 'web.pve'}})
    expect((await execute(homelab('proxmox ssh-config --jump'))).stderr).to.include('another --suffix')
  })

  it("lxc exec and root-only options fall back to the login's host, and send their command once", async () => {
    expect(await run('lxc exec dns -- hostname')).to.equal('pve1')
    await run('lxc exec dns --shell -- exit 255', 3)
    expect(read('pct.log').match(/exit 255/g)).to.have.length(1)
    await execute(homelab('lxc set dns dev0=/dev/null'))
    expect(read('pct.log').match(/^pve1 set 200/gm)).to.have.length(1)
  })

  it("lxc exec never falls back to a proxy's port, to loopback, from ssh.hosts or after a changed host key", async () => {
    const direct = `ssh to root@${ADDRESS.pve1}`
    configure({}, `${ADDRESS.vpn}:443`)
    expect(await run('lxc exec dns -- true', 3)).to.include(direct)
    configure({}, '127.0.0.1:8006')
    expect((await execute(homelab('lxc exec dns -- true'), 'node')).stderr).to.include(direct)
    configure({hosts: {pve1: ADDRESS.pve1}})
    expect(await run('lxc exec dns -- true', 3)).to.include(direct)
    configure()
    await startImpostor()
    fs.appendFileSync(network.at('known_hosts'), `[${ADDRESS.pve1}]:${NODE_PORT} ${read('pve1.pub')}`)
    expect(await run('lxc exec dns -- true', 3)).to.include('HOST IDENTIFICATION HAS CHANGED')
    expect(read('pct.log')).to.equal('')
  })

  it("lxc exec uses the login's host if the key at the node's address is unknown", async () => {
    await startImpostor()
    expect(await run('lxc exec dns -- hostname')).to.equal('pve1')
  })

  it('lxc exec reaches another node only with ssh.jump, and never at a hostile address', async () => {
    moveContainer('pve2')
    expect(await run('lxc exec dns -- hostname', 3)).to.include('jump: true')
    expect(read('pct.log')).to.equal('')
    configure({jump: true})
    for (const node of ['pve1', 'pve2']) {
      moveContainer(node)
      expect(await run('lxc exec dns -- hostname')).to.equal(node)
    }

    setAddress('pve2', "'$(id)'")
    expect((await execute(homelab('lxc exec dns -- true'))).stderr).to.include('the address of node pve2 is invalid')
  })

  it("the autopilot reaches the nodes at the login's host, and through the jump host", async () => {
    const settings = {
      backup: {storage: 'local'},
      services: [{name: 'dns', type: 'lxc', update: {strategy: 'apt', watch: '0s'}}],
    }
    write('homelab-autopilot.yaml', JSON.stringify(settings))
    write('pct', '#!/bin/sh\nhostname >>~/pct.log\n')
    await execute(homelab('autopilot update dns --check'))
    expect(read('pct.log')).to.match(/^(?:pve1\n)+$/)

    configure({jump: true})
    moveContainer('pve2')
    write('pct.log', '')
    await execute(homelab('autopilot update dns --check'))
    expect(read('pct.log')).to.match(/^(?:pve2\n)+$/)
  })
})
