import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'
import {RELEASES} from '../../helpers/proxmox/releases.js'

for (const pveVersion of RELEASES) {
  describe(`deleting guests (${pveVersion})`, () => {
    const homelab = useHomelab({cluster: {pveVersion}})

    const stores = () => homelab.cluster.simulator.world.store
    const option = (vmid: number, options: object) => {
      const guests = stores().of('guests')
      guests.update(vmid, {config: {...guests.get(vmid)!.config, ...options}})
    }

    const onlyGets = () => homelab.cluster.requests.every(({method}) => method === 'GET')

    it('refuses a protected, locked, running or replicated guest before any request', async () => {
      option(103, {protection: 1})
      const guarded = await homelab.json('vm delete scratch --yes --force', {exitCode: 8})
      expect(guarded.error).to.include({code: 'protected'})
      expect(guarded.error.hint).to.contain('protection=0')
      option(202, {lock: 'disk'})
      await homelab.json('lxc delete playground --yes', {exitCode: 6})
      expect((await homelab.json('vm delete db --yes', {exitCode: 6})).error).to.include({code: 'conflict'})
      stores()
        .of('replication')
        .put('201-0', {id: '201-0', guest: 201, target: 'pve1', type: 'local'} as never)
      const replicated = await homelab.json('lxc delete proxy --yes --force', {exitCode: 8})
      expect(replicated.error.message).to.contain('201-0')
      expect(onlyGets()).to.equal(true)
      await homelab.json('lxc delete proxy --yes --force --purge')
      expect(stores().of('replication').has('201-0')).to.equal(false)
    })

    for (const [noun, vmid] of [
      ['vm', 100],
      ['lxc', 200],
    ] as const) {
      it(`${noun} delete asks even with --force, and names the unused disks that it would erase`, async () => {
        const volume = `local-lvm:vm-${vmid}-disk-7`
        option(vmid, {unused0: volume})
        const {stderr} = await homelab.run(`${noun} delete ${vmid} --force`, {exitCode: 2})
        expect(stderr).to.contain(`unused0: ${volume}`)
        expect(onlyGets()).to.equal(true)
      })
    }

    it('refuses a selector that excludes an unknown node', async () => {
      for (const command of ['vm delete', 'backup prune --keep-last 1']) {
        const result = await homelab.json(`${command} -l status=stopped,node!=pve9 --yes`, {exitCode: 2})
        expect(result.error.message).to.contain('unknown node "pve9"')
      }

      expect(onlyGets()).to.equal(true)
      await homelab.json('vm delete -l "name=scratch,node!=*1" --yes')
    })

    it('refuses a guest under HA without --purge, and takes it out of HA with it', async () => {
      await homelab.json('api post /cluster/ha/resources -d sid=vm:103 -d state=stopped')
      const before = homelab.cluster.requests.length
      const refused = await homelab.json('vm delete scratch --yes', {exitCode: 8})
      expect(refused.error.details).to.include({reason: 'used-by-ha'})
      expect(homelab.cluster.requests.slice(before).every(({method}) => method === 'GET')).to.equal(true)
      await homelab.json('vm delete scratch --yes --purge')
      expect(await homelab.json('api get /cluster/ha/resources')).to.deep.equal([])
    })

    it('names the linked clones of a template that would be deleted', async () => {
      const made = await homelab.json('vm create thin ubuntu-22.04 --linked')
      homelab.cluster.requests.length = 0
      const result = await homelab.json('vm delete ubuntu-22.04 --yes', {exitCode: 8})
      expect(result.error.message).to.contain(`thin (VM ${made.vmid})`)
      expect(result.error.details.linkedClones).to.deep.equal([{vmid: made.vmid, name: 'thin', node: made.node}])
      expect(onlyGets()).to.equal(true)
      await homelab.json('vm delete thin --yes')
      await homelab.json('vm delete ubuntu-22.04 --yes')
    })

    it('a dry run lists the disks and jobs that would be deleted', async () => {
      await homelab.json('api post /cluster/backup -d id=nightly -d vmid=103,101 -d storage=local -d schedule=03:00')
      homelab.cluster.requests.length = 0
      const {json, stderr} = await homelab.run('vm delete scratch --dry-run --json')
      expect(json()).to.deep.include({
        dryRun: true,
        vmid: 103,
        disks: [{key: 'scsi0', volume: 'nas:103/vm-103-disk-0.qcow2', sizeBytes: 8 * 2 ** 30}],
        backupJobs: ['nightly'],
      })
      expect(stderr).to.contain('stays in backup job nightly')
      const several = await homelab.json('vm delete scratch db --dry-run', {exitCode: 9})
      expect(several.results[1].error).to.include({code: 'conflict'})
      expect(onlyGets()).to.equal(true)
      const text = await homelab.run('vm delete scratch --purge --dry-run')
      expect(text.stdout).to.contain('scsi0: nas:103/vm-103-disk-0.qcow2, 8 GiB').and.to.contain('backup job nightly')
      expect(text.stderr).to.equal('dry run: nothing was changed\n')
    })

    it('deletes unreferenced disks on request', async () => {
      await homelab.json(
        'api post /nodes/pve2/storage/nas/content -d vmid=103 -d filename=vm-103-disk-7.qcow2 -d size=1G -d format=qcow2',
      )
      const orphan = 'nas:103/vm-103-disk-7.qcow2'
      const plan = (flags = '') => homelab.json(`vm delete scratch --dry-run ${flags}`)
      expect((await plan()).disks).to.have.length(1)
      expect((await plan('--unreferenced-disks')).disks[1]).to.deep.include({volume: orphan, sizeBytes: 2 ** 30})
      await homelab.json('vm delete scratch --unreferenced-disks --yes')
      expect(JSON.stringify([...stores().of('volumes').keys()])).not.to.contain('vm-103-')
    })

    it('deletes the remaining guests if one fails, and requires --yes without a terminal', async () => {
      option(202, {protection: 1})
      await homelab.json('lxc delete dns playground --force', {exitCode: 2})
      const result = await homelab.json('lxc delete dns playground --force --yes', {exitCode: 9})
      expect(result.results[0]).to.include({target: 'dns', ok: true, status: 'deleted'})
      expect(result.results[1].error).to.include({code: 'protected'})
    })

    it('finds the task of a deletion whose answer was lost, and sends it once', async () => {
      homelab.cluster.intercept = ({method}) => (method === 'DELETE' ? {drop: 'after'} : undefined)
      const result = await homelab.json('vm delete scratch --yes')
      expect(result).to.include({status: 'deleted', changed: true})
      expect(homelab.cluster.requests.filter(({method}) => method === 'DELETE')).to.have.length(1)
    })
  })
}
