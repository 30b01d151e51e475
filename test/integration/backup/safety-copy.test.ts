import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'
import {stepsOn} from '../../helpers/guests/guest-steps.js'

for (const storage of ['nas', 'pbs'] as const) {
  describe(`the safety copy of a restore in place, on ${storage}`, () => {
    const homelab = useHomelab()

    beforeEach(() => {
      const storages = homelab.cluster.simulator.world.store.of('storages')
      const {config, ...nas} = storages.get('nas')!
      storages.put('nas', {...nas, config: {...config, 'prune-backups': 'keep-last=1'}})
      const server = {storage: 'pbs', type: 'pbs', content: 'backup', server: '192.0.2.9', datastore: 'main', shared: 1}
      storages.put('pbs', {...nas, storage: 'pbs', type: 'pbs', config: {...server, 'prune-backups': 'keep-last=1'}})
      // The safety copy goes to a backup server only if no other storage takes it.
      for (const [key, other] of storages.entries()) {
        if (other.storage === storage) continue

        const content = String(other.config['content'])
          .split(',')
          .filter((type) => type !== 'backup')
          .join(',')
        storages.put(key, {...other, config: {...other.config, content}})
      }
    })

    const {config, refused} = stepsOn(() => homelab.cluster)
    const spoil = () => {
      const guests = homelab.cluster.simulator.world.store.of('guests')
      guests.update(101, {config: {...config(101), memory: '512'}})
    }

    const testedRestore = async (backup: string, output: string) => {
      if (storage === 'pbs') await homelab.run(`backup test ${backup} --full --yes`)

      const {stdout} = await homelab.run(`backup restore ${backup} --in-place --stop --yes -o ${output}`)
      return stdout
    }

    const restore = async (backup: string) => JSON.parse(await testedRestore(backup, 'json'))

    it('the safety copy is never chosen by default', async () => {
      const {volume} = await homelab.json(`backup run git --storage ${storage}`)
      for (let attempt = 0; attempt < 2; attempt++) {
        spoil()
        const restored = await restore('git@latest')
        expect(restored.source.volume).to.equal(volume)
        expect(config(101)['memory']).to.equal('4096')
        expect(restored.safetyCopy.volume).not.to.equal(volume)
      }

      expect((await homelab.json('backup show git@oldest')).volume).to.equal(volume)
      const [covered] = (await homelab.json('backup audit git')).guests
      expect(covered.newest.volume).to.equal(volume)
      const prune = `backup prune git --storage ${storage} --keep-last 1`
      const [plan] = (await homelab.json(`${prune} --dry-run`)).results
      const marks = plan.backups.map((backup: {mark: string; volume: string}) => [
        backup.mark,
        backup.volume === volume,
      ])
      expect(marks).to.deep.equal([
        ['protected', false],
        ['protected', false],
        ['keep', true],
      ])
      const [first, second, own] = await homelab.json('backup list git')
      const copies = [first, second]
      const usage = await homelab.json(`storage usage ${storage} --by-guest`)
      const newest = usage.find(({vmid}: {vmid: number}) => vmid === 101).newestBackupAt
      expect(Date.parse(newest)).to.equal(Date.parse(own.createdAt))
      expect(copies.every(({safetyCopy}) => safetyCopy)).to.equal(true)
      expect(copies[0].notes).to.equal(`safety copy of git before restoring ${volume}`)
    })

    it('a repeated restore names the safety copy of the first attempt, and a restore of another backup does not', async () => {
      await homelab.json(`backup run git --storage ${storage}`)
      const {safetyCopy} = await restore('git@latest')
      const repeated = await restore('git@latest')
      expect(repeated.earlierSafetyCopy).to.equal(safetyCopy.volume)
      expect(String(repeated.warnings)).to.contain(`Earlier safety copy: ${safetyCopy.volume}`)
      expect(String((await restore(safetyCopy.volume)).warnings)).not.to.contain('Earlier safety')
    })

    it('the safety copy can be restored and deleted by its volume ID', async () => {
      await homelab.json(`backup run git --storage ${storage}`)
      spoil()
      const stdout = await testedRestore('git@latest', 'table')
      const [, command = ''] = /to restore it: homelab (.*)$/m.exec(stdout) ?? []
      for (const line of command.split('; homelab ')) await homelab.run(`${line} --yes`)

      expect(config(101)['memory']).to.equal('512')
      const volume = command.split(' ')[3]!
      await homelab.json(`backup delete ${volume} --yes`)
      expect(JSON.stringify(await homelab.json('backup list git'))).not.to.contain(`"volume":"${volume}"`)
    })

    it('the safety copy is not chosen even if it is the only backup', async () => {
      const {volume} = await homelab.json(`backup run git --storage ${storage}`)
      const {safetyCopy} = await restore(volume)
      await homelab.json(`backup delete ${volume} --yes`)
      const error = await refused(5, 'backup', 'restore', 'git@latest', '--as', 'copy')
      expect(error.hint).to.contain(safetyCopy.volume)
    })
  })
}

