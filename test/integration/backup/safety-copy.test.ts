import {expect} from 'chai'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {stepsOn} from '../../helpers/guests/guest-steps.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

for (const storage of ['nas', 'pbs'] as const) {
  describe(`the safety copy of a restore in place, on ${storage}`, () => {
    let cluster: TestCluster
    let home: ConfigFolder

    beforeEach(async () => {
      cluster = await startCluster()
      home = new ConfigFolder()
      const storages = cluster.simulator.world.store.of('storages')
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

    afterEach(async () => {
      await cluster.stop()
      home.remove()
    })

    const {config, done, refused} = stepsOn(() => cluster)
    const spoil = () => {
      const guests = cluster.simulator.world.store.of('guests')
      guests.update(101, {config: {...config(101), memory: '512'}})
    }

    // The commands share the record of the tests.
    const run = async (line: string): Promise<string> => {
      const output = await cluster.run(line.split(' '), {configDir: home.path})
      expect(output.exitCode, output.stderr + output.stdout).to.equal(0)
      return output.stdout
    }

    const testedRestore = async (backup: string, output: string) => {
      if (storage === 'pbs') await run(`proxmox backup test ${backup} --full --yes`)
      return run(`proxmox backup restore ${backup} --in-place --stop --yes -o ${output}`)
    }

    const restore = async (backup: string) => JSON.parse(await testedRestore(backup, 'json'))

    it('the safety copy is never chosen by default', async () => {
      const {volume} = await done('backup', 'run', 'git', '--storage', storage)
      for (let attempt = 0; attempt < 2; attempt++) {
        spoil()
        const restored = await restore('git@latest')
        expect(restored.source.volume).to.equal(volume)
        expect(config(101)['memory']).to.equal('4096')
        expect(restored.safetyCopy.volume).not.to.equal(volume)
      }

      expect((await done('backup', 'show', 'git@oldest')).volume).to.equal(volume)
      const [covered] = (await done('backup', 'audit', 'git')).guests
      expect(covered.newest.volume).to.equal(volume)
      const prune = ['backup', 'prune', 'git', '--storage', storage, '--keep-last', '1']
      const [plan] = (await done(...prune, '--dry-run')).results
      const marks = plan.backups.map((backup: {mark: string; volume: string}) => [
        backup.mark,
        backup.volume === volume,
      ])
      expect(marks).to.deep.equal([
        ['protected', false],
        ['protected', false],
        ['keep', true],
      ])
      const [first, second, own] = await done('backup', 'list', 'git')
      const copies = [first, second]
      const usage = await done('storage', 'usage', storage, '--by-guest')
      const newest = usage.find(({vmid}: {vmid: number}) => vmid === 101).newestBackupAt
      expect(Date.parse(newest)).to.equal(Date.parse(own.createdAt))
      expect(copies.every(({safetyCopy}) => safetyCopy)).to.equal(true)
      expect(copies[0].notes).to.equal(`safety copy of git before restoring ${volume}`)
    })

    it('a repeated restore names the safety copy of the first attempt, and a restore of another backup does not', async () => {
      await done('backup', 'run', 'git', '--storage', storage)
      const {safetyCopy} = await restore('git@latest')
      const repeated = await restore('git@latest')
      expect(repeated.earlierSafetyCopy).to.equal(safetyCopy.volume)
      expect(String(repeated.warnings)).to.contain(`Earlier safety copy: ${safetyCopy.volume}`)
      expect(String((await restore(safetyCopy.volume)).warnings)).not.to.contain('Earlier safety')
    })

    it('the safety copy can be restored and deleted by its volume ID', async () => {
      await done('backup', 'run', 'git', '--storage', storage)
      spoil()
      const stdout = await testedRestore('git@latest', 'table')
      const [, command = ''] = /to restore it: homelab (.*)$/m.exec(stdout) ?? []
      for (const line of command.split('; homelab ')) await run(`${line} --yes`)

      expect(config(101)['memory']).to.equal('512')
      const volume = command.split(' ')[3]!
      await done('backup', 'delete', volume, '--yes')
      expect(JSON.stringify(await done('backup', 'list', 'git'))).not.to.contain(`"volume":"${volume}"`)
    })

    it('the safety copy is not chosen even if it is the only backup', async () => {
      const {volume} = await done('backup', 'run', 'git', '--storage', storage)
      const {safetyCopy} = await restore(volume)
      await done('backup', 'delete', volume, '--yes')
      const error = await refused(5, 'backup', 'restore', 'git@latest', '--as', 'copy')
      expect(error.hint).to.contain(safetyCopy.volume)
    })
  })
}

describe('the safety copy of a container', () => {
  let cluster: TestCluster

  beforeEach(async () => {
    cluster = await startCluster()
  })

  afterEach(() => cluster.stop())

  const {done, refused, volumes} = stepsOn(() => cluster)
  const restore = ['backup', 'restore', 'proxy@latest', '--in-place', '--stop', '--yes']

  it('the safety copy must include all volumes that the restore deletes', async () => {
    await done('backup', 'run', 'proxy', '--storage', 'nas')
    await done('lxc', 'disk', 'add', 'proxy', 'nas:20,backup=no', '--mount', '/photos')
    const error = await refused(8, ...restore)
    expect(error.message).to.contain('mp0 (nas:201/vm-201-disk-1.raw)')
    const guests = cluster.simulator.world.store.of('guests')
    const {mp0, ...config} = guests.get(201)!.config
    guests.update(201, {config: {...config, unused0: 'nas:201/vm-201-disk-1.raw'}})
    await refused(8, ...restore)
    guests.update(201, {config: {...config, mp0: `${mp0},backup=1`}})
    expect((await done(...restore)).safetyCopy).to.have.property('volume')
  })

  it('the safety copy can be skipped to delete volumes without backups', async () => {
    await done('backup', 'run', 'proxy', '--storage', 'nas')
    await done('lxc', 'disk', 'add', 'proxy', 'nas:20,backup=no', '--mount', '/photos')
    await done(...restore, '--no-safety-copy')
    expect(volumes(201).filter(({content}) => content === 'rootdir')).to.have.length(1)
  })
})

describe('a failed restore in place', () => {
  let cluster: TestCluster

  beforeEach(async () => {
    cluster = await startCluster()
  })

  afterEach(() => cluster.stop())

  const {config, done, run} = stepsOn(() => cluster)

  for (const [topic, vmid] of [
    ['lxc', 201],
    ['vm', 101],
  ] as const) {
    it(`puts the safety copy back and starts the guest (${topic})`, async () => {
      await done('backup', 'run', String(vmid), '--storage', 'nas')
      await cluster.simulator.faults.add({kind: 'backup-damage', vmid, storage: 'nas', damage: 'truncated'})
      await done(topic, 'tag', 'add', String(vmid), 'newer')
      const {net0, onboot, tags} = config(vmid)
      const {exitCode, result} = await run('backup', 'restore', `${vmid}@latest`, '--in-place', '--stop', '--yes')
      expect(exitCode, JSON.stringify(result)).to.equal(11)
      expect(config(vmid)).to.include({net0, tags})
      expect(config(vmid)['onboot']).to.equal(onboot)
      expect(await done(topic, 'show', String(vmid))).to.include({status: 'running'})
    })
  }

  it('exits with 12 and names the safety copy if the rollback fails too', async () => {
    await done('backup', 'run', 'git', '--storage', 'nas')
    await cluster.simulator.faults.add({kind: 'task-fail', type: 'qmrestore', times: 2})
    const {exitCode, result} = await run('backup', 'restore', 'git@latest', '--in-place', '--stop', '--yes')
    expect(exitCode).to.equal(12)
    expect(result.error.hint).to.contain('To restore the previous state: homelab proxmox backup restore nas:backup/')
  })
})
