import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'
import {RELEASES} from '../../helpers/proxmox/releases.js'

for (const pveVersion of RELEASES) {
  describe(`backups (${pveVersion})`, () => {
    const homelab = useHomelab({
      cluster: {pveVersion},
      shared: true,
      defaults: () => ({env: {HOMELAB_POLL_INTERVAL: '20ms'}}),
    })

    beforeEach(async () => {
      await homelab.cluster.simulator.reset()
      addBackupServer()
      homelab.cluster.requests.length = 0
    })

    const stores = () => homelab.cluster.simulator.world.store
    const config = (vmid: number) => stores().of('guests').get(vmid)!.config
    const option = (vmid: number, options: object) =>
      stores()
        .of('guests')
        .update(vmid, {config: {...config(vmid), ...options} as never})
    const onlyGets = () => homelab.cluster.requests.every(({method}) => method === 'GET')
    const addBackupServer = () => {
      const storages = stores().of('storages')
      storages.put('pbs', {
        ...storages.get('nas')!,
        storage: 'pbs',
        type: 'pbs',
        config: {storage: 'pbs', type: 'pbs', content: 'backup', server: '192.0.2.9', datastore: 'main', shared: 1},
      } as never)
    }

    it('backs up guests of both kinds on their nodes, with notes and protection', async () => {
      const {results, summary} = await homelab.json(
        'backup run git dns ci --storage local --protected --notes "{{vmid}}\nx"',
      )
      expect(summary).to.deep.equal({ok: 3, failed: 0})
      expect(results.map(({node, target}: {node: string; target: string}) => [target, node])).to.deep.equal([
        ['git', 'pve2'],
        ['dns', 'pve1'],
        ['ci', 'pve3'],
      ])
      const result = await homelab.json('backup show dns@latest')
      expect(result).to.include({vmid: 200, type: 'lxc', guest: 'dns', protected: true, notes: '200\nx', shared: false})
      expect(result.volume).to.equal(results[1].volume)
      expect(result.createdAt).to.match(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ$/)
    })

    it('backs up only to storages that the node has, and reports the storage for each guest', async () => {
      const result = await homelab.json('backup run --all --storage nas --dry-run', {exitCode: 9})
      expect(result.summary).to.deep.equal({ok: 5, failed: 2})
      expect(result.results[0]).to.include({dryRun: true, target: 'db', storage: 'nas', node: 'pve1'})
      expect(onlyGets()).to.equal(true)
      await homelab.json('backup run git --notes "{{nonsense}}"', {exitCode: 2})
      await homelab.json('backup run nobody', {exitCode: 5})
      expect((await homelab.run('backup run -l tag=nothing --storage nas --json', {exitCode: 5})).stdout).to.contain(
        'no guest matches tag=nothing',
      )
    })

    it('distinguishes a disabled storage from a missing one', async () => {
      const storages = stores().of('storages')
      const nas = storages.get('nas')!
      storages.put('nas', {...nas, config: {...nas.config, disable: 1}})
      const result = await homelab.json('backup run db --storage nas', {exitCode: 8})
      const listed = await homelab.json('backup list --storage nas', {exitCode: 5})
      storages.put('nas', nas)
      expect(result.error.message).to.equal('storage "nas" is disabled')
      expect(result.error.hint).to.contain('homelab proxmox storage enable nas')
      expect(listed.error.message).to.contain('disabled or not accessible')
    })

    it('lists each storage once, and filters by guest, age, type and storage', async () => {
      await homelab.json('backup run git proxy --storage nas')
      await homelab.json('backup run git --storage pbs')
      await homelab.json('backup run ci --storage local')
      const result = await homelab.json('backup list')
      expect(result.length).to.equal(4)
      const requested = homelab.cluster.requests.filter(
        ({method, path}) => method === 'GET' && /storage\/nas\/content/.test(path),
      )
      expect(new Set(requested.map(({path}) => path.split('/')[2])).size).to.be.at.most(2)
      const volume = [...stores().of('volumes').values()].find(({storage}) => storage === 'pbs')
      stores()
        .of('volumes')
        .update(`/${volume!.volid}`, {verification: 'failed', encrypted: 'AA:BB', ctime: volume!.ctime - 864_000})
      const [old] = await homelab.json('backup list git --older-than 5d')
      expect(old).to.include({storage: 'pbs', verified: false, encrypted: true, format: 'pbs-vm'})
      expect((await homelab.json('backup list 201 --storage nas')).map(({vmid}: {vmid: number}) => vmid)).to.deep.equal(
        [201],
      )
      expect(await homelab.json('backup list --node pve3 --storage local')).to.have.length(1)
      expect(await homelab.json('backup list -l tag=infra --type lxc')).to.have.length(1)
      const {stdout} = await homelab.run('backup list 201 -o name')
      expect(stdout).to.match(/^nas:backup\/vzdump-lxc-201-/)
      await homelab.json('backup list nobody', {exitCode: 5})
      await homelab.json('backup list --storage local-lvm', {exitCode: 8})
    })

    it('shows configurations and files, and changes notes and protection', async () => {
      await homelab.json('backup run git --storage nas')
      await homelab.json('backup run dns --storage pbs')
      option(101, {cipassword: '$5$secret'})
      await homelab.json('backup run git --storage nas')
      const saved = await homelab.run('backup config git@latest --json')
      expect(saved.json().config).to.include({name: 'git', memory: '4096'})
      expect(saved.stdout).not.to.contain('$5$secret')
      expect((await homelab.run('backup config git@latest')).stdout).not.to.contain('$5$secret')
      await homelab.json('backup files git@latest', {exitCode: 8})
      const [archive] = await homelab.json('backup files dns@latest')
      expect(archive).to.include({name: 'root.pxar.didx', kind: 'volume'})
      expect(await homelab.json('backup notes git@oldest "one\ntwo"')).to.include({notes: 'one\ntwo', changed: true})
      expect(await homelab.json('backup notes git@oldest "one\ntwo"')).to.include({changed: false})
      expect(await homelab.json('backup protect git@oldest')).to.include({protected: true, changed: true})
      await homelab.json('backup delete git@oldest git@latest --yes', {exitCode: 8})
      expect(await homelab.json('backup list git')).to.have.length(2)
      expect(await homelab.json('backup protect git@oldest --off')).to.include({protected: false})
      await homelab.json('backup delete git@oldest', {exitCode: 2})
      await homelab.json('backup delete git@oldest git --yes --if-exists', {exitCode: 2})
      expect(await homelab.json('backup delete git@oldest --yes')).to.include({deleted: true})
      expect((await homelab.json('backup delete git@oldest dns@latest --yes')).summary).to.deep.equal({
        ok: 2,
        failed: 0,
      })
      await homelab.json('backup show git@latest', {exitCode: 5})
    })

    it("applies the storage's retention only with --prune", async () => {
      const nas = stores().of('storages').get('nas')!
      const config = {...nas.config, 'prune-backups': 'keep-last=1'}
      stores()
        .of('storages')
        .put('nas', {...nas, config})
      for (const _ of [1, 2]) await homelab.json('backup run scratch --storage nas')

      expect(await homelab.json('backup list scratch')).to.have.length(2)
      await homelab.json('backup run scratch --storage nas --prune')
      expect(await homelab.json('backup list scratch')).to.have.length(1)
    })

    it("prunes each guest's backups by the rules, and keeps protected ones", async () => {
      for (let round = 0; round < 3; round++) await homelab.json('backup run git proxy --storage nas')

      await homelab.json('backup protect git@oldest')
      homelab.cluster.requests.length = 0
      const plan = await homelab.json('backup prune git --storage nas --keep-last 1 --dry-run')
      expect(onlyGets()).to.equal(true)
      expect(plan.results[0].backups.map(({mark}: {mark: string}) => mark)).to.deep.equal([
        'keep',
        'remove',
        'protected',
      ])
      await homelab.json('backup prune git --storage nas --keep-last 1', {exitCode: 2})
      const pruned = await homelab.json('backup prune git --storage nas --keep-last 1 --yes')
      expect(pruned.results[0]).to.include({ok: true, removed: 1, vmid: 101})
      expect(await homelab.json('backup list git')).to.have.length(2)
      expect(await homelab.json('backup list proxy')).to.have.length(3)
      await homelab.json('backup prune --all --storage nas --yes', {exitCode: 2})
      await homelab.json('backup prune --keep-last 1', {exitCode: 2})
      for (const last of ['--dry-run', '--yes']) {
        const kept = await homelab.run(`backup prune git --keep-last 0 ${last}`)
        expect(kept.stderr).to.contain('these rules keep every backup\n')
      }
    })

    it('deletes nothing if the server would prune differently from the rules', async () => {
      for (let round = 0; round < 3; round++) await homelab.json('backup run git --storage nas')

      const volumes = [...stores().of('volumes').values()].filter(({content}) => content === 'backup')
      const marks = volumes.map(({ctime, volid}) => ({volid, ctime, vmid: 101, type: 'qemu', mark: 'remove'}))
      homelab.cluster.intercept = ({method, path}) =>
        method === 'GET' && path.endsWith('/prunebackups')
          ? {
              answer: {
                status: 200,
                reason: 'OK',
                contentType: 'application/json;charset=UTF-8',
                body: JSON.stringify({data: marks}),
              },
            }
          : undefined
      const result = await homelab.json('backup prune git --storage nas --keep-last 2 --yes', {exitCode: 8})
      homelab.cluster.intercept = undefined
      expect(result.error.details.reason).to.equal('retention-differs')
      expect(await homelab.json('backup list git')).to.have.length(3)
    })

    it('restores a container next to the original without changing the original', async () => {
      option(201, {
        mp0: 'nas:201/vm-201-disk-0.raw,mp=/data,backup=1,size=8G',
        mp1: '/srv/production,mp=/srv',
        net1: 'name=eth1,bridge=vmbr0,hwaddr=BC:24:11:00:09:09,ip=192.0.2.9/24,gw=192.0.2.1,tag=20,type=veth',
      })
      const volume = (await homelab.json('backup run proxy --storage nas')).volume
      const before = JSON.stringify(stores().of('guests').get(201))
      const result = await homelab.json(`backup restore ${volume} --as proxy-test --start`)
      expect(result).to.deep.include({
        name: 'proxy-test',
        kind: 'copy',
        status: 'running',
        unpluggedNics: ['net0', 'net1'],
        leftOutMounts: [{key: 'mp1', source: '/srv/production', path: '/srv'}],
      })
      expect(JSON.stringify(stores().of('guests').get(201))).to.equal(before)
      const copy = config(result.vmid)
      expect(copy['mp1']).to.equal(undefined)
      expect(copy).to.include({hostname: 'proxy-test', onboot: 0, unprivileged: 1})
      for (const key of ['net0', 'net1']) {
        expect(copy[key]).to.match(/link_down=1/)
        expect(copy[key]).not.to.match(/BC:24:11:00:(?:02:01|09:09)/i)
      }

      // Not the server's own default, which is the storage "local".
      expect(copy['rootfs']).to.match(/^nas:/)
      expect(copy['mp0']).to.match(/^nas:.*mp=\/data/)
      const connected = await homelab.json(`backup restore ${volume} --as connected --keep-network`)
      expect(config(connected.vmid)['net1'])
        .to.match(/hwaddr=/)
        .and.not.match(/link_down|BC:24:11:00:09:09/i)
      const kept = await homelab.json(`backup restore ${volume} --as kept --keep-mounts --keep-network`)
      expect(Object.values(config(kept.vmid)).join(' ')).to.match(/ \/[\w/]+,mp=/)
    })

    it('restores with other hardware, on other storage and another bridge', async () => {
      const {volume} = await homelab.json('backup run git --storage nas')
      const flags = '--storage local-lvm --bridge vmbr0 --memory 1GiB --cores 1 --tag test'
      const result = await homelab.json(`backup restore ${volume} --as small ${flags} --set "description=a test"`)
      expect(config(result.vmid)).to.include({
        name: 'small',
        memory: '1024',
        cores: 1,
        tags: 'test',
        description: 'a test',
      })
      expect(config(result.vmid)['scsi0']).to.match(/^local-lvm:/)
      expect(config(result.vmid)['net0']).not.to.match(/link_down|BC:24:11:00:01:01/)
      homelab.cluster.requests.length = 0
      await homelab.json(`backup restore ${volume} --as x --set scsi0=nas:1`, {exitCode: 2})
      await homelab.json(`backup restore ${volume}`, {exitCode: 2})
      await homelab.json(`backup restore ${volume} --vmid 103`, {exitCode: 6})
      for (const name of ['db', '12345']) {
        const taken = await homelab.json(`backup restore ${volume} --as ${name} --dry-run`, {exitCode: 6})
        expect(taken.error.code).to.equal('already-exists')
        await homelab.json(`backup restore ${volume} --as ${name} --dry-run --allow-duplicate`)
      }

      await homelab.json(`backup restore ${volume} --as x --live`, {exitCode: 8})
      await homelab.json(`backup restore ${volume} --as x --node pve3`, {exitCode: 8})
      expect(onlyGets()).to.equal(true)
    })

    it('restores a guest in place, after a backup of its current state', async () => {
      const {volume} = await homelab.json('backup run git --storage nas')
      option(101, {memory: '512'})
      homelab.cluster.requests.length = 0
      await homelab.json(`backup restore ${volume} --in-place --yes`, {exitCode: 6})
      await homelab.json(`backup restore ${volume} --in-place --stop`, {exitCode: 2})
      expect(onlyGets()).to.equal(true)
      const result = await homelab.json(`backup restore ${volume} --in-place --stop --yes`)
      expect(result).to.include({vmid: 101, kind: 'in-place', status: 'running'})
      expect(config(101)).to.include({memory: '4096', net0: 'virtio=BC:24:11:00:01:01,bridge=vmbr0'})
      const safety = await homelab.json(`backup config ${result.safetyCopy.volume}`)
      expect(safety.config.memory).to.equal('512')
    })

    it('refuses a restore in place if another guest has taken the name', async () => {
      const {volume} = await homelab.json('backup run git --storage nas')
      for (const [from, to] of [
        ['git', 'git-old'],
        ['scratch', 'git'],
      ]) {
        await homelab.run(`vm rename ${from} ${to}`)
      }

      const restore = `backup restore ${volume} --in-place --stop --dry-run`
      expect((await homelab.json(restore, {exitCode: 6})).error?.code).to.equal('already-exists')
      await homelab.json(`${restore} --allow-duplicate`)
    })

    it('does not overwrite the guest that has the VMID of a former one', async () => {
      await homelab.json('backup run scratch --storage nas')
      await homelab.run('vm rename scratch mail')
      const result = await homelab.json('backup restore scratch@latest --in-place --yes', {exitCode: 6})
      expect(result.error.message).to.equal('cannot overwrite mail (VM 103): it is not called "scratch"')
      await homelab.json('backup restore mail@latest --in-place --dry-run')
    })

    it('does not overwrite a VM with a backup of the former one with its VMID', async () => {
      const {volume} = await homelab.json('backup run scratch --storage nas')
      await homelab.run('vm delete scratch --yes')
      // Both are dated by the second.
      await homelab.cluster.simulator.advance(2)
      await homelab.run('vm create mail --empty --vmid 103 --storage local-lvm')
      const result = await homelab.json('backup restore mail@latest --in-place --yes', {exitCode: 6})
      expect(result.error.details.reason).to.equal('other-guest')
      await homelab.json(`backup restore ${volume} --in-place --dry-run`)
    })

    it('cancels a restore in place if the safety backup fails', async () => {
      const {volume} = await homelab.json('backup run git --storage nas')
      option(101, {memory: '512'})
      await homelab.cluster.simulator.faults.add({kind: 'task-fail', type: 'vzdump', text: 'no luck'})
      const result = await homelab.json(`backup restore ${volume} --in-place --stop --yes`, {exitCode: 7})
      expect(result.error.message).to.contain('nothing was restored').and.to.contain('is running again')
      expect(stores().of('guests').get(101)?.run).not.to.equal(undefined)
      expect(config(101)).to.include({memory: '512'})
    })

    it('restores a deleted guest, found by its name in the backup notes', async () => {
      await homelab.json('backup run scratch --storage nas')
      await homelab.json('vm delete scratch --yes')
      const result = await homelab.json('backup restore scratch@latest --vmid 103')
      expect(result).to.include({vmid: 103, kind: 'return', name: 'scratch'})
      expect(config(103)['net0']).to.equal('virtio=BC:24:11:00:01:03,bridge=vmbr0')
    })

    it('reports what a failed restore left behind', async () => {
      const {volume} = await homelab.json('backup run scratch --storage nas')
      await homelab.cluster.simulator.faults.add({kind: 'task-fail', type: 'qmrestore', text: 'no luck'})
      const result = await homelab.json(`backup restore ${volume} --as broken`, {exitCode: 7})
      // Since 9.3, Proxmox VE removes the incomplete VM itself.
      const leftBehind = pveVersion !== '9.3'
      expect(result.error.details).to.include({leftBehind})
      expect(result.error.hint).to.contain(
        leftBehind ? `homelab proxmox vm delete ${result.error.details.vmid}` : 'Nothing was left behind',
      )
    })

    it('restores from a backup server, also while the VM runs', async () => {
      const {volume} = await homelab.json('backup run scratch --storage pbs')
      const result = await homelab.json(`backup restore ${volume} --as quick --live --bandwidth 100MiB`)
      expect(result).to.include({status: 'running', kind: 'copy'})
    })
  })
}
