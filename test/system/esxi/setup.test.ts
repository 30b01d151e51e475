import fs from 'node:fs'
import {expect} from 'chai'
import {parse} from 'yaml'
import {EsxiLab} from './lab.js'
import {PASSWORD} from './simulator.js'

const OTHER_FINGERPRINT = 'AB'.repeat(32)

describe('the setup of ESXi hosts', () => {
  const lab = new EsxiLab()
  const config = () => parse(lab.folder.read('homelab-autopilot.yaml'))
  const init = (...flags: readonly string[]): string[] => {
    const {address} = lab.proxy
    return ['init', '--yes', '--host', `esxi:root@${address}`, '--esxi-password-file', lab.at('password'), ...flags]
  }

  it('init adds the host and its VMs to a config file, and later only the new VMs', async () => {
    lab.folder.write('homelab-autopilot.yaml', `# mine\nbackup: {root: ${lab.at('backups')}, backend: files}\n`)
    const first = await lab.host.create('Web server')
    const twin = await lab.host.create('Web server', {folder: 'twin', isRunning: false})
    const invalid = await lab.host.create('broken\u009B')
    invalid.isInvalid = true
    const {stderr} = await lab.run(init('--esxi-fingerprint', lab.proxy.fingerprint.toLowerCase()))
    expect(stderr)
      .to.match(/reports broken.* as invalid/)
      .and.not.to.contain('\u009B')
    const {address, fingerprint} = lab.proxy
    expect(config().esxi_hosts).to.deep.equal([
      {name: 'esxi', address, user: 'root', password_file: lab.at('password'), fingerprint},
    ])
    const common = {type: 'esxi', esxi_host: 'esxi', vm: 'Web server'}
    expect(config().services).to.deep.equal([
      {...common, name: 'Web-server', uuid: first.uuid},
      {...common, name: 'Web-server-2', uuid: twin.uuid, health_checks: []},
    ])

    await lab.host.reconfigure(first, '<name>renamed</name>')
    await lab.host.create('db')
    expect((await lab.run('init --yes --host esxi:esxi')).json().added).to.deep.equal(['db'])
    expect(config().esxi_hosts).to.have.length(1)
    expect(lab.folder.read('homelab-autopilot.yaml'))
      .to.match(/^# mine/)
      .and.not.to.contain(PASSWORD)

    lab.proxy.requests.length = 0
    expect((await lab.run('check Web-server db')).json()).to.have.length(2)
    expect(
      lab.proxy.requests.filter(({method}) => method === 'Login'),
      'logins of two checks',
    ).to.have.length(1)
  })

  it('nothing is sent to a host whose certificate was not accepted or has changed', async () => {
    lab.configure({}, {host: {fingerprint: OTHER_FINGERPRINT}})
    expect(await lab.fails('backup run web', 3)).to.contain(`set fingerprint: ${lab.proxy.fingerprint}`)
    lab.configure({}, {host: {fingerprint: undefined}})
    expect(await lab.fails('stop web', 3)).to.contain('is not trusted')
    fs.rmSync(lab.at('homelab-autopilot.yaml'))
    expect(await lab.fails(init(), 3)).to.contain(`--esxi-fingerprint ${lab.proxy.fingerprint}`)
    expect(await lab.fails(init('--esxi-fingerprint', OTHER_FINGERPRINT), 3)).to.contain(
      'does not match --esxi-fingerprint',
    )
    expect(lab.proxy.requests).to.deep.equal([])
    expect(fs.existsSync(lab.at('homelab-autopilot.yaml'))).to.equal(false)
  })

  it('a wrong password is tried only once, so that ESXi does not lock the account', async () => {
    lab.folder.write('password', 'c0rrect no more')
    const file = JSON.parse(lab.folder.read('homelab-autopilot.yaml'))
    file.services = ['a', 'b', 'c'].map((name) => ({name, type: 'esxi'}))
    lab.folder.write('homelab-autopilot.yaml', JSON.stringify(file))
    expect(await lab.fails('start a b c', 4)).to.contain('wrong user or password')
    expect(lab.proxy.requests.filter(({method}) => method === 'Login')).to.have.length(1)
  })

  it('a VM is never guessed: equal names, another UUID and invalid VMs are reported', async () => {
    const vm = await lab.host.create('web')
    const twin = await lab.host.create('web', {folder: 'twin'})
    expect(await lab.fails('stop web', 6)).to.contain(`twin/web.vmx (uuid ${twin.uuid})`)
    lab.configure({uuid: twin.uuid.toUpperCase()})
    await lab.host.delete(twin)
    expect(await lab.fails('stop web', 5)).to.contain(`with uuid: ${vm.uuid}`)
    vm.isInvalid = true
    expect(await lab.fails('check web', 10)).to.contain('cannot check: the state of web is unknown')
    expect(vm.isRunning).to.equal(true)
  })

  it('stop never cuts the power of a guest without VMware Tools', async () => {
    const vm = await lab.host.create('web')
    vm.write('no system', 0)
    expect(await lab.fails('stop web', 7)).to.contain('Install VMware Tools')
    expect(vm.isRunning).to.equal(true)
  })

  it('recover keeps an existing VM, and brings back a deleted one from the kit alone', async () => {
    const vm = await lab.host.create('web')
    const {uuid} = vm
    vm.write('saved')
    lab.configure({}, {backup: {export_cluster: true}})
    await lab.backUp()
    await lab.run(['recovery-kit', '--to', lab.at('kit.yaml'), '--yes'])
    const bundles = fs
      .readdirSync(lab.at('backups/_cluster'))
      .map((name) => lab.folder.read(`backups/_cluster/${name}`))
    expect(bundles.join('')).to.contain('esxi_hosts').and.not.to.contain('c0rrect')

    vm.write('newer')
    const recover = ['recover', '--kit', lab.at('kit.yaml'), '--yes']
    expect((await lab.start(recover)).stdout)
      .to.contain('the guest exists')
      .and.not.to.contain('Not recovered')
    expect(lab.host.vm('web').read()).to.equal('newer')
    await lab.host.delete(vm)
    await lab.run(recover)
    expect(lab.host.vm('web')).to.include({isRunning: true, uuid})
    expect(lab.host.vm('web').read()).to.equal('saved')
  })
})
