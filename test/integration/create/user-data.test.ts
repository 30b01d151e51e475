import {expect} from 'chai'
import {Tty} from '../../../src/simulator/console/tty.js'
import {NewServer, withRoles} from '../../helpers/proxmox/new-server.js'

const SECRET = 'tskey-hunter2'
const SETUP = `#cloud-config\nwrite_files:\n  - {path: /etc/token, content: ${SECRET}, append: true}\n`
const FAILING = '#!/bin/sh\nexit 3\n'
const CREATE = 'vm create web debian-12 --user-data -'
const BROKEN = {answer: {status: 500, reason: 'input/output error', body: ''}}

describe('vm create --user-data', () => {
  let server: NewServer

  beforeEach(async () => {
    server = await NewServer.start()
    expect((await server.run('template build debian-12 --no-agent')).exitCode).to.equal(0)
    server.cluster.requests.length = 0
  })

  afterEach(() => server.cluster.stop())

  const token = async (name: string) => (await server.run(`vm exec ${name} -- cat /etc/token`)).json().stdout

  it('applies the file, installs the agent, and leaves an ordinary VM', async () => {
    const {exitCode, json, stderr, stdout} = await server.run(`${CREATE} --user ops --debug`, SETUP)
    expect(exitCode, stdout).to.equal(0)
    expect(json()).to.include({status: 'running'}).and.have.property('address')
    expect(stdout + stderr).not.to.contain(SECRET)
    expect(await token('web')).to.equal(SECRET)
    expect(server.config('web')['scsi30']).to.contain('-cloudinit')
    expect(server.config('web')['description']).not.to.contain('unfinished')
    expect(server.files()).to.deep.equal([])
  })

  it("makes the file's user the cloud-init user, also in the clones of a template", async () => {
    const file = '#cloud-config\nusers: [ann]\nfqdn: shop.example\n'
    expect((await server.run(CREATE, file)).json().warnings.join()).to.contain('fqdn will not last')
    await server.run('template build debian-12 --name base --user-data -', file)
    await server.run('vm create copy base')
    expect([server.config('web')['ciuser'], server.config('copy')['ciuser']]).to.deep.equal(['ann', 'ann'])
  })

  it('merges a MIME message, and deletes its seed', async () => {
    const file = `Content-Type: multipart/mixed; boundary=b\n\n--b\nContent-Type: text/cloud-config\n\n${SETUP}\n--b--\n`
    expect((await server.run(`${CREATE} --user ops`, file)).exitCode).to.equal(0)
    expect(await token('web')).to.equal(SECRET)
    expect(server.files()).to.deep.equal([])
  })

  it('gives each VM of --count its own seed', async () => {
    expect((await server.run(`${CREATE} --count 2`, SETUP)).exitCode).to.equal(0)
    expect([await token('web-1'), await token('web-2')]).to.deep.equal([SECRET, SECRET])
    expect(server.files()).to.deep.equal([])
  })

  it('reports errors of cloud-init, also to a retry after a reboot', async () => {
    const {exitCode, json} = await server.run(CREATE, FAILING)
    expect(exitCode).to.equal(10)
    expect(json().error.message).to.contain('scripts-user')
    expect(json().error.hint).to.contain('cloud-init-output.log').and.not.contain('--if-not-exists')
    expect(server.files()).to.deep.equal([])
    await server.run('vm reboot web')
    expect((await server.run(`${CREATE} --if-not-exists`, FAILING)).json().error.message).to.contain(
      'cloud-init failed',
    )
  })

  for (const [flags, file, reason] of [
    ['--cores 1', '#cloud-config\na: [\n', 'invalid YAML'],
    ['--os-type win11', SETUP, 'Windows'],
    ['--user ops', 'version: v1alpha1\n', 'no effect'],
    ['--user ops', '#cloud-config\nuser: ann\n', 'differs'],
    ['--password-stdin', SETUP, 'stdin'],
    ['--no-wait', SETUP, '--no-wait'],
  ] as const) {
    it(`changes nothing if it refuses because of ${reason}`, async () => {
      const {exitCode, json} = await server.run(`${CREATE} ${flags}`, file)
      expect(json().error.message).to.contain(reason)
      expect(exitCode).to.equal(2)
      expect(server.writes()).to.deep.equal([])
    })
  }

  it('refuses a template with cicustom', async () => {
    await server.run('vm config set debian-12 cicustom=vendor=local:snippets/a.yaml')
    expect((await server.run(CREATE, SETUP)).json().error.message).to.contain('cannot be used with cicustom')
    expect(server.guests()).to.have.length(1)
  })

  it('creates nothing if the login could not delete the seed', async () => {
    await server.cluster.stop()
    server = await NewServer.start(withRoles({'/': 'Administrator', '/storage': 'PVEDatastoreUser'}))
    const {exitCode, json} = await server.run('vm create web --empty --user-data -', SETUP)
    expect(exitCode).to.equal(4)
    expect(json().error.details.privileges).to.include('Datastore.Allocate')
    expect(server.writes()).to.deep.equal([])
  })

  for (const [source, logCommand] of [
    ['debian-12', /vm exec \d+ -- tail/],
    ['debian-12 --no-agent', /vm ssh \d+ -- sudo tail/],
    ['fedora-44', /vm ssh \d+ -- sudo tail/],
    ['rocky-9', /vm ssh \d+ -- sudo tail/],
  ] as const) {
    it(`reports a failed script on ${source}, deletes the seed, and suggests a command that works there`, async () => {
      const {exitCode, json} = await server.run(`vm create web ${source} --user-data -`, FAILING)
      expect(exitCode).to.equal(10)
      expect(json().error.hint).to.match(logCommand)
      expect(server.files()).to.deep.equal([])
    })
  }

  for (const image of ['fedora-44', 'rocky-9']) {
    it(`builds and clones ${image} with user data, although its agent may not run cloud-init`, async () => {
      expect((await server.run(`template build ${image} --user-data -`, SETUP)).exitCode).to.equal(0)
      expect((await server.run(`vm create web ${image} --user-data - --wait-for cloud-init`, SETUP)).exitCode).to.equal(
        0,
      )
      expect(server.files()).to.deep.equal([])
      expect((await server.run('vm wait web --for cloud-init')).stdout).to.contain('-- sudo cloud-init status --wait')
    })
  }

  it('builds no template if the agent forbids commands and the console stays silent', async () => {
    server.cluster.intercept = ({path}) => {
      const vm = server.guests().find(({vmid}) => path.endsWith(`/${vmid}/agent/exec`))
      if (vm?.run === undefined) return undefined

      server.cluster.simulator.world.consoles.terminalOf(vm.vmid, vm.run.startedAt, () => new Tty(undefined, false))
      server.skippedMs += 31_000
      return undefined
    }

    const {stdout} = await server.run('template build rocky-9 --user-data -', SETUP)
    expect(stdout).to.contain('neither the guest agent nor the serial console')
    expect(server.guests()).to.have.length(1)
    expect(server.files()).to.deep.equal([])
  })

  for (const [title, template, file] of [
    ['another format', 'debian-12', 'version: v1alpha1\n'],
    ['an unreadable agent and console', 'rocky-9', SETUP],
  ]) {
    it(`keeps the seed of ${title} until the VM is deleted`, async () => {
      server.cluster.intercept = ({path}) => (path.endsWith('/termproxy') ? BROKEN : undefined)
      const {json} = await server.run(`vm create web ${template} --user-data -`, file)
      expect(json().warnings.join()).to.contain('stays attached')
      expect(server.config('web')['scsi30']).to.contain(server.files()[0])
      expect((await server.run('vm clone web copy')).json().error.message).to.contain('seed image')
      expect((await server.run('vm delete web --force --yes')).exitCode).to.equal(0)
      expect(server.files()).to.deep.equal([])
    })
  }

  it('prints commands that remove a kept seed', async () => {
    const {json} = await server.run(CREATE, 'version: v1alpha1\n')
    const [, eject, remove] = /proxmox (vm config .*) && homelab proxmox (.*)/.exec(json().warnings[0])!
    expect((await server.run(eject!)).exitCode).to.equal(0)
    expect((await server.run(`${remove} --yes`)).exitCode).to.equal(0)
    expect(server.files()).to.deep.equal([])
  })

  it('applies the file exactly once and leaves no seed, whichever write fails before --if-not-exists', async () => {
    let failures = 0
    for (let exitCode = -1; exitCode !== 0; failures++) {
      let writes = 0
      server.cluster.intercept = ({method, path}) =>
        method !== 'GET' && !/agent|termproxy/.test(path) && writes++ >= failures ? BROKEN : undefined
      ;({exitCode} = await server.run(CREATE, SETUP))
      server.cluster.intercept = undefined
      const again = await server.run(`${CREATE} --if-not-exists`, SETUP)
      expect(again.exitCode, again.stderr).to.equal(0)
      expect(await token('web')).to.equal(SECRET)
      expect(server.files()).to.deep.equal([])
      await server.run('vm delete web --force --yes')
    }

    expect(failures).to.be.above(6)
  })

  for (const [moment, suffix] of [
    ['starts it', '/status/start'],
    ['waits for cloud-init', '/agent/exec'],
    ['ejects the seed', '/config'],
  ] as const) {
    it(`succeeds if a second pipeline finishes the VM while the first ${moment}`, async () => {
      const line = `${CREATE} --if-not-exists`
      let secondExitCode: number | undefined
      let isStarted = false
      const runSecond = async () => {
        secondExitCode = (await server.run(line, SETUP)).exitCode
      }

      server.cluster.intercept = ({method, path}) => {
        isStarted ||= path.endsWith('/status/start')
        if (!isStarted || method !== 'POST' || !path.endsWith(suffix)) return undefined

        server.cluster.intercept = undefined
        return {holdRequest: runSecond}
      }

      const first = await server.run(line, SETUP)
      expect([first.exitCode, secondExitCode], first.stderr).to.deep.equal([0, 0])
      expect(await token('web')).to.equal(SECRET)
      expect(server.config('web')['description']).not.to.contain('unfinished')
      expect(server.files()).to.deep.equal([])
    })
  }

  it('does not finish a VM without its file, or one that was started without it', async () => {
    server.cluster.intercept = ({path}) => (path.endsWith('/cloudinit/dump') ? BROKEN : undefined)
    await server.run(CREATE, SETUP)
    server.cluster.intercept = undefined
    expect((await server.run('vm create web debian-12 --if-not-exists')).exitCode).to.equal(6)
    await server.run('vm start web')
    expect((await server.run(`${CREATE} --if-not-exists`, SETUP)).exitCode).to.equal(6)
  })
})
