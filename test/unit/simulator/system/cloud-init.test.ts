import {expect} from 'chai'
import {checksumIn} from '../../../../src/domain/file/checksum-file.js'
import {cloudInitVerdict} from '../../../../src/domain/guest-config/cloud-init-status.js'
import {AGENT_INSTALL_FAILED, CLOUD_INIT_RESULT} from '../../../../src/domain/guest-config/seed-scripts.js'
import {errorsInResult} from '../../../../src/domain/guest-config/seed-status.js'
import {seedImage} from '../../../../src/domain/guest-config/seed.js'
import {parseUserData} from '../../../../src/domain/guest-config/user-data.js'
import {officialImages} from '../../../../src/domain/template/image-catalog.js'
import {isoImage} from '../../../../src/domain/text/iso9660.js'
import {execute} from '../../../../src/simulator/qemu/agent/agent.js'
import {checksumListAt} from '../../../../src/simulator/storage/cloud-images.js'
import {readSeed} from '../../../../src/simulator/storage/seed-image.js'
import {openApiWorld, type ApiWorld} from '../../../helpers/proxmox/api-world.js'
import {expectOk} from '../../../helpers/result.js'

const NODE = '/nodes/pve1'
const VM = `${NODE}/qemu/100`
const SEED = 'local:iso/seed.iso'
const APPENDS = '#cloud-config\nwrite_files: [{path: /etc/a.conf, content: x, append: true}]\n'

