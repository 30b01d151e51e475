import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

describe('guards that several commands share', () => {
  let cluster: TestCluster
  let folder: ConfigFolder
  beforeEach(async () => {
    cluster = await startCluster({pveVersion: '9.3'})
    folder = new ConfigFolder()
  })
  afterEach(async () => {
    await cluster.stop()
    folder.remove()
  })

  const setting = (vmid: number, key: string) =>
    String(cluster.simulator.world.store.of('guests').get(vmid)?.config[key])
  async function run(line: string, succeeds = true) {
    const {exitCode, stderr, stdout} = await cluster.run(['proxmox', ...line.split(' ')], {cwd: folder.path})
    expect(exitCode === 0, `${line}\n${stdout}${stderr}`).to.equal(succeeds)
    return stdout + stderr
  }

  const refused = (line: string) => run(line, false)

  for (const [command, source] of [
    ['lxc create -f demo.yaml', 'template: debian-12'],
    ['apply -f demo.yaml --yes', 'template: debian-12'],
    ['apply -f demo.yaml --yes --empty-disks', 'rootfs: {storage: local-lvm, size: 1GiB}'],
  ] as const) {
    it(`${command} needs consent for a privileged container`, async () => {
      fs.writeFileSync(
        path.join(folder.path, 'demo.yaml'),
        `{kind: lxc, name: demo, vmid: 700, node: pve1, privileged: true, ${source}}`,
      )
      expect(await refused(command)).to.contain('--allow-root-options')
      await run(`${command} --allow-root-options`)
      expect(setting(700, 'hostname')).to.equal('demo')
    })
  }

  for (const command of ['lxc create -f demo.yaml', 'apply -f demo.yaml --yes']) {
    it(`${command} needs consent for a clone only if its template is privileged`, async () => {
      await run('lxc create trusted debian-12 --node pve1 --privileged --set template=1')
      await run('lxc create plain debian-12 --node pve1 --set template=1')
      const file = path.join(folder.path, 'demo.yaml')

      fs.writeFileSync(file, '{kind: lxc, name: demo, vmid: 700, template: trusted}')
      expect(await refused(command)).to.contain('--allow-root-options')
      expect(cluster.simulator.world.store.of('guests').get(700)).to.equal(undefined)
      await run(`${command} --allow-root-options`)

      fs.writeFileSync(file, '{kind: lxc, name: other, vmid: 701, template: plain}')
      await run(command)
    })
  }

  it('refuses raw LXC lines in a dry run, also for a newer server', async () => {
    for (const line of [
      'set dns lxc.idmap=u lxc.idmap=g',
      'set dns --unset lxc.idmap',
      'create app debian-12 --set lxc.idmap=u',
    ]) {
      expect(await refused(`lxc ${line} --dry-run`))
        .to.contain('devN')
        .and.contain('/etc/pve/lxc/')
    }
  })

  it('disk set keeps the volume, refuses a taken path, and changes a bind mount over SSH', async () => {
    await run('lxc create app debian-12 --vmid 700 --mount local-lvm:1,mp=/data --mount /srv,mp=/srv')
    const before = setting(700, 'mp0')
    await run('lxc disk set app mp0 --mount /other')
    expect(setting(700, 'mp0')).to.equal(before.replace('/data', '/other'))
    expect(await refused('lxc disk set app mp0 --mount /srv')).to.contain('is taken')
    await run('lxc disk set app mp1 --read-only')
    expect(setting(700, 'mp1')).to.contain('ro=1')
  })

  for (const [noun, source, key, value, nic] of [
    ['lxc', 'debian-12', 'mp0', 'mp=/data,volume=local-lvm:1', 'name=eth0,bridge=vmbr0,tag=5'],
    ['vm', '--empty', 'tpmstate0', 'local-lvm:1', 'e1000,bridge=vmbr0,tag=5'],
  ] as const) {
    it(`${noun} set keeps the MAC address, and replaces a volume only with --replace`, async () => {
      await run(`${noun} create app ${source} --vmid 700`)
      const [mac] = /(?:\w\w:){5}\w\w/.exec(setting(700, 'net0'))!
      const line = `${noun} set app ${key}=${value} net0=${nic} --yes`
      await run(line)
      expect(setting(700, 'net0')).to.contain(mac).and.contain('tag=5')
      const before = setting(700, key)
      expect(await refused(line)).to.contain('--replace')
      expect(setting(700, key)).to.equal(before)
      await run(`${line} --replace`)
      expect(setting(700, key)).not.to.equal(before)
    })
  }

  it('guards a boot disk over SSH and in a clone, but not a cloud-init drive', async () => {
    expect(await refused('vm set scratch scsi0=local-lvm:0,import-from=/root/a.raw')).to.contain('--replace')
    const line = 'vm create app debian-12 --set scsi0=local-lvm:4'
    expect(await refused(line)).to.contain('--replace')
    await run(`${line} --replace`)
    await run('vm set app ide2=local-lvm:cloudinit --dry-run')
  })

  for (const noun of ['vm', 'lxc']) {
    const createOriginal = () =>
      run(`${noun} create app debian-12 --on-boot --ip 198.51.100.53/24 --gateway 198.51.100.1`)

    it(`${noun} clone warns about a static address, and starts once the hint is followed`, async () => {
      await createOriginal()
      const line = `${noun} clone app trial --start --if-not-exists`
      expect(await refused(line)).to.contain('--allow-duplicate')
      const output = await run(`${noun} clone app trial`)
      expect(output).to.contain('198.51.100.53/24, and starts at boot')
      await refused(line)
      await run(/address: homelab proxmox (.*)/.exec(output)![1]!)
      expect(await run(`${line} --json`)).to.contain('"running"')
      expect(await run(`${noun} clone app twin --start --allow-duplicate --json`)).to.contain('"running"')
    })

    it(`${noun} create starts only one guest with the address of its template`, async () => {
      await createOriginal()
      await run(`${noun} template app --yes`)
      expect(await refused(`${noun} create many app --count 2 --start`)).to.contain('same static address')
      expect(await run(`${noun} create first app --start`)).to.contain('inherits')
      expect(await refused(`${noun} create second app --start`)).to.contain('same static address')
      expect(await run(`${noun} create second app --start --ip dhcp`)).not.to.contain('inherits')
    })

    it(`a restored ${noun} does not start with the address of its original`, async () => {
      await createOriginal()
      await run('backup run app --storage nas')
      expect(await refused('backup restore app --as trial --start --keep-network')).to.contain('same static address')
      expect(await run('backup restore app --as trial --start')).not.to.contain('inherits')
    })
  }
})
