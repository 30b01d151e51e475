import {expect} from 'chai'
import type {SnapshotRecord} from '../../../src/simulator/kernel/state.js'
import {useHomelab} from '../../helpers/fixture.js'
import {RELEASES, type Release} from '../../helpers/proxmox/releases.js'
import {DISK_STORAGES, storageFixture, type DiskStorage} from '../../helpers/proxmox/storage-fixture.js'

/** Polls quickly, because simulated tasks finish fast. */
const QUICK = {HOMELAB_POLL_INTERVAL: '5ms'}

describe('snapshots', () => {
  const homelab = useHomelab({cluster: 'manual', defaults: () => ({env: QUICK})})

  const open = async (storage: DiskStorage = 'thin', pveVersion: Release = '9.3') => {
    await homelab.startCluster({fixture: storageFixture(storage), pveVersion})
  }

  const writes = () => homelab.cluster.requests.filter(({method}) => method !== 'GET')

  const refused = async (exitCode: number, line: string) => {
    homelab.cluster.requests.length = 0
    const {error} = await homelab.json(line, {exitCode})
    expect(writes()).to.deep.equal([])
    return error
  }

  const guests = () => homelab.cluster.simulator.world.store.of('guests')
  const guest = (vmid: number) => guests().get(vmid)!
  const names = (vmid: number) => Object.keys(guest(vmid).snapshots ?? {})

  const put = (
    vmid: number,
    snapshots: Record<string, Partial<SnapshotRecord> & {snaptime: number}>,
    parent?: string,
  ) => {
    const now = guest(vmid)
    const config = {...now.config, ...(parent !== undefined && {parent})}
    const whole = Object.entries(snapshots).map(([name, snapshot]) => [name, {config: now.config, ...snapshot}])
    guests().update(vmid, {config, snapshots: Object.fromEntries(whole)})
  }

  const at = (text: string) => Date.parse(text) / 1000
  const AUTO = 'homelab:auto'

  for (const pveVersion of RELEASES) {
    for (const storage of DISK_STORAGES) {
      it(`${pveVersion}, ${storage}: VM snapshots are created, listed, compared, rolled back and deleted`, async () => {
        await open(storage, pveVersion)
        const taken = await homelab.json('snapshot create web before --description "Debian 12 to 13"')
        expect(taken).to.deep.include({vmid: 100, guest: 'web', name: 'before', ram: false, automatic: false})
        expect(taken.task.outcome).to.equal('ok')
        expect(taken.createdAt).to.match(/^\d{4}-.*Z$/)
        expect(guest(100).snapshots?.['before']?.description).to.equal('Debian 12 to 13')
        guests().update(100, {config: {...guest(100).config, cores: 4}})
        await homelab.json('snapshot create 100 after')

        const rows = await homelab.json('snapshot list web')
        expect(rows.map(({name, parent}: {name: string; parent?: string}) => [name, parent])).to.deep.equal([
          ['before', undefined],
          ['after', 'before'],
        ])
        expect(rows[0]).to.deep.include({guest: 'web', current: false, description: 'Debian 12 to 13', ram: false})
        expect(rows[1]).to.deep.include({parentOfCurrent: true})
        const shown = await homelab.json('snapshot show web before')
        expect(shown).to.deep.include({children: ['after'], parentOfCurrent: false})
        expect(shown.config.cores).to.equal(1)

        const result = await homelab.json('snapshot diff web before', {exitCode: 1})
        expect(result.differences).to.deep.equal([{key: 'cores', left: 1, right: 4}])
        expect(await homelab.json('snapshot diff web after')).to.deep.include({same: true, differences: []})
        await homelab.json('snapshot diff web before after', {exitCode: 1})

        if (storage === 'tank') {
          const error = await refused(8, 'snapshot rollback web before --yes')
          expect(error.message).to.contain('scsi0 is on tank (ZFS)')
          expect(error.hint).to.contain('snapshot delete 100 after')
          await homelab.json('snapshot delete web after --yes')
        }

        const back = await homelab.json('snapshot rollback web before --yes')
        expect(back).to.include({name: 'before', status: 'stopped', previousStatus: 'stopped'})
        expect(guest(100).config['cores']).to.equal(1)
        expect(guest(100).config['parent']).to.equal('before')
        const gone = await homelab.json('snapshot delete web before --yes')
        expect(gone).to.deep.include({deleted: ['before'], changed: true})
        expect(names(100)).to.deep.equal(storage === 'tank' ? [] : ['after'])
      })

      it(`${pveVersion}, ${storage}: container snapshots work if the storage supports them`, async () => {
        await open(storage, pveVersion)
        if (storage === 'files') {
          const error = await refused(8, 'snapshot create dns before')
          expect(error.message).to.contain('rootfs is a raw file on files')
          expect(error.hint).to.contain('lxc disk move 200 rootfs')
          return
        }

        expect(await homelab.json('snapshot create proxy before --description one')).to.include({ram: false})
        expect((await homelab.json('snapshot list proxy'))[0].description).to.equal('one')
        const back = await homelab.json('snapshot rollback proxy before --yes')
        expect(back).to.include({status: 'running', previousStatus: 'running'})
        expect(guest(201).run).not.to.equal(undefined)
        expect((await homelab.json('snapshot rollback proxy before --no-start --yes')).status).to.equal('stopped')
        expect(guest(201).run).to.equal(undefined)
        await homelab.json('snapshot create proxy later')
        if (storage === 'tank') await refused(8, 'snapshot rollback proxy before --yes')

        await homelab.json('snapshot delete proxy before later --yes')
        expect(names(201)).to.deep.equal([])
      })
    }

    it(`${pveVersion}: a rollback keeps the VM's power state, with and without its memory`, async () => {
      await open('files', pveVersion)
      expect(await homelab.json('snapshot create db warm --ram')).to.include({ram: true, status: 'running'})
      await homelab.json('snapshot create db cold')
      expect((await homelab.json('snapshot list db'))[0]).to.include({name: 'warm', ram: true})
      const running = () => guest(101).run !== undefined
      const back = async (args: string) => (await homelab.json(`snapshot rollback db ${args} --yes`)).status

      expect(await back('cold')).to.equal('running')
      expect(running()).to.equal(true)
      expect(await back('warm')).to.equal('running')
      expect(running()).to.equal(true)
      expect(await back('warm --no-start')).to.equal('stopped')
      expect(running()).to.equal(false)
      expect(await back('cold')).to.equal('stopped')
      expect(await back('warm')).to.equal('stopped')
      expect(running()).to.equal(false)
      expect(await back('cold --start')).to.equal('running')
      expect(running()).to.equal(true)
    })
  }

  it('shows snapshots as a tree, as a table and as names', async () => {
    await open()
    put(
      100,
      {
        base: {snaptime: at('2026-11-01T10:00Z'), description: 'clean'},
        a1: {snaptime: at('2026-11-02T10:00Z'), parent: 'base', vmstate: true},
        b1: {snaptime: at('2026-11-03T10:00Z'), parent: 'base', description: `x\n${AUTO}`},
        broken: {snaptime: at('2026-11-04T10:00Z'), parent: 'b1', snapstate: 'prepare'},
      },
      'a1',
    )
    const env = {LANG: 'C.UTF-8'}
    const {stdout} = await homelab.run('snapshot list', {env})
    expect(stdout.split('\n')).to.deep.equal([
      'web (VM 100) on pve1',
      '└─ base           2026-11-01 02:00:00  clean',
      '   ├─ a1          2026-11-02 02:00:00  with memory',
      '   │  └─ current  stopped',
      '   └─ b1          2026-11-03 02:00:00  automatic  x',
      '      └─ broken   2026-11-04 02:00:00  incomplete (prepare)',
      '',
    ])
    const table = await homelab.run('snapshot list web --columns name,snapState')
    expect(table.stdout).to.match(/^NAME +INCOMPLETE\n/)
    const asNames = await homelab.run('snapshot list -l name~w -o name')
    expect(asNames.stdout).to.equal('base\na1\nb1\nbroken\n')
    const rows = await homelab.json('snapshot list')
    expect(rows.find(({name}: {name: string}) => name === 'b1')).to.deep.include({automatic: true, description: 'x'})
    expect(rows.find(({name}: {name: string}) => name === 'broken')).to.include({snapState: 'prepare'})
    expect(await homelab.json('snapshot list far')).to.deep.equal([])
    const shown = await homelab.run('snapshot show web a1')
    expect(shown.stdout).to.contain('memory:').and.to.contain('the current state').and.to.contain('cores: 1')
  })

  it('leaves a storage for the memory to the server if the login cannot see it', async () => {
    await open()
    const guests = homelab.cluster.simulator.world.store.of('guests')
    const db = guests.get(101)!
    guests.update(101, {config: {...db.config, vmstatestorage: 'hidden'}})
    expect(await homelab.json('snapshot create db x1 --ram --dry-run')).to.include({ram: true})
  })

  it('refuses invalid snapshot operations before any request', async () => {
    await open()
    await homelab.json('snapshot create web before')
    expect((await refused(6, 'snapshot create web before')).code).to.equal('already-exists')
    for (const name of ['current', 'x', '1st', 'a.b', 'a'.repeat(41), 'x{what}']) {
      expect((await refused(2, `snapshot create web --name ${name}`)).code, name).to.equal('usage')
    }

    expect((await refused(2, 'snapshot create dns vzdump')).message).to.contain('container')
    expect((await refused(2, 'snapshot create web db')).hint).to.contain('--name db')
    expect((await refused(5, 'snapshot create nobody before')).code).to.equal('not-found')
    expect((await refused(6, 'snapshot create web x1 --ram')).message).to.contain('no memory to include')
    expect((await refused(8, 'snapshot create proxy x1 --ram')).message).to.contain('container')
    expect((await refused(5, 'snapshot rollback web befor --yes')).hint).to.contain('"before"')
    expect((await refused(5, 'snapshot delete web nothing --yes')).code).to.equal('not-found')
    expect((await refused(5, 'snapshot show web nothing')).code).to.equal('not-found')
    expect((await refused(5, 'snapshot diff web nothing')).code).to.equal('not-found')
    expect((await refused(2, 'snapshot rollback web before')).hint).to.contain('--yes')
    expect((await refused(2, 'snapshot delete web before')).hint).to.contain('--yes')
    expect((await refused(2, 'snapshot rollback web')).message).to.contain('missing snapshot name')
    expect((await refused(2, 'snapshot delete web before after --no-wait --yes')).hint).to.contain('--no-wait')

    guests().update(100, {config: {...guest(100).config, lock: 'backup'}})
    for (const line of [
      'snapshot create web x1',
      'snapshot rollback web before --yes',
      'snapshot delete web before --yes',
    ]) {
      const error = await refused(6, line)
      expect(error.message).to.contain('locked (backup): a backup is running')
      expect(error.hint).to.contain('vm unlock 100')
    }

    guests().update(100, {config: {...guest(100).config, lock: undefined} as never, snapshots: {}})
    guests().update(102, {config: {...guest(102).config, template: 1}})
    expect((await refused(8, 'snapshot create far x1')).message).to.contain('template')
    guests().update(101, {config: {...guest(101).config, hostpci0: '0000:01:00'}})
    expect((await refused(8, 'snapshot create db x1 --ram')).message).to.contain('hostpci0')
    put(101, {half: {snaptime: at('2026-11-04T10:00Z'), snapstate: 'prepare'}})
    expect((await refused(6, 'snapshot rollback db half --yes')).message).to.contain('incomplete')
  })

  it('names the disks that do not support snapshots', async () => {
    await open()
    guests().update(200, {config: {...guest(200).config, mp0: '/srv/media,mp=/media'}})
    expect((await refused(8, 'snapshot create dns x1')).message).to.contain('mp0 is a directory or device of the node')
    expect((await refused(8, 'snapshot create dns x1')).hint).to.match(/mp0 is attached.*backup run 200$/)
    expect((await refused(8, 'snapshot create dns x1')).details.disks).to.have.length(1)
  })

  it('refuses to save the memory without enough free space', async () => {
    await open()
    await homelab.cluster.simulator.faults.add({kind: 'storage-full', storage: 'thin', freeBytes: 2 ** 20})
    const error = await refused(8, 'snapshot create db x1 --ram')
    expect(error.code).to.equal('no-capacity')
    expect(error.hint).to.contain('vmstatestorage')
  })

  it('volume chains roll back only to the newest snapshot', async () => {
    await open('files')
    await homelab.json('snapshot create web first')
    await homelab.json('snapshot create web second')
    const storages = homelab.cluster.simulator.world.store.of('storages')
    const files = storages.get('files')!
    storages.update('files', {config: {...files.config, 'snapshot-as-volume-chain': 1}})
    expect((await refused(8, 'snapshot rollback web first --yes')).message).to.contain('volume chain')
    await homelab.json('snapshot rollback web second --yes')
  })

  it('snapshots several guests by a pattern, and reports each result', async () => {
    await open()
    await homelab.json('snapshot create web lab-100')
    const result = await homelab.json('snapshot create web db dns --name lab-{vmid} --ram', {exitCode: 9})
    expect(result.results.map(({ok, name}: {ok: boolean; name?: string}) => [ok, name])).to.deep.equal([
      [false, undefined],
      [true, 'lab-101'],
      [true, 'lab-200'],
    ])
    expect(result.results[0].error.code).to.equal('already-exists')
    expect(result.results[1].ram).to.equal(true)
    expect(result.results[2].ram).to.equal(false)

    const nightly = await homelab.json('snapshot create -l type=lxc nightly-{name}-{date}')
    for (const {automatic, guest: name, name: snapshot} of nightly.results) {
      expect(snapshot).to.match(new RegExp(`^nightly-${name}-\\d{8}$`))
      expect(automatic).to.equal(true)
    }

    expect(nightly.summary).to.deep.equal({ok: 2, failed: 0})
    const [plain] = [await homelab.json('snapshot create web')]
    expect(plain.name).to.match(/^auto-\d{8}-\d{6}$/)
    expect(guest(100).snapshots?.[plain.name]?.description).to.equal(AUTO)
    expect(await homelab.json('snapshot create web keep-{date} --no-automatic')).to.include({automatic: false})
  })

  it('plans without sending anything', async () => {
    await open()
    await homelab.json('snapshot create web before')
    homelab.cluster.requests.length = 0
    expect(await homelab.json('snapshot create db x1 --ram --dry-run')).to.deep.include({
      dryRun: true,
      name: 'x1',
      ram: true,
    })
    expect(await homelab.json('snapshot rollback web before --start -n')).to.deep.include({name: 'before', start: true})
    expect(await homelab.json('snapshot delete web before -n')).to.deep.include({delete: ['before']})
    const several = await homelab.json('snapshot create web db --name before -n', {exitCode: 9})
    expect(several.results[0].error.code).to.equal('already-exists')
    const native = await homelab.run('snapshot create db x1 --ram --print-native')
    expect(native.stdout).to.contain('qm snapshot 101 x1 --vmstate 1')
    expect(writes()).to.deep.equal([])
  })

  it('deletes intermediate snapshots of several guests, and skips guests without them', async () => {
    await open()
    for (const name of ['first', 'second', 'third']) await homelab.json(`snapshot create web ${name}`)

    await homelab.json('snapshot create db second')
    const result = await homelab.json('snapshot delete --all second --yes')
    expect(result.results.map(({deleted}: {deleted: string[]}) => deleted.length)).to.deep.equal([1, 1, 0, 0, 0])
    expect(guest(100).snapshots?.['third']?.parent).to.equal('first')
    expect((await refused(5, 'snapshot delete --all second --yes')).code).to.equal('not-found')
  })

  it('snapshot delete refuses a second guest among the snapshots, and its hint deletes from both', async () => {
    await open()
    await homelab.json('snapshot create web db build')
    for (const guestWords of ['gone db', 'web 101']) {
      await refused(2, `snapshot delete ${guestWords} build --if-exists --yes`)
    }

    const {hint} = await refused(2, 'snapshot delete web db build --if-exists --yes')
    await homelab.json(`snapshot ${hint.split('homelab proxmox snapshot ')[1]} --yes`)
    expect([names(100), names(101)]).to.deep.equal([[], []])
  })

  it('snapshot delete accepts a snapshot that has the name of a guest, also the second time', async () => {
    await open()
    for (const name of ['db', 'build']) await homelab.json(`snapshot create web --name ${name}`)

    await homelab.json('snapshot delete web db build --yes')
    await homelab.json('snapshot delete web db --if-exists --yes')
    expect(names(100)).to.deep.equal([])
  })

  it("prunes its own snapshots by the rules in the node's time zone, and never manual ones", async () => {
    await open()
    const days = Array.from({length: 10}, (_, index) => `2026-11-${String(index + 1).padStart(2, '0')}`)
    const chain = [...days.map((day) => [`nightly-${day}`, AUTO]), ['by-hand', 'mine']]
    put(
      100,
      Object.fromEntries(
        chain.map(([name, description], index) => [
          name!,
          {
            snaptime: at(`${days[index] ?? '2026-11-11'}T02:00Z`),
            description: description!,
            ...(index > 0 && {parent: chain[index - 1]![0]!}),
          },
        ]),
      ),
      'by-hand',
    )
    put(101, {half: {snaptime: at('2026-11-01T02:00Z'), description: AUTO, snapstate: 'delete'}}, undefined)
    const rules = '--keep-last 2 --keep-daily 3'
    homelab.cluster.requests.length = 0
    const {results: plan} = await homelab.json(`snapshot prune --all ${rules} -n`)
    expect(writes()).to.deep.equal([])
    expect(plan[0].delete).to.deep.equal(days.slice(0, 5).map((day) => `nightly-${day}`))
    const marks = new Map(
      plan[0].decisions.map(({by, mark, snapshot}: {by?: string; mark: string; snapshot: string}) => [
        snapshot,
        by ?? mark,
      ]),
    )
    expect([...marks.values()].slice(5)).to.deep.equal(['daily', 'daily', 'daily', 'last', 'last', 'foreign'])
    expect(plan[1]).to.deep.include({delete: []})
    expect(plan[1].decisions[0].mark).to.equal('incomplete')

    expect((await refused(2, `snapshot prune --all ${rules}`)).hint).to.contain('--yes')
    expect((await refused(2, 'snapshot prune --all --yes')).message).to.contain('missing retention policy')
    const pruned = await homelab.run(`snapshot prune --all ${rules} --yes --json`)
    expect(pruned.stderr).to.contain('nightly-2026-11-01')
    expect(pruned.json().results[0].deleted).to.have.length(5)
    expect(names(100)).to.deep.equal([...days.slice(5).map((day) => `nightly-${day}`), 'by-hand'])
    expect(guest(100).snapshots?.['nightly-2026-11-06']).not.to.have.property('parent')
    expect(guest(100).config['parent']).to.equal('by-hand')

    // Only the clock of the server counts.
    const now = () => Date.now() - 365 * 24 * 3_600_000
    const byAge = 'snapshot prune web --older-than 1h --any --yes'
    expect((await homelab.json(byAge, {runtime: {now}})).deleted).to.have.length(6)
    expect((await homelab.json('snapshot prune web --keep-last 1')).changed).to.equal(false)
  })

  it('reports the leftovers of a failed deletion or rollback, and how to remove them', async () => {
    await open('thin')
    await homelab.json('snapshot create proxy before')
    const fail = (type: string) =>
      homelab.cluster.simulator.faults.add({kind: 'task-fail', type, text: 'lvremove failed'})
    await fail('vzdelsnapshot')
    const deletion = await homelab.json('snapshot delete proxy before --yes', {exitCode: 7})
    expect(deletion.error.details).to.include({snapshot: 'before', snapState: 'delete', lock: 'snapshot-delete'})
    expect(deletion.error.hint)
      .to.contain('lxc unlock 201')
      .and.to.contain('snapshot delete 201 before --force')
      .and.to.contain('task log')
    const again = await refused(6, 'snapshot delete proxy before --yes')
    expect(again.message).to.contain(
      'locked (snapshot-delete): a snapshot is being deleted; if that was interrupted, delete it again',
    )

    await homelab.json('snapshot create db before')
    await fail('qmrollback')
    const rollback = await homelab.json('snapshot rollback db before --yes', {exitCode: 7})
    expect(rollback.error.details.status).to.equal('stopped')
    expect(rollback.error.hint).to.contain(
      'The guest was stopped for the rollback. To start it: homelab proxmox vm start 101',
    )
    await fail('qmsnapshot')
    await homelab.json('snapshot create web later', {exitCode: 7})
    expect(names(100)).to.deep.equal([])
  })

  it('gives the UPID without waiting', async () => {
    await open()
    expect((await homelab.json('snapshot create web before --no-wait')).upid).to.contain(':qmsnapshot:100:')
    const {stdout} = await homelab.run('snapshot create dns before --no-wait')
    expect(stdout).to.match(/^UPID:.*:vzsnapshot:200:.*\n$/)
  })

  it('checks the outcome of a snapshot request whose response was lost, and sends it once', async () => {
    await open()
    for (const [method, line] of [
      ['POST', 'snapshot create web before'],
      ['POST', 'snapshot rollback web before --yes'],
      ['DELETE', 'snapshot delete web before --yes'],
    ] as const) {
      homelab.cluster.requests.length = 0
      homelab.cluster.intercept = (request) => (request.method === method ? {drop: 'after'} : undefined)
      expect((await homelab.json(line)).changed).to.equal(true)
      expect(writes()).to.have.length(1)
      homelab.cluster.intercept = undefined
    }

    await homelab.json('snapshot create dns before')
    homelab.cluster.intercept = ({method}) => (method === 'POST' ? {drop: 'before'} : undefined)
    await homelab.json('snapshot rollback dns before --yes', {exitCode: 12})
  })
})
