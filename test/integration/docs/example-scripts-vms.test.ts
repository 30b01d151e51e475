import {execFileSync} from 'node:child_process'
import {once} from 'node:events'
import http from 'node:http'
import type {AddressInfo} from 'node:net'
import {gzipSync} from 'node:zlib'
import {expect} from 'chai'
import {untilHangup} from '../../../src/simulator/console/login-shell.js'
import {Tty} from '../../../src/simulator/console/tty.js'
import {volumeKey} from '../../../src/simulator/kernel/state.js'
import {ExampleScripts, SSH_KEY} from '../../helpers/cli/example-scripts.js'

const RAW = Buffer.alloc(65_536, 7)
const QCOW2 = Buffer.concat([Buffer.from('514649fb', 'hex'), RAW])
const USER_DATA = '#cloud-config\npackages: [git]\nwrite_files: [{path: /etc/setup, content: done, append: true}]\n'

/** Stands in for OpenWrt's shell, and copies committed settings to `saved`. */
async function uciShell(tty: Tty, saved: Record<string, string>): Promise<void> {
  const staged: Record<string, string> = {}
  for (let line = await tty.read(); line.kind === 'text'; line = await tty.read()) {
    for (const command of line.text.split(' && ')) {
      const [, verb, key = '', value = ''] = command.split(/[ =]/)
      if (verb === 'set') staged[key] = value
      if (verb === 'commit') Object.assign(saved, staged)
      if (verb === 'show') tty.write(`${key}='${staged[key]}'\n`)
    }
  }
}

