import {expect} from 'chai'
import {SKIP_NETWORK_WAIT} from '../../../../src/domain/restore-test/units.js'
import {newRun} from '../../../../src/simulator/guest/power.js'
import {bootState} from '../../../../src/simulator/system/boot.js'
import {changeSystem} from '../../../../src/simulator/system/disk.js'
import {guestMachine} from '../../../../src/simulator/system/machines.js'
import {openApiWorld, type ApiWorld} from '../../../helpers/proxmox/api-world.js'

describe('the boot of a simulated guest', () => {
  let api: ApiWorld

  afterEach(() => api.close())

  /** Damages a guest, backs it up, restores it as 900 and starts that. */
  async function startCopy(vmid: number, bootFault: 'boot-hang' | 'init-missing') {
    api = openApiWorld('demo', {user: 'root@pam'})
    const {node, type} = api.world.store.of('guests').get(vmid)!
    changeSystem(api.world, vmid, {bootFault})
    await api.task('POST', `/nodes/${node}/vzdump`, {vmid, storage: 'nas'})
    const backups: {ctime: number; volid: string}[] = await api.call('GET', `/nodes/${node}/storage/nas/content`, {
      vmid,
      content: 'backup',
    })
    const {volid} = backups.sort((a, b) => b.ctime - a.ctime)[0]!
    const source = type === 'lxc' ? {ostemplate: volid, restore: 1} : {archive: volid}
    await api.task('POST', `/nodes/${node}/${type}`, {...source, vmid: 900, storage: 'local-lvm'})
    const path = `/nodes/${node}/${type}/900`
    return {path, status: await api.task('POST', `${path}/status/start`)}
  }

  it('fails in a container without init', async () => {
    expect((await startCopy(200, 'init-missing')).status).to.equal("startup for container '900' failed")
  })

  it('sets no addresses if init hangs', async () => {
    const {path, status} = await startCopy(200, 'boot-hang')
    expect(status).to.equal('OK')
    expect(JSON.stringify(await api.call('GET', `${path}/interfaces`))).not.to.contain('inet')
  })

  it('starts no agent in a VM that hangs', async () => {
    const {path} = await startCopy(100, 'boot-hang')
    expect(await api.failure('POST', `${path}/agent/ping`)).to.contain('agent is not running')
  })

  it('waits five minutes for DHCP without a link', () => {
    api = openApiWorld('demo', {time: 'stepped'})
    const stateAfter = (seconds: number, net0: string) => {
      const run = {...newRun(api.world, {config: {net0}}), startedAt: api.world.clock.nowMs() - seconds * 1000}
      return bootState(api.world, {...api.world.store.of('guests').get(200)!, config: {}, run})
    }

    expect(stateAfter(0, 'ip=dhcp,link_down=1')).to.equal('starting')
    expect(stateAfter(300, 'ip=dhcp,link_down=1')).to.equal('running')
    expect(stateAfter(0, 'ip=manual,link_down=1')).to.equal('running')
  })

  it('systemd-networkd waits for a disconnected network until its unit is stopped', () => {
    api = openApiWorld('demo', {time: 'stepped'})
    const guests = api.world.store.of('guests')
    guests.update(200, {run: newRun(api.world, {config: {ostype: 'ubuntu', net0: 'ip=manual,link_down=1'}})})
    const machine = guestMachine(api.world, guests.get(200)!)
    const run = (script: string) => machine.run(['sh', '-c', script], () => '').stdout
    expect(run('systemctl is-system-running')).to.equal('starting\n')
    expect(run(`${SKIP_NETWORK_WAIT}; systemctl is-system-running`)).to.equal('degraded\n')
  })
})