describe('cloud images and cloud-init in the simulator', () => {
  let api: ApiWorld

  beforeEach(() => {
    api = openApiWorld('empty', {version: '9.2', user: 'root@pam', time: 'stepped'})
  })

  afterEach(() => api.close())

  /** Advances the clock until the work has ended. */
  async function finish<T>(work: Promise<T>): Promise<T> {
    const ended = work.then(() => true)
    while (!(await Promise.race([ended, Promise.resolve(false)]))) await api.world.clock.advance(1)
    return work
  }

  async function task(path: string, params = {}): Promise<void> {
    expect(await finish(api.task('POST', path, params))).to.equal('OK')
  }

  async function create(name = 'debian-13', options: Record<string, string> = {ipconfig0: 'ip=dhcp'}): Promise<void> {
    const {url} = officialImages().find((image) => image.name === name)!
    await task(`${NODE}/storage/local/download-url`, {url, content: 'import', filename: 'image.qcow2'})
    const drives = {scsi0: 'data:0,import-from=local:import/image.qcow2', ide2: 'data:cloudinit'}
    await task(`${NODE}/qemu`, {
      vmid: 100,
      agent: '1',
      serial0: 'socket',
      net0: 'virtio,bridge=vmbr0',
      ...drives,
      ...options,
    })
  }

  const dump = (type: string, user?: string): Promise<string> => api.call('GET', `${VM}/cloudinit/dump`, {type}, user)

  async function attachSeed(text: string, installsAgent = true, isTemplate = false): Promise<void> {
    const userData = expectOk(await parseUserData(text, 'stdin'))
    const generated = {user: await dump('user'), network: await dump('network'), meta: await dump('meta')}
    await finish(api.uploadIso('seed.iso', seedImage({userData, installsAgent, isTemplate}, generated)))
    await api.call('PUT', `${VM}/config`, {ide2: `${SEED},media=cdrom`})
  }

  async function boot(seconds = 60, vm = VM): Promise<void> {
    await task(`${vm}/status/shutdown`)
    await task(`${vm}/status/start`)
    await api.world.clock.advance(seconds)
  }

  async function exec(...words: string[]) {
    const started = await execute(api.world, 'pve1', 100, words, undefined)
    return api.call('GET', `${VM}/agent/exec-status`, started as {pid: number})
  }

  const agentAnswers = async () => (await finish(api.failure('POST', `${VM}/agent/ping`))) === 'no failure'
  const result = () => exec('/bin/sh', '-c', CLOUD_INIT_RESULT)
  const errors = async () => errorsInResult((await result())['out-data'])
  const status = async () => cloudInitVerdict((await exec('cloud-init', 'status', '--long'))['out-data']).state

  it('every built-in image matches its published checksum', async () => {
    for (const {checksum, name, url} of officialImages()) {
      const {filename} = await api.call('GET', `${NODE}/query-url-metadata`, {url})
      const list = checksumListAt(checksum.kind === 'list' ? checksum.url : '')!
      const {algorithm, value} = expectOk(checksumIn(list, [filename], name))
      const file = {url, content: 'import', filename: `${name}.qcow2`}
      await task(`${NODE}/storage/local/download-url`, {...file, checksum: value, 'checksum-algorithm': algorithm})
    }
  })

  it('a healthy VM with ciuser is degraded, which counts as done', async () => {
    await create('debian-13', {ipconfig0: 'ip=dhcp', ciuser: 'ops'})
    await attachSeed('#cloud-config\n')
    await boot()
    const answer = await exec('cloud-init', 'status', '--long')
    expect(answer.exitcode).to.equal(2)
    expect(answer['out-data']).to.contain('degraded done')
    expect(await status()).to.equal('met')
  })

  it('Debian has a small disk and no agent', async () => {
    await create()
    await boot()
    expect((await api.call('GET', `${VM}/config`)).scsi0).to.contain('size=3G')
    expect(await agentAnswers()).to.equal(false)
  })

  it('the agent of Rocky Linux refuses commands and files', async () => {
    await create('rocky-9')
    await boot()
    const info = await api.call('GET', `${VM}/agent/info`)
    expect(info.result.supported_commands).to.deep.include({
      name: 'guest-exec',
      enabled: false,
      'success-response': true,
    })
    expect(await api.failure('GET', `${VM}/agent/file-read`, {file: '/a'})).to.contain('has been disabled')
  })

  it('only a NIC with ipconfig gets an address', async () => {
    await create('fedora-44', {net1: 'virtio,bridge=vmbr0', ipconfig1: 'ip=dhcp'})
    await boot()
    expect((await dump('network')).match(/eth\d/g)).to.deep.equal(['eth1'])
    const [, eth0, eth1] = (await api.call('GET', `${VM}/agent/network-get-interfaces`)).result
    expect(eth0).not.to.have.property('ip-addresses')
    expect(eth1).to.have.property('ip-addresses')
  })

  it('the password and the drive need VM.Config.Cloudinit', async () => {
    await create()
    await api.call('PUT', `${VM}/config`, {cipassword: 'secret'})
    await api.call('POST', '/access/roles', {roleid: 'Media', privs: 'VM.Audit,VM.Config.CDROM'})
    await api.call('PUT', '/access/acl', {path: '/vms/100', users: 'automation@pve', roles: 'Media'})
    expect(await dump('user')).to.contain('password: $5$')
    expect(await dump('user', 'automation@pve')).to.contain('password: ***')
    const refusal = await api.failure('PUT', `${VM}/config`, {ide2: 'none,media=cdrom'}, 'automation@pve')
    expect(refusal).to.contain('VM.Config.Cloudinit')
  })

  it('the installed agent answers before cloud-init has finished', async () => {
    await create()
    await attachSeed(APPENDS)
    await boot(15)
    expect(await agentAnswers()).to.equal(false)
    await api.world.clock.advance(12)
    expect((await result()).exitcode).to.equal(75)
    expect(await status()).to.equal('pending')
    await api.world.clock.advance(10)
    expect(await errors()).to.deep.equal([])
  })

  it("the seed's status waits for a reboot, unlike cloud-init's", async () => {
    await create()
    await attachSeed('#cloud-config\npower_state: {mode: reboot}\n')
    await boot(45)
    expect([await status(), (await result()).exitcode]).to.deep.equal(['met', 75])
    await api.world.clock.advance(30)
    expect(await errors()).to.deep.equal([])
  })

  it('a seed runs once, and again after the clean-up of a template', async () => {
    await create()
    await attachSeed(APPENDS)
    await boot()
    await boot()
    expect((await exec('cat', '/etc/a.conf'))['out-data']).to.equal('x')
    await attachSeed(APPENDS, true, true)
    await boot()
    await boot()
    expect((await exec('cat', '/etc/a.conf'))['out-data']).to.equal('xx')
  })

  it('the drive returns while the VM runs, and clones keep the agent and the files', async () => {
    await create()
    await attachSeed(APPENDS)
    expect(JSON.stringify(await api.call('GET', `${NODE}/storage/data/content`))).not.to.contain('cloudinit')
    await boot()
    await api.call('PUT', `${VM}/config`, {ide2: 'data:cloudinit'})
    expect((await api.call('GET', `${VM}/config`, {current: 1})).ide2).to.contain('vm-100-cloudinit')
    await task(`${VM}/status/shutdown`)
    await task(`${VM}/template`)
    await task(`${VM}/clone`, {newid: 101})
    await boot(60, `${NODE}/qemu/101`)
    expect((await api.call('GET', `${NODE}/qemu/101/agent/file-read`, {file: '/etc/a.conf'})).content).to.equal('x')
  })

  for (const [commands, isStarted] of [
    ['[]', false],
    ['[[systemctl, enable, --now, qemu-guest-agent]]', true],
  ] as const) {
    it(`the package of the agent with runcmd: ${commands}`, async () => {
      await create()
      await attachSeed(`#cloud-config\npackages: [qemu-guest-agent]\nruncmd: ${commands}`, false)
      await boot()
      expect(await agentAnswers()).to.equal(isStarted)
      await boot()
      expect(await agentAnswers()).to.equal(true)
    })
  }

  for (const [text, fails] of [
    ['#cloud-config\nruncmd: ["false"]', true],
    ['#cloud-config\nruncmd: ["false", echo]', false],
    ['#!/bin/sh\nset -eu\nfalse\necho', true],
    ['## template: jinja\n#!/bin/sh\nexit 3\necho', true],
    ['#!/bin/sh\nexit 0\nfalse', false],
  ] as const) {
    it(`${JSON.stringify(text)} ${fails ? 'fails, which only the seed remembers after a reboot' : 'succeeds'}`, async () => {
      await create()
      await attachSeed(text)
      await boot()
      expect(String(await errors())).to.match(fails ? /scripts-user.*Runparts: 1 failures/ : /^$/)
      expect(await status()).to.equal(fails ? 'impossible' : 'met')
      await boot()
      expect(await status()).to.equal('met')
      expect(await errors()).to.have.length(fails ? 1 : 0)
    })
  }

  for (const [problem, options] of Object.entries({
    ipconfig: {},
    'a link': {ipconfig0: 'ip=dhcp', net0: 'virtio,bridge=vmbr0,link_down=1'},
  })) {
    it(`the agent is not installed without ${problem}`, async () => {
      await create('debian-13', options)
      await attachSeed(APPENDS)
      await boot()
      expect(await agentAnswers()).to.equal(false)
    })
  }

  it('with install-fail, the seed reports the failure on the console', async () => {
    api.world.store.of('faults').put('f1', {id: 'f1', spec: {kind: 'install-fail'}})
    await create()
    await attachSeed(APPENDS)
    await boot(10)
    const {port, ticket, user} = await api.call('POST', `${VM}/termproxy`)
    const stream = api.world.consoles.ports.connect('pve1', Number(port))!
    let shown = ''
    stream.on('data', (bytes) => {
      shown += String(bytes)
    })
    stream.write(`${user}:${ticket}\n`)
    await api.world.clock.advance(60)
    expect(shown).to.contain(AGENT_INSTALL_FAILED)
    expect(shown, 'a line from before the connection').not.to.contain("running 'init'")
    expect(await agentAnswers()).to.equal(false)
  })

  it('with cloud-init-hang, there is never a result', async () => {
    api.world.store.of('faults').put('f1', {id: 'f1', spec: {kind: 'cloud-init-hang', vmid: 100}})
    await create('fedora-44')
    await boot(600)
    expect((await result()).exitcode).to.equal(75)
  })

  it('a VM without a drive or a seed has no cloud-init', async () => {
    await create('fedora-44', {ide2: 'none,media=cdrom'})
    await boot()
    expect((await result()).exitcode).to.equal(69)
  })

  it('only a complete image with the label cidata is a seed', () => {
    const files = {'user-data': 'abc'}
    const image = isoImage('cidata', files)
    expect(readSeed(image)).to.deep.equal(files)
    expect(readSeed(image.subarray(0, image.indexOf('abc') + 1))).to.equal(undefined)
    expect(readSeed(isoImage('other', files))).to.equal(undefined)
  })
})
