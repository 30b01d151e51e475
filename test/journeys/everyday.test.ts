import {expect} from 'chai'
import {useHomelab} from '../helpers/fixture.js'

describe('everyday work on a cluster', () => {
  const homelab = useHomelab({cluster: {pveVersion: '9.3'}})

  it('vm create clones a template by name, with a free VMID on the node with the most free memory', async () => {
    const created = await homelab.json('vm create web ubuntu-22.04 --start')
    expect(created.source).to.include({name: 'ubuntu-22.04', vmid: 9000})
    expect(created.task.outcome).to.equal('ok')
    expect(await homelab.json('vm show web')).to.include({vmid: 104, node: 'pve2', status: 'running'})
  })

  it('lxc create starts a container, and refuses its name a second time', async () => {
    await homelab.run('lxc create cache debian-12 --start')
    expect(await homelab.json('lxc show cache')).to.include({type: 'lxc', status: 'running'})
    await homelab.run('lxc create cache debian-12', {exitCode: 6})
  })

  it('a snapshot rollback undoes a change', async () => {
    await homelab.run('snapshot create scratch clean')
    await homelab.run('vm rename scratch broken')
    await homelab.run('snapshot rollback broken clean --yes')
    expect(await homelab.json('vm show 103')).to.include({name: 'scratch'})
  })

  it('task wait follows a backup, which then brings a deleted VM back', async () => {
    const {stdout: upid} = await homelab.run('backup run scratch --storage nas --no-wait')
    await homelab.run(`task wait ${upid.trim()}`)
    await homelab.run('vm delete scratch --yes')
    await homelab.run('backup restore 103@latest --vmid 103')
    expect(await homelab.json('vm show scratch')).to.include({vmid: 103})
  })

  it('cluster status shows the quorum and a node that is offline', async () => {
    await homelab.cluster.simulator.faults.add({kind: 'node-offline', node: 'pve3'})
    await homelab.cluster.simulator.advance(60)
    const {stdout} = await homelab.run('cluster status')
    expect(stdout).to.match(/quor/i)
    expect(stdout).to.match(/pve1 .*online/)
    expect(stdout).to.match(/pve3 .*offline/)
  })
})

for (const pveVersion of ['8.4', '9.2'] as const) {
  describe(`everyday work on Proxmox VE ${pveVersion}`, () => {
    const homelab = useHomelab({cluster: {pveVersion}, shared: true})

    it('a VM from a new template survives a rollback, a reboot and a restore', async () => {
      await homelab.run('vm create web debian-13 --vmid 300 --start')
      await homelab.run('snapshot create web clean')
      await homelab.run('snapshot rollback web clean --yes')
      await homelab.run('vm reboot web')
      await homelab.run('backup run web')
      await homelab.run('vm delete web --force --yes')
      await homelab.run('backup restore 300@latest --vmid 300 --start')
      expect((await homelab.run('vm exec web -- hostname')).stdout).to.equal('web\n')
    })
  })
}

describe('everyday work on an overcommitted mini-PC', () => {
  const homelab = useHomelab({cluster: {fixture: 'home', pveVersion: '9.3'}, shared: true})
  const value = async (line: string) => (await homelab.run(line)).stdout.trim()

  it('creates, snapshots, backs up, deletes and restores guests without further flags', async () => {
    await homelab.run('vm create web ubuntu-22.04 --start')
    const {stderr} = await homelab.run('lxc create dns debian-12 --start')
    expect(stderr).to.contain('using local-lvm (or choose nas with --storage)')
    await homelab.run('snapshot create web before-upgrade')
    await homelab.run(`task wait ${await value('backup run web dns --jq .results[0].task.upid')}`)
    expect(await value('cluster status')).to.match(/pve .*online/)
    await homelab.run('vm stop web --yes')
    await homelab.run('lxc stop unifi --yes')
    await homelab.run('lxc delete unifi --yes')
    await homelab.run('backup restore unifi --start')
    expect(await value('lxc show unifi --jq "[.vmid,.status]|@csv"')).to.equal('209,"running"')
  })

  it('says how to reach the backups of a deleted guest whose name or VMID is in use again', async () => {
    await homelab.run('lxc stop mqtt gitea --yes')
    await homelab.run('lxc delete mqtt gitea --yes')
    await homelab.run('lxc create gitea debian-12')
    await homelab.run('lxc create other debian-12 --vmid 210')
    const rebuilt = await homelab.run('backup restore gitea', {exitCode: 5})
    expect(rebuilt.stderr).to.contain('VMID 208. Its newest backup: nas:backup/vzdump-lxc-208-')
    const taken = await homelab.run('backup restore mqtt', {exitCode: 2})
    await homelab.run(`backup restore mqtt ${/add: (.*)/.exec(taken.stderr)?.[1]}`)
  })

  it('refuses only the start of a VM that would push running guests out of memory', async () => {
    await homelab.run('vm create big ubuntu-22.04 --memory 12GiB --start', {exitCode: 8})
    await homelab.run('vm create big ubuntu-22.04 --memory 12GiB')
    await homelab.run('lxc create worker debian-12 --memory 12GiB --count 2 --start')
  })

  it('uses the only bridge of a node, whatever its name', async () => {
    homelab.cluster.simulator.world.store.of('network').delete('pve/vmbr0')
    await homelab.run('lxc create lonely debian-12 --start')
    expect(await value('lxc config show lonely --jq .config.net0')).to.contain('bridge=vmbr1')
  })
})