describe('example scripts that create VMs', () => {
  let scripts: ExampleScripts
  let web: http.Server
  let download: Buffer
  let downloads = 0

  before(async () => {
    web = http.createServer((_request, response) => {
      downloads++
      response.end(download)
    })
    await once(web.listen(0, '127.0.0.1'), 'listening')
  })

  after(() => {
    web.closeAllConnections()
    web.close()
  })

  beforeEach(async () => {
    scripts = await ExampleScripts.start({fixture: 'home'})
    scripts.home.write('setup.yaml', USER_DATA)
  })

  afterEach(() => scripts.stop())

  const named = (prefix: string) => scripts.guests().filter(({config}) => String(config['name']).startsWith(prefix))
  const vm = (name: string) => scripts.guests().find(({config}) => config['name'] === name)!
  const volumes = () => scripts.cluster.simulator.world.store.of('volumes')
  const volume = (id: unknown) => [...volumes().values()].find(({volid}) => volid === id)
  const xz = (input: Buffer) => execFileSync('xz', ['-1c'], {input})

  function publish(name: string, content: Buffer): string {
    download = content
    return `http://127.0.0.1:${(web.address() as AddressInfo).port}/${name}`
  }

  async function homelab(line: string): Promise<string> {
    const {exitCode, stderr, stdout} = await scripts.cluster.run(['proxmox', ...line.split(' ')])
    expect(exitCode, stderr).to.equal(0)
    return stdout
  }

  /** The second run must change and transfer nothing. */
  async function runTwice(...script: Parameters<ExampleScripts['run']>): Promise<void> {
    const state = () => ({
      downloads,
      guests: scripts.guests(),
      transfers: scripts.cluster.requests.filter(({path}) => /(?:upload|download-url)$/.test(path)),
      volumes: structuredClone([...volumes().values()]),
    })
    await scripts.run(...script)
    const first = state()
    await scripts.run(...script)
    expect(state()).to.deep.equal(first)
  }

  it('ubuntu-template builds a template whose clones have an agent', async () => {
    await runTwice('ubuntu-template', {args: ['setup.yaml']})
    const {config} = vm('ubuntu-base')
    expect(config).to.include({template: 1, bios: 'ovmf', ciuser: 'ops', sshkeys: encodeURIComponent(SSH_KEY)})
    expect(Number(config['memory'])).to.equal(1024)
    expect(config['ipconfig0']).to.contain('ip=dhcp')
    expect(config['efidisk0']).not.to.contain('pre-enrolled-keys=1')
    expect(config['scsi0']).to.contain('size=8G')
    await homelab('vm create copy 8200 --start')
    expect(await homelab('vm ip copy')).to.match(/^[\d.]+\n$/)
    expect(await homelab('vm exec copy -- hostname')).to.equal('copy\n')
    expect(await homelab('vm exec copy -- cat /etc/setup')).to.equal('done')
  })

  it('talos-cluster replaces its six VMs and no others', async () => {
    const others = scripts.guests()
    const disks = () => [...volumes().values()].filter(({vmid = 0}) => vmid >= 801 && vmid <= 806)
    await homelab(`iso upload ${scripts.home.write('downloads/metal-amd64.iso', 'talos')}`)
    await scripts.run('talos-cluster')
    for (const disk of disks()) volumes().update(volumeKey(disk), {notes: 'old'})

    await scripts.run('talos-cluster')
    await scripts.run('talos-cluster', {env: {ISO: 'missing.iso'}, exitCode: 5})

    expect(disks().map(({notes}) => notes)).to.deep.equal(Array.from({length: 9}))
    expect(scripts.guests().filter(({config}) => config['tags'] !== 'talos-lab')).to.deep.equal(others)
    expect(named('talos').map(({vmid}) => vmid)).to.deep.equal([801, 802, 803, 804, 805, 806])
    for (const [index, mac] of ['01', '02', '03', '11', '12', '13'].entries()) {
      const {config, run} = named('talos')[index]!
      const isWorker = index >= 3
      expect(run).to.be.an('object')
      expect(config).to.include({onboot: 1, startup: isWorker ? 'order=2' : 'order=1'})
      expect(config['net0']).to.contain(`02:00:00:00:08:${mac}`).and.contain('tag=110')
      expect(config['ide2']).to.contain('metal-amd64.iso')
      expect('scsi1' in config).to.equal(isWorker)
    }
  })

  for (const VLAN of ['', '20']) {
    it(`kubernetes-nodes makes seven stopped clones with VLAN="${VLAN}"`, async () => {
      await runTwice('kubernetes-nodes', {env: {VLAN}})
      expect(named('k8s-').map(({vmid}) => vmid)).to.deep.equal([811, 812, 813, 814, 815, 816, 817])
      for (const [index, {config, run}] of named('k8s-').entries()) {
        expect(run).to.equal(undefined)
        expect(String(config['ipconfig0']).split(',')).to.have.members([`ip=192.0.2.${211 + index}/24`, 'gw=192.0.2.1'])
        expect(config['sshkeys']).to.equal(encodeURIComponent(SSH_KEY))
        expect(config['scsi0']).to.contain('size=30G').and.not.contain('base-')
        expect(Object.keys(config).filter((key) => key.startsWith('net'))).to.deep.equal(['net0'])
        expect(/tag=(\d+)/.exec(String(config['net0']))?.[1] ?? '').to.equal(VLAN)
      }
    })
  }

  for (const [USB_ID, usb0] of [
    ['', undefined],
    ['10c4:ea60', 'host=10c4:ea60'],
  ] as const) {
    it(`home-assistant starts a VM with USB_ID="${USB_ID}"`, async () => {
      await runTwice('home-assistant', {env: {IMAGE: publish('haos_ova.qcow2.xz', xz(QCOW2)), USB_ID}})
      const {config, run} = vm('haos')
      expect(run!.config['usb0']).to.equal(usb0)
      expect(config).to.include({bios: 'ovmf', onboot: 1})
      expect(Number(config['memory'])).to.equal(2048)
      expect(config['agent']).to.match(/^(?:enabled=)?1/)
      expect(config['efidisk0']).not.to.contain('pre-enrolled-keys=1')
      expect(config['scsi0']).to.contain('size=32G')
    })
  }

  it('windows-11 prepares a VM with three CD drives', async () => {
    const args = ['installer.iso', 'answers.iso']
    for (const file of args) scripts.home.write(file, file)

    await runTwice('windows-11', {args, env: {DRIVERS: publish('virtio-win.iso', RAW)}})
    const {config, run} = vm('windows-11')
    expect(run).to.equal(undefined)
    expect(config).to.include({bios: 'ovmf', cores: 4, cpu: 'host'})
    expect(Number(config['memory'])).to.equal(8192)
    expect(config['tpmstate0']).to.contain('version=v2.0')
    expect(config['scsi0']).to.contain('size=64G')
    expect(config['net0']).to.contain('firewall=1')
    expect(JSON.stringify(config).match(/(?<=:iso\/)[a-z]+/g)).to.have.members(['installer', 'answers', 'virtio'])
  })

  it('openwrt connects the router only after it has confirmed its address', async () => {
    const env = {IMAGE: publish('openwrt.img.gz', gzipSync(RAW)), BOOT_SILENCE: '10ms'}
    // The simulator's own console has no uci.
    expect((await scripts.run('openwrt', {env, exitCode: 1})).stderr).to.contain('did not confirm')
    expect(vm('openwrt').config).not.to.have.property('net0')

    const saved = {}
    const tty = new Tty(undefined, false)
    void untilHangup(uciShell(tty, saved))
    scripts.cluster.simulator.world.consoles.terminalOf = () => tty
    await runTwice('openwrt', {env})
    expect(saved).to.include({'network.lan.ipaddr': '198.51.100.1/24'})
    const {config} = vm('openwrt').run!
    expect(config['net0']).to.contain('bridge=vmbr1')
    expect(config['net1']).to.contain('bridge=vmbr0')
    expect(config).not.to.have.property('net2')
  })

  it('coreos-template builds a template with an executable hook', async () => {
    await homelab('storage set local --content iso,vztmpl,backup,import,snippets')
    const args = [scripts.home.write('hook.sh', '#!/bin/sh\n'), scripts.home.write('config.ign', '{}')]
    await runTwice('coreos-template', {args, env: {IMAGE: publish('coreos.qcow2.xz', xz(QCOW2))}})
    const {config} = vm('coreos')
    expect(config).to.include({template: 1})
    expect(JSON.stringify(config)).to.contain('-cloudinit')
    expect(volume(config['hookscript'])?.inside).to.include({executable: true})
    expect(volume(String(config['cicustom']).replace('vendor=', ''))?.volid).to.contain('coreos.ign')
  })

  it('ci-runner applies the user data once', async () => {
    await runTwice('ci-runner', {args: ['setup.yaml'], env: {IMAGE: publish('noble-cloudimg.img', QCOW2)}})
    expect(await homelab('vm exec runner -- cat /etc/setup')).to.equal('done')
  })
})
