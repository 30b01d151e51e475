import {expect} from 'chai'
import {nodeCommand} from '../../../src/domain/shell/node-commands.js'
import {DeployedLab} from '../../helpers/autopilot/deployed-lab.js'
import {NODE, playScenario, SCENARIOS} from '../../helpers/autopilot/gate-scenarios.js'
import {PUBLIC_KEY} from '../../helpers/autopilot/gate.js'

const DNS = {name: 'dns', type: 'lxc', backup: false}
const UPDATED = {...DNS, update: {strategy: 'apt', watch: '0s'}}
const NAS = {name: 'nas', type: 'host', host: 'root@nas', backup: false}

describe('the SSH key of a deployed autopilot', () => {
  let lab: DeployedLab
  beforeEach(async () => {
    lab = await DeployedLab.start({pveVersion: '9.2'})
  })
  afterEach(() => lab.stop())

  const configure = (settings: object) => lab.laptop.write('homelab-autopilot.yaml', JSON.stringify(settings))
  const guests = () => lab.cluster.simulator.world.store.of('guests')
  const change = (vmid: number, config: object) =>
    guests().update(vmid, {config: {...guests().get(vmid)!.config, ...config}})
  const mayEnter = (vmid: number) => lab.allows(NODE, nodeCommand('runInContainer', vmid, 'id'))

  for (const scenario of SCENARIOS) {
    it(`the deployed key allows the operations of a configuration with ${scenario.title}, and no others`, () =>
      playScenario(lab, scenario))
  }

  it('the deployed key is limited to the subnet of a container with DHCP, or to its static address', async () => {
    configure({deploy: {ssh_from: ['203.0.113.7']}, services: [UPDATED, NAS]})
    const {vmid} = (await lab.deploy()).json()
    const key = `${PUBLIC_KEY} homelab-autopilot@autopilot`
    expect(lab.keyLines.get('nas')).to.equal(`restrict,from="192.0.2.0/24,203.0.113.7" ${key}`)
    change(vmid, {net0: 'name=eth0,bridge=vmbr0,ip=10.1.2.3/24'})
    await lab.deploy()
    expect(lab.keyLines.get(NODE)).to.match(/^restrict,from="10\.1\.2\.3,203\.0\.113\.7",command="perl \S+" ssh-/)
  })

  it('an SFTP server accepts the deployed key from any address, unless it is at home or needs a shell', async () => {
    const deployTo = async (host: string, more: object = {}): Promise<string> => {
      const copies = [{name: 'away', repository: `sftp:ann@${host}:lab`}]
      configure({backup: {storage: 'nas', copies}, services: [{...DNS, backup: true}], ...more})
      const plan = (await lab.deploy('--dry-run')).json().steps.at(-1).replaceAll(/\s+/g, ' ')
      await lab.deploy()
      const line = lab.keyLines.get(host)!
      expect(plan.includes('accepted from any address'), host).to.equal(!line.includes('from='))
      return line
    }

    expect(await deployTo('box.invalid', {deploy: {ssh_from: ['203.0.113.7']}})).to.contain(',203.0.113.7"')
    expect(await deployTo('box.invalid')).to.match(/^restrict,command="internal-sftp" ssh-/)
    expect(await deployTo('box.invalid', {services: [DNS, {...NAS, host: 'ann@box.invalid'}]})).to.contain('from=')
    expect(await deployTo('pve2.invalid')).to.contain('from=')
    expect(await deployTo('nas.lan')).to.contain('from=')
    expect(await deployTo('nas.fritz.box')).to.contain('from=')
  })

  it('the SFTP server of a paused destination gets the key, but may be offline', async () => {
    const copies = [{name: 'away', repository: 'sftp:ann@box.invalid:lab', enabled: false}]
    configure({backup: {storage: 'nas', copies}, services: [{...DNS, backup: true}]})
    lab.closed.add('box.invalid')
    const {exitCode, stderr} = await lab.deploy()
    expect(exitCode, stderr).to.equal(0)
    expect(stderr).to.contain('Its destination is paused')

    lab.closed.clear()
    await lab.deploy()
    expect(lab.keyLines.get('box.invalid')).to.contain('internal-sftp')
  })

  it('the deployed key cannot enter a container that became privileged, or a foreign guest in the test range', async () => {
    configure({
      backup: {storage: 'nas', restore_testing: {vmid_range: '201-210'}},
      services: [{...UPDATED, backup: true}],
    })
    await lab.deploy()
    expect([200, 201].map(mayEnter)).to.deep.equal([true, false])
    change(200, {unprivileged: 0})
    expect(mayEnter(200)).to.equal(false)
    const plan = (await lab.deploy('--dry-run')).json().steps.join('\n')
    expect(plan).to.contain('(for updates) in the containers dns\n      EQUIVALENT TO ROOT')
  })

  it('the deployed key reads the backups of future guests with guests: all, but not those of excluded guests', async () => {
    configure({backup: {storage: 'nas'}, guests: 'all', except: [201]})
    await lab.deploy()
    const mayRead = (vmid: string) =>
      lab.allows(NODE, nodeCommand('readArchive', `nas:backup/vzdump-lxc-${vmid}-2026_01_31-03_30_00.tar`, 'from', 1))
    expect(['200', '2010', '201', '0201'].map(mayRead)).to.deep.equal([true, true, false, false])
  })

  it('a restore as root that is not enabled is refused before the guest is stopped', async () => {
    change(100, {usb0: 'host=1a86:7523'})
    configure({backup: {storage: 'nas'}, deploy: {restore_in_place: true}, services: [{name: 'db', type: 'vm'}]})
    await lab.deploy()
    await lab.inContainer('backup', 'run', 'db')
    const {run} = guests().get(100)!
    const {stdout} = await lab.inContainer('backup', 'restore', 'db', '--in-place', '--yes')
    const {hint, message} = JSON.parse(stdout).error
    expect(message).to.match(/^only root can restore usb0.*deploy\.restore_as_root is off$/)
    expect(hint).to.contain('add --local')
    expect(guests().get(100)!.run).to.deep.equal(run)
  })

  it('even the dry run of a restore from a copy is refused if it is not enabled', async () => {
    const copies = [{name: 'usb', root: `${lab.archives.folder}/usb`}]
    configure({backup: {storage: 'nas', compression_algorithm: 'gzip', copies}, services: [{...DNS, backup: true}]})
    await lab.deploy()
    await lab.withArchives('backup', 'run')
    const {stdout} = await lab.withArchives('backup', 'restore', 'dns', '--from', 'usb', '--as', 'old', '--dry-run')
    expect(stdout).to.contain('deploy.restore_as_root is off')
  })

  it('the plan calls the deployed key equivalent to root only if the config file makes it so', async () => {
    const plan = async (): Promise<string> => (await lab.deploy('--dry-run')).json().steps.at(-1)
    configure({backup: {storage: 'nas', system_files: true}, services: [{...UPDATED, backup: true}, NAS]})
    expect(await plan()).not.to.match(/^.{81}/m)
    expect(await plan())
      .to.contain('root@nas: the key may run ANY COMMAND')
      .and.not.contain('EQUIVALENT TO ROOT')
    configure({services: [DNS, {...NAS, host: 'root@pve2.lan'}]})
    expect(await plan()).to.contain('root@pve2.lan is a cluster node, so the SSH key is EQUIVALENT TO ROOT')
  })

  it('no key is installed if the container returns anything but one key', async () => {
    configure({services: [UPDATED]})
    for (const text of [`${PUBLIC_KEY} a\n${PUBLIC_KEY} b`, `command="sh" ${PUBLIC_KEY}`, 'ssh-rsa AAAA']) {
      lab.publicKey = text
      expect((await lab.deploy()).stdout).to.contain('not a single Ed25519 key')
      expect([...lab.authorized]).to.deep.equal([])
    }
  })

  it('the deployed key is removed from a host that has left the config file, once the host is reachable', async () => {
    configure({services: [DNS, NAS]})
    await lab.deploy()
    configure({services: [DNS]})
    lab.closed.add('nas')
    expect((await lab.deploy()).stderr).to.contain("root@nas may still accept the autopilot's SSH key")
    const removed = await lab.deploy('--remove')
    expect(removed.exitCode).to.equal(9)
    expect(removed.json().problems[0]).to.contain("ssh root@nas 'sed -i")
    lab.closed.clear()
    expect((await lab.deploy('--remove')).exitCode).to.equal(0)
    expect([...lab.authorized]).to.deep.equal([])
  })
})
