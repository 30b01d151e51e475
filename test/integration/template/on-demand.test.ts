import {spawn} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {readOrigin, withOrigin} from '../../../src/domain/guest/origin.js'
import {officialImages} from '../../../src/domain/template/image-catalog.js'
import {PROGRAM, RUNTIME} from '../../helpers/cli/program.js'
import {runProcess} from '../../helpers/cli/run-process.js'
import {NewServer, withRoles} from '../../helpers/proxmox/new-server.js'

const CREATE = 'vm create web debian-13'
const NETWORK = '--vlan 20 --ip 192.0.2.5/24 --gateway 192.0.2.1 --dns 192.0.2.53'

describe('building a template with the guest agent', () => {
  let server: NewServer

  beforeEach(async () => {
    server = await NewServer.start()
  })

  afterEach(() => server.cluster.stop())

  const names = () => server.guests().map(({config}) => config['name'])

  /** Returns a list that receives the configuration of each VM at its start. */
  function recordStarts() {
    const configs: Record<string, unknown>[] = []
    server.cluster.intercept = (request) => {
      const started = server.guests().find(({vmid}) => request.path.endsWith(`/${vmid}/status/start`))
      if (started !== undefined) configs.push(started.config)
      return undefined
    }

    return configs
  }

  /** Kills a real process while its template boots. */
  async function killDuringBoot(): Promise<void> {
    const home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-killed-'))
    const argv = [PROGRAM, ...`${CREATE} ${NETWORK}`.split(' ')]
    const child = spawn(RUNTIME, argv, {cwd: home, env: {...server.cluster.env, HOME: home}, stdio: 'ignore'})
    server.cluster.intercept = (request) => void (request.path.endsWith('/agent/exec') && child.kill('SIGKILL'))
    await once(child, 'exit')
    server.cluster.intercept = undefined
    fs.rmSync(home, {recursive: true})
    expect(server.files()).to.have.length(2)
  }

  it("borrows the VM's network for the boot, and keeps none of its settings", async () => {
    const starts = recordStarts()
    const {json, stderr} = await server.run(`${CREATE} ${NETWORK} --user ops --cores 1 --tag web --vmid 9000`)
    expect(json(), stderr).to.include({name: 'web', vmid: 9000})
    expect(starts[0]).to.include({ipconfig0: 'ip=192.0.2.5/24,gw=192.0.2.1', nameserver: '192.0.2.53'})
    expect(starts[0]!['net0']).to.contain('tag=20')
    const template = server.config('debian-13')
    expect(template).to.include({template: 1, ipconfig0: 'ip=dhcp', ciuser: 'debian', cores: 2})
    expect(template['boot']).to.equal('order=scsi0')
    expect(template['scsi0']).to.contain('size=10G')
    expect(JSON.stringify(template)).not.to.match(/192\.0\.2|tag=|"tags"|unfinished|seed/)
    expect(server.files()).to.deep.equal([])
  })

  it('apply builds the template once, after the storage of the same files, and gives the VMs DHCP', async () => {
    const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-apply-'))
    const file = path.join(folder, 'home.json')
    const storage = {
      kind: 'storage',
      name: 'nas',
      type: 'nfs',
      server: '192.0.2.5',
      export: '/pve',
      content: ['images'],
    }
    const vms = {kind: 'vm', name: 'web', count: 2, template: 'debian-13', storage: 'nas'}
    fs.writeFileSync(file, JSON.stringify([storage, vms]))
    try {
      const {stdout} = await server.run(`apply -f ${file} --dry-run`)
      expect(stdout).to.contain('debian-13 is built first')
      expect(names()).to.deep.equal([])

      const {exitCode, stderr} = await server.run(`apply -f ${file} --yes`)
      expect(exitCode, stderr).to.equal(0)
      expect(names()).to.have.members(['debian-13', 'web-1', 'web-2'])
      expect(server.config('web-2')).to.include({ipconfig0: 'ip=dhcp'})
    } finally {
      fs.rmSync(folder, {recursive: true})
    }
  })

  it('keeps the VLAN of an explicit build, and boots in it for a refresh', async () => {
    expect((await server.run(`template build debian-13 ${NETWORK}`)).exitCode).to.equal(0)
    const starts = recordStarts()
    expect((await server.run('template refresh --older-than 1ms --ip 192.0.2.6/24')).exitCode).to.equal(0)
    expect(starts[0]!['ipconfig0']).to.equal('ip=192.0.2.6/24')
    expect(starts[0]!['net0']).to.contain('tag=20')
    expect(server.config('debian-13')['ipconfig0']).to.equal('ip=dhcp')
    expect((await server.run(`${CREATE} --start --wait-for agent`)).exitCode).to.equal(0)
  })

  it('finishes a build although the laptop sleeps for an hour after each change', async () => {
    let sleptMs = 0
    server.cluster.intercept = ({method, path: requested}) => {
      if (method !== 'POST' || !/\/(?:download-url|qemu|start)$/.test(requested)) return undefined

      sleptMs += 3_600_000
      void server.cluster.simulator.advance(3600)
      return undefined
    }

    const runtime = {now: () => Date.now() + sleptMs, suspendedMs: () => sleptMs}
    const {exitCode, stderr} = await server.cluster.run(`proxmox ${CREATE} --poll-interval 10ms`.split(' '), {runtime})
    expect(exitCode, stderr).to.equal(0)
    expect(names()).to.have.members(['debian-13', 'web'])
  })

  it('builds every image of the catalog', async () => {
    for (const {name} of officialImages()) {
      const {exitCode, stderr} = await server.run(`template build ${name}`)
      expect(exitCode, stderr).to.equal(0)
    }
  }).timeout(180_000)

  it('names similar images of the catalog', async () => {
    expect((await server.run('vm create web debian')).json().error.hint).to.contain('debian-12, debian-13')
  })

  it('still downloads a container template that has the name of a built VM template', async () => {
    await server.run('template build debian-12')
    expect((await server.run('lxc create dns debian-12')).exitCode).to.equal(0)
  })

  it('boots neither with --no-agent nor an image that has the agent', async () => {
    const starts = recordStarts()
    await server.run('template build debian-13 --no-agent')
    await server.run('template build rocky-9')
    await server.run('template build opensuse-16.1')
    expect(names()).to.have.members(['debian-13', 'rocky-9', 'opensuse-16.1'])
    expect(starts).to.deep.equal([])
  })

  it('applies --user-data to a template, which a refresh then refuses to lose', async () => {
    await server.run('template build debian-13 --user-data -', '#cloud-config\nwrite_files: [{path: /a, content: b}]')
    await server.run(`${CREATE} --start`)
    expect((await server.run('vm exec web -- cat /a')).json().stdout).to.equal('b')
    const [{error}] = (await server.run('template refresh --older-than 1ms')).json().results
    expect(error.details.reason).to.equal('has-user-data')
  })

  it('a dry run shows the build, and then the settings of the VM', async () => {
    const {stdout} = await server.cluster.run(`${CREATE} --cores 3 --dry-run`.split(' '))
    expect(stdout).to.match(/^would build template [^]*would then create web, .*\n\nCPUs +3\n/)
    expect(stdout).not.to.contain('--node')
  })

  for (const [line, exitCode] of [
    [`${CREATE} --dry-run`, 0],
    [`${CREATE} --no-download`, 5],
    ['vm create web debian', 5],
    [`${CREATE} --disk-size 5GiB`, 2],
    [`${CREATE} --ip nonsense`, 2],
    [`${CREATE} --memory 900GiB --start`, 8],
  ] as const) {
    it(`builds nothing for ${line}`, async () => {
      expect((await server.run(line)).exitCode).to.equal(exitCode)
      expect(server.writes()).to.deep.equal([])
    })
  }

  it('builds nothing if the template may be hidden from the login', async () => {
    await server.cluster.stop()
    server = await NewServer.start(withRoles({'/': 'Administrator', '/vms': 'NoAccess'}))
    expect((await server.run(CREATE)).json().error)
      .to.include({exitCode: 5})
      .and.property('hint')
      .contains('hidden')
  })

  it('builds nothing if the template may be on an offline node', async () => {
    const data = [
      {type: 'node', id: 'node/pve2', node: 'pve2', status: 'offline'},
      {type: 'qemu', id: 'qemu/9000', node: 'pve2', status: 'unknown', vmid: 9000},
    ]
    const answer = {status: 200, reason: 'OK', body: JSON.stringify({data})}
    server.cluster.intercept = (request) => (request.path === '/cluster/resources' ? {answer} : undefined)
    expect((await server.run(CREATE)).json().error.hint).to.contain('It may be on an offline node')
  })

  it('gives up after ten minutes or --timeout, and leaves nothing', async () => {
    await server.cluster.simulator.faults.add({kind: 'cloud-init-hang'})
    let attempts = 0
    server.cluster.intercept = (request) => {
      if (request.path.endsWith('/agent/exec')) server.skippedMs = ++attempts * 11 * 60_000
      return undefined
    }

    expect((await server.run(CREATE)).json().error.message).to.contain('guest agent did not answer')
    expect(attempts).to.equal(1)
    expect((await server.run(`${CREATE} --timeout 30m`)).json().error.message).to.contain('guest agent did not answer')
    expect(attempts).to.equal(1 + 3)
    expect([...names(), ...server.files()]).to.deep.equal([])
  })

  it("shows the console's last lines if the agent cannot be installed", async () => {
    await server.cluster.simulator.faults.add({kind: 'install-fail'})
    const {exitCode, stderr} = await server.cluster.run(['proxmox', 'template', 'build', 'debian-13'])
    expect(exitCode).to.equal(11)
    expect(stderr).to.contain('Unable to locate package').and.contain('--vlan')
    expect([...names(), ...server.files()]).to.deep.equal([])
  })

  it('ends when the console shows only that the first boot failed', async () => {
    const {faults, world} = server.cluster.simulator
    await faults.add({kind: 'install-fail'})
    server.cluster.intercept = (request) => {
      const [guest] = server.guests()
      if (!request.path.endsWith('/termproxy') || !guest?.run?.cloudInit) return undefined

      const cloudInit = {...guest.run.cloudInit, output: []}
      world.store.of('guests').update(guest.vmid, {run: {...guest.run, cloudInit}})
      return undefined
    }

    const {exitCode, stderr} = await server.cluster.run(['proxmox', 'template', 'build', 'debian-13'])
    expect(exitCode).to.equal(11)
    expect(stderr).to.contain('the first boot failed').and.contain('--vlan')
    expect([...names(), ...server.files()]).to.deep.equal([])
  })

  it('ends with one template if two commands start to build at once', async () => {
    const waiting: (() => void)[] = []
    const holdRequest = () =>
      new Promise<void>((resolve) => {
        if (waiting.push(resolve) >= 2) for (const release of waiting) release()
      })
    server.cluster.intercept = (request) =>
      request.method === 'POST' && request.path.endsWith('/qemu') ? {holdRequest} : undefined
    const create = (name: string) => runProcess(['vm', 'create', name, 'debian-13'], server.cluster.env)
    for (const {exitCode, stderr} of await Promise.all([create('a'), create('b')])) expect(exitCode, stderr).to.equal(0)

    expect(names()).to.have.members(['a', 'b', 'debian-13'])
    expect(server.files()).to.deep.equal([])
  }).timeout(180_000)

  it('cleans up after kill -9', async () => {
    await killDuringBoot()
    const {exitCode, stderr} = await server.run(`${CREATE} ${NETWORK}`)
    expect(exitCode, stderr).to.equal(0)
    expect(names()).to.have.members(['web', 'debian-13'])
    expect(server.files()).to.deep.equal([])
  }).timeout(180_000)

  it("leaves another machine's build alone until it has expired", async () => {
    await killDuringBoot()
    const expireAt = (expiresMs: number) => {
      const config = server.config('debian-13')
      const origin = readOrigin(config['description'], 9000)!
      const unfinished = {...origin.unfinished!, build: {builder: 'other.1', expiresMs, ownsImage: true}}
      const description = withOrigin('', 9000, {...origin, unfinished})
      server.cluster.simulator.world.store.of('guests').update(9000, {config: {...config, description}})
    }

    expireAt(Number.MAX_SAFE_INTEGER)
    expect((await server.run('template build debian-13')).json().error.message).to.contain('another command')
    expect((await server.run(`${CREATE} --timeout 100ms`)).exitCode).to.equal(124)
    expireAt(0)
    expect((await server.run('template build debian-13')).exitCode).to.equal(0)
    expect(names()).to.deep.equal(['debian-13'])
  }).timeout(180_000)
})
