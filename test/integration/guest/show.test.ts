import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'

describe('vm show and lxc show', () => {
  const homelab = useHomelab({cluster: {fixture: 'demo-backups', pveVersion: '9.3'}})

  it('show describes a guest, and keeps the raw options in the JSON', async () => {
    await homelab.run('snapshot create db first')
    const {stdout} = await homelab.run('vm show db')
    expect(stdout).to.match(/^Disks +scsi0: 64 GiB on local-lvm$/m)
    expect(stdout).to.match(/^Snapshots +first, .*\nLast backup .* on nas$/m)
    expect(stdout).not.to.include('smbios1')
    const shown = await homelab.json('vm show db')
    const newest = await homelab.json('backup show db')
    expect(shown).to.deep.include({address: '10.0.0.101', ipAddresses: ['10.0.0.101']})
    expect(shown.config).to.have.property('smbios1')
    expect(shown.lastBackup).to.include({volume: newest.volume}).and.have.property('createdAt')
  })

  it('show lists devices and features, and reports no backups only if it read all storages', async () => {
    await homelab.run('lxc create media debian-12 --vmid 700 --feature keyctl --set dev0=/dev/net/tun')
    const {stdout} = await homelab.run('lxc show media')
    expect(stdout).to.match(/^Devices +dev0: \/dev\/net\/tun\nFeatures .*keyctl=1/m)
    expect(stdout).to.match(/^Last backup +none$/m)
    const refusal = {answer: {status: 500, reason: 'storage is not online', body: ''}}
    homelab.cluster.intercept = ({path}) => (path.includes('/storage/nas/') ? refusal : undefined)
    expect((await homelab.run('lxc show media')).stdout)
      .to.include('rootfs')
      .and.not.include('Last backup')
  })

  it('show lists the attached hardware, and pending changes separately', async () => {
    const guests = homelab.cluster.simulator.world.store.of('guests')
    const config = {...guests.get(100)!.config, usb0: 'host=1a86:7523'}
    const scsi0 = `${guests.get(100)!.config['scsi0']},ssd=1`
    guests.update(100, {config, pending: {scsi0, usb0: null, usb1: 'host=1-2', memory: 4096, cipassword: 'secret'}})
    const {stdout} = await homelab.run('vm show db')
    expect(stdout)
      .to.match(/^Devices +usb0: host=1a86:7523\n\n/m)
      .and.not.include('secret')
    expect(stdout).to.match(/memory: 8192 -> 4096 MiB\n +scsi0: set ssd=1\n +usb0: remove\n +usb1: set host=1-2\n$/)
  })

  it('show fits long values into the terminal', async () => {
    const guests = homelab.cluster.simulator.world.store.of('guests')
    const ide2 = `local:iso/${'long-'.repeat(20)}name.iso,media=cdrom`
    const net1 = 'virtio=BC:24:11:00:00:01,bridge=vmbr0,tag=20,firewall=1,link_down=1'
    guests.update(100, {config: {...guests.get(100)!.config, ide2, net1}})
    const {stdout} = await homelab.run('vm show db', {terminalWidth: 80})
    expect(stdout).to.include('name.iso').and.include('disconnected').and.not.match(/.{81}/)
  })

  it('show leaves out the disk usage if the agent hangs on it', async () => {
    expect((await homelab.run('vm show db')).stdout).to.match(/^Disk usage .* of 64 GiB \(\d+%\) on \/$/m)
    const never = {holdRequest: () => new Promise<void>(() => {})}
    homelab.cluster.intercept = ({path}) => (path.endsWith('get-fsinfo') ? never : undefined)
    const outcome = await homelab.run('vm show db')
    expect(outcome).to.include({stderr: ''})
    expect(outcome.stdout).to.include('10.0.0.101').and.not.include('Disk usage')
  })

  it('show sends no second request to an agent that it may not ask', async () => {
    let requests = 0
    homelab.cluster.intercept = ({path}) => {
      if (!path.includes('/agent/')) return undefined

      requests++
      return {answer: {status: 403, reason: 'Permission check failed (/vms/100, VM.GuestAgent.Audit)', body: ''}}
    }

    expect(await homelab.run('vm show db')).to.include({stderr: ''})
    expect(requests).to.equal(1)
  })

  it('show leaves out details that the server never sends', async () => {
    const never = {holdRequest: () => new Promise<void>(() => {})}
    homelab.cluster.intercept = ({path}) => (/(interfaces|snapshot|content)$/.test(path) ? never : undefined)
    const outcome = await homelab.run('lxc show dns')
    expect(outcome).to.include({stderr: ''})
    expect(outcome.stdout)
      .to.include('rootfs')
      .and.not.match(/Addresses|Snapshots|Last backup/)
  })
})