describe('the safety copy of a container', () => {
  const homelab = useHomelab()
  const {refused, volumes} = stepsOn(() => homelab.cluster)
  const restore = 'backup restore proxy@latest --in-place --stop --yes'

  it('the safety copy must include all volumes that the restore deletes', async () => {
    await homelab.json('backup run proxy --storage nas')
    await homelab.json('lxc disk add proxy nas:20,backup=no --mount /photos')
    const error = await refused(8, ...restore.split(' '))
    expect(error.message).to.contain('mp0 (nas:201/vm-201-disk-1.raw)')
    const guests = homelab.cluster.simulator.world.store.of('guests')
    const {mp0, ...config} = guests.get(201)!.config
    guests.update(201, {config: {...config, unused0: 'nas:201/vm-201-disk-1.raw'}})
    await refused(8, ...restore.split(' '))
    guests.update(201, {config: {...config, mp0: `${mp0},backup=1`}})
    expect((await homelab.json(restore)).safetyCopy).to.have.property('volume')
  })

  it('the safety copy can be skipped to delete volumes without backups', async () => {
    await homelab.json('backup run proxy --storage nas')
    await homelab.json('lxc disk add proxy nas:20,backup=no --mount /photos')
    await homelab.json(`${restore} --no-safety-copy`)
    expect(volumes(201).filter(({content}) => content === 'rootdir')).to.have.length(1)
  })
})

describe('a failed restore in place', () => {
  const homelab = useHomelab()
  const {config} = stepsOn(() => homelab.cluster)

  for (const [topic, vmid] of [
    ['lxc', 201],
    ['vm', 101],
  ] as const) {
    it(`puts the safety copy back and starts the guest (${topic})`, async () => {
      await homelab.json(`backup run ${vmid} --storage nas`)
      await homelab.cluster.simulator.faults.add({kind: 'backup-damage', vmid, storage: 'nas', damage: 'truncated'})
      await homelab.json(`${topic} tag add ${vmid} newer`)
      const {net0, onboot, tags} = config(vmid)
      await homelab.json(`backup restore ${vmid}@latest --in-place --stop --yes`, {exitCode: 11})
      expect(config(vmid)).to.include({net0, tags})
      expect(config(vmid)['onboot']).to.equal(onboot)
      expect(await homelab.json(`${topic} show ${vmid}`)).to.include({status: 'running'})
    })
  }

  it('exits with 12 and names the safety copy if the rollback fails too', async () => {
    await homelab.json('backup run git --storage nas')
    await homelab.cluster.simulator.faults.add({kind: 'task-fail', type: 'qmrestore', times: 2})
    const result = await homelab.json('backup restore git@latest --in-place --stop --yes', {exitCode: 12})
    expect(result.error.hint).to.contain('To restore the previous state: homelab proxmox backup restore nas:backup/')
  })
})
