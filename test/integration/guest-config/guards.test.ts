import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'

describe('guards that several commands share', () => {
  const homelab = useHomelab({cluster: {pveVersion: '9.3'}})

  const setting = (vmid: number, key: string) =>
    String(homelab.cluster.simulator.world.store.of('guests').get(vmid)?.config[key])

  for (const [command, source] of [
    ['lxc create -f demo.yaml', 'template: debian-12'],
    ['apply -f demo.yaml --yes', 'template: debian-12'],
    ['apply -f demo.yaml --yes --empty-disks', 'rootfs: {storage: local-lvm, size: 1GiB}'],
  ] as const) {
    it(`${command} needs consent for a privileged container`, async () => {
      homelab.folder.write('demo.yaml', `{kind: lxc, name: demo, vmid: 700, node: pve1, privileged: true, ${source}}`)
      expect((await homelab.run(command, {exitCode: 4})).output).to.contain('--allow-root-options')
      await homelab.run(`${command} --allow-root-options`)
      expect(setting(700, 'hostname')).to.equal('demo')
    })
  }

  for (const command of ['lxc create -f demo.yaml', 'apply -f demo.yaml --yes']) {
    it(`${command} needs consent for a clone only if its template is privileged`, async () => {
      await homelab.run('lxc create trusted debian-12 --node pve1 --privileged --set template=1')
      await homelab.run('lxc create plain debian-12 --node pve1 --set template=1')

      homelab.folder.write('demo.yaml', '{kind: lxc, name: demo, vmid: 700, template: trusted}')
      expect((await homelab.run(command, {exitCode: 4})).output).to.contain('--allow-root-options')
      expect(homelab.cluster.simulator.world.store.of('guests').get(700)).to.equal(undefined)
      await homelab.run(`${command} --allow-root-options`)

      homelab.folder.write('demo.yaml', '{kind: lxc, name: other, vmid: 701, template: plain}')
      await homelab.run(command)
    })
  }

  it('refuses raw LXC lines in a dry run, also for a newer server', async () => {
    for (const line of [
      'set dns lxc.idmap=u lxc.idmap=g',
      'set dns --unset lxc.idmap',
      'create app debian-12 --set lxc.idmap=u',
    ]) {
      expect((await homelab.run(`lxc ${line} --dry-run`, {exitCode: 2})).output)
        .to.contain('devN')
        .and.contain('/etc/pve/lxc/')
    }
  })

  it('disk set keeps the volume, refuses a taken path, and changes a bind mount over SSH', async () => {
    await homelab.run('lxc create app debian-12 --vmid 700 --mount local-lvm:1,mp=/data --mount /srv,mp=/srv')
    const before = setting(700, 'mp0')
    await homelab.run('lxc disk set app mp0 --mount /other')
    expect(setting(700, 'mp0')).to.equal(before.replace('/data', '/other'))
    expect((await homelab.run('lxc disk set app mp0 --mount /srv', {exitCode: 6})).output).to.contain('is taken')
    await homelab.run('lxc disk set app mp0 mount=/srv', {exitCode: 6})
    await homelab.run('lxc disk set app mp1 --read-only')
    expect(setting(700, 'mp1')).to.contain('ro=1')
  })

  for (const [noun, source, key, value, nic] of [
    ['lxc', 'debian-12', 'mp0', 'mp=/data,volume=local-lvm:1', 'name=eth0,bridge=vmbr0,tag=5'],
    ['vm', '--empty', 'tpmstate0', 'local-lvm:1', 'e1000,bridge=vmbr0,tag=5'],
  ] as const) {
    it(`${noun} set keeps the MAC address, and replaces a volume only with --replace`, async () => {
      await homelab.run(`${noun} create app ${source} --vmid 700`)
      const [mac] = /(?:\w\w:){5}\w\w/.exec(setting(700, 'net0'))!
      const line = `${noun} set app ${key}=${value} net0=${nic} --yes`
      await homelab.run(line)
      expect(setting(700, 'net0')).to.contain(mac).and.contain('tag=5')
      const before = setting(700, key)
      expect((await homelab.run(line, {exitCode: 8})).output).to.contain('--replace')
      expect(setting(700, key)).to.equal(before)
      await homelab.run(`${line} --replace`)
      expect(setting(700, key)).not.to.equal(before)
    })
  }

  it('guards a boot disk over SSH and in a clone, but not a cloud-init drive', async () => {
    const {output} = await homelab.run('vm set scratch scsi0=local-lvm:0,import-from=/root/a.raw', {exitCode: 8})
    expect(output).to.contain('--replace')
    const line = 'vm create app debian-12 --set scsi0=local-lvm:4'
    expect((await homelab.run(line, {exitCode: 8})).output).to.contain('--replace')
    await homelab.run(`${line} --replace`)
    await homelab.run('vm set app ide2=local-lvm:cloudinit --dry-run')
  })

  for (const noun of ['vm', 'lxc']) {
    const createOriginal = () =>
      homelab.run(`${noun} create app debian-12 --on-boot --ip 198.51.100.53/24 --gateway 198.51.100.1`)

    it(`${noun} clone warns about a static address, and starts once the hint is followed`, async () => {
      await createOriginal()
      const line = `${noun} clone app trial --start --if-not-exists`
      expect((await homelab.run(line, {exitCode: 6})).output).to.contain('--allow-duplicate')
      const {output} = await homelab.run(`${noun} clone app trial`)
      expect(output).to.contain('198.51.100.53/24, and will not start at boot')
      const {vmid} = await homelab.json(`${noun} show trial`)
      expect(Number(homelab.cluster.simulator.world.store.of('guests').get(vmid)!.config['onboot'])).to.equal(0)
      await homelab.run(line, {exitCode: 6})
      await homelab.run(/address: homelab proxmox (.*)/.exec(output)![1]!)
      expect((await homelab.run(`${line} --json`)).output).to.contain('"running"')
      const twin = await homelab.run(`${noun} clone app twin --start --allow-duplicate --json`)
      expect(twin.output).to.contain('"running"')
    })

    it(`${noun} create starts only one guest with the address of its template`, async () => {
      await createOriginal()
      await homelab.run(`${noun} template app --yes`)
      const many = await homelab.run(`${noun} create many app --count 2 --start`, {exitCode: 6})
      expect(many.output).to.contain('same static address')
      expect((await homelab.run(`${noun} create first app --start`)).output).to.contain('inherits')
      const second = await homelab.run(`${noun} create second app --start`, {exitCode: 6})
      expect(second.output).to.contain('same static address')
      expect((await homelab.run(`${noun} create second app --start --ip dhcp`)).output).not.to.contain('inherits')
    })

    it(`a restored ${noun} does not start with the address of its original`, async () => {
      await createOriginal()
      await homelab.run('backup run app --storage nas')
      const {output} = await homelab.run('backup restore app --as trial --start --keep-network', {exitCode: 6})
      expect(output).to.contain('same static address')
      expect((await homelab.run('backup restore app --as trial --start')).output).not.to.contain('inherits')
    })
  }
})
