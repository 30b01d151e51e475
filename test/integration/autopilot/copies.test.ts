import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import sinon from 'sinon'
import {parse} from 'yaml'
import {Database} from '../../../src/autopilot/core/state/database.js'
import {AutopilotState} from '../../../src/autopilot/core/state/state.js'
import {volumeKey, type VolumeRecord} from '../../../src/simulator/kernel/state.js'
import {useHomelab, type CommandOptions} from '../../helpers/fixture.js'
import {expectOk} from '../../helpers/result.js'

const DAY_MS = 86_400_000

describe('copies at other destinations', () => {
  const homelab = useHomelab({
    defaults: () => ({env: {HOMELAB_POLL_INTERVAL: '5ms'}, runtime: {now: () => Date.now() + day * DAY_MS}}),
  })
  /** The day that it is for the autopilot, counted from today. */
  let day: number
  /** Recovery bundles take most of the time of a run, so only the tests that need them store them. */
  let hasBundles: boolean
  beforeEach(() => {
    // As on a real cluster, a copy is younger than its backup.
    homelab.cluster.intercept = ({method, path: to}) =>
      void (method === 'POST' && to.endsWith('/vzdump') && homelab.cluster.simulator.advance(2))
    day = 0
    hasBundles = false
    fs.mkdirSync(at('photos'))
    fs.writeFileSync(at('photos/cat.jpg'), 'purr')
    fs.writeFileSync(at('messages'), '')
    pretendOwnDisks('usb', 'attic')
  })
  afterEach(() => sinon.restore())

  const at = (name: string): string => path.join(homelab.folder.path, name)
  const disk = (name: string, more: object = {}) => ({name, root: at(name), ...more})

  /** Gives these folders their own device numbers. Otherwise they would share the fate of the primary destination. */
  function pretendOwnDisks(...names: string[]): void {
    const {statSync} = fs
    sinon.replace(fs, 'statSync', ((file: fs.PathLike, options?: fs.StatSyncOptions) => {
      const stats = statSync(file, options)
      const index = names.findIndex((name) => `${String(file)}/`.startsWith(`${at(name)}/`))
      if (index !== -1 && typeof stats?.dev === 'number') stats.dev += index + 1
      return stats
    }) as typeof statSync)
  }

  function configure(
    backup: object,
    service: object = {name: 'photos', type: 'generic', backup_paths: [at('photos')]},
    ...others: object[]
  ) {
    const notifications = [{type: 'command', command: ['sh', '-c', `{ cat; echo; } >> ${at('messages')}`]}]
    const file = {
      backup: {root: at('main'), export_cluster: hasBundles, ...backup},
      notifications,
      services: [service, ...others],
    }
    fs.writeFileSync(at('homelab-autopilot.yaml'), JSON.stringify(file))
  }

  async function backUp(...days: number[]): Promise<void> {
    for (day of days) await homelab.json('autopilot backup run')
  }

  function failures(result: {results: {error?: {message: string}}[]}): string[] {
    return result.results.flatMap(({error}) => error?.message ?? [])
  }

  function damageNewest(): void {
    const name = fs.readdirSync(at('main/photos')).findLast((fileName) => fileName.includes('.tar'))
    const data = fs.readFileSync(at(`main/photos/${name}`))
    data[30] = data[30]! ^ 1
    fs.writeFileSync(at(`main/photos/${name}`), data)
  }

  /** Returns the messages that were sent since the last call. */
  function messages(): string {
    const lines = fs.readFileSync(at('messages'), 'utf8').split('\n').filter(Boolean)
    fs.writeFileSync(at('messages'), '')
    return lines.map((line) => `${JSON.parse(line).title}: ${JSON.parse(line).text}`).join('\n')
  }

  it('backup copy waits for another process that makes the same copy', async () => {
    configure({})
    await backUp(0)
    configure({copies: [disk('usb')]})
    const database = expectOk(Database.open(at('state/autopilot/autopilot.db')))
    const state = new AutopilotState(database, Date.now, process.pid)
    expectOk(state.lock('daemon-run', 'photos@usb'))
    const sleep = async () => state.unlock('daemon-run', 'photos@usb')

    const {results} = await homelab.json('autopilot backup copy', {runtime: {sleep}})
    database.close()
    expect(results).to.have.length(1)
    expect(results[0]).to.include({ok: true, isNew: true})
  })

  describe('backup copy of a guest without a backup', () => {
    const db = {name: 'db', type: 'vm', vmid: 100}
    const scheduled = () => ({storage: 'nas', copies: [disk('usb')]})

    async function expectFailure(line = 'autopilot backup copy'): Promise<void> {
      const {output} = await homelab.run(line, {exitCode: 5})
      expect(output).to.contain('no verified backup of db found')
    }

    it('skips a guest that awaits its first backup, and says so', async () => {
      configure(scheduled(), db)
      const {output} = await homelab.run('autopilot backup copy')
      expect(output).to.contain('no backup to copy yet: db')
    })

    it('fails if the guest was asked for by name', async () => {
      configure(scheduled(), db)
      await expectFailure('autopilot backup copy db')
    })

    it('fails if nothing will back the guest up', async () => {
      configure({copies: [disk('usb')]}, db)
      await expectFailure()
    })

    it('fails if the guest does not exist', async () => {
      configure(scheduled(), {...db, vmid: 4711})
      await expectFailure()
    })

    it('fails once the first backup is overdue', async () => {
      configure(scheduled(), db)
      await homelab.run('autopilot backup copy')
      day = 5
      await expectFailure()
    })

    it('fails if the first backup has failed', async () => {
      configure(scheduled(), db)
      const answer = {status: 500, reason: 'no space left on device', body: ''}
      homelab.cluster.intercept = (request) => (request.path.endsWith('/vzdump') ? {answer} : undefined)
      await homelab.run('autopilot backup run', {exitCode: 'any'})
      await expectFailure()
    })
  })

  describe('a destination that already has copies', () => {
    const config = () => fs.readFileSync(at('homelab-autopilot.yaml'), 'utf8')
    const archives = () => fs.readdirSync(at('usb/photos')).filter((name) => name.includes('.tar'))
    let removed: string
    beforeEach(async () => {
      configure({copies: [disk('usb', {retention: {keep_monthly: 60}, rate: '20MiB', read_back: '25%'})]})
      await backUp(0, 40, 80)
      removed = (await homelab.run('autopilot remove copy usb --yes')).stdout
    })

    it('remove prints its settings, and a command that adds it again without a question', async () => {
      const command = `autopilot add copy ${at('usb')} --name usb --rate 20MiB --keep-monthly 60`
      expect(removed).to.contain('read_back: 25%').and.contain(command)
      await homelab.run(command)
      expect(parse(config()).backup.copies).to.deep.equal([disk('usb', {retention: {keep_monthly: 60}, rate: '20MiB'})])
    })

    it('a policy that deletes nothing today needs --yes if the old copies have no place in it', async () => {
      const {stderr} = await homelab.run(`autopilot add copy ${at('usb')} --keep-last 10`, {exitCode: 2})
      expect(stderr).to.contain('2 of 3 copies of photos')
    })

    it('a shorter policy needs --yes, and its deletions are previewed and reported', async () => {
      const before = config()
      const add = `autopilot add copy ${at('usb')} --keep-last 1`
      for (const flags of ['', ' --skip-test']) {
        expect((await homelab.run(add + flags, {exitCode: 2})).stderr).to.contain('2 of 3 copies of photos')
      }

      expect(config()).to.equal(before)
      await homelab.run(`${add} --yes`)
      expect((await homelab.run('autopilot backup copy --dry-run')).stdout).to.contain('would delete 2 old copies')
      expect(archives()).to.have.length(3)
      expect((await homelab.run('autopilot backup run')).stdout).to.contain('3 old copies deleted in usb')
      expect(archives()).to.have.length(1)
    })
  })

  it('adding a Proxmox storage again asks before its copies are deleted', async () => {
    configure({storage: 'local', copies: [{name: 'nas', storage: 'nas'}]}, {name: 'dns', type: 'lxc'})
    await backUp(0, 0)
    await homelab.run('autopilot remove copy nas --yes')
    const {stderr} = await homelab.run('autopilot add copy nas --keep-last 1', {exitCode: 2})
    expect(stderr).to.contain('1 of 2 copies of dns')
  })

  describe('immutable destinations', () => {
    const VAULT = {name: 'vault', storage: 'vault', immutable: true, place: 'home'}
    beforeEach(() => (hasBundles = true))

    function addVault(storage: string, isCreateOnly: boolean): void {
      const storages = homelab.cluster.simulator.world.store.of('storages')
      const config = {
        storage,
        type: 'pbs',
        content: 'backup',
        shared: 1,
        server: 'pbs.lan',
        datastore: 'vault',
        username: 'pve@pbs!vault',
      }
      storages.put(storage, {...storages.get('nas')!, storage, type: 'pbs', config, isCreateOnly})
    }

    it('a folder that is only marked immutable is reported as a problem', async () => {
      configure({copies: [disk('usb', {immutable: true, retention: {keep_last: 1}})]})
      expect((await homelab.run('autopilot validate --json')).stderr).to.contain('cannot verify that usb is immutable')
      await backUp(0, 1)
      expect(fs.readdirSync(at('usb/photos')).filter((name) => name.includes('.tar'))).to.have.length(2)
      expect(messages()).to.contain('copies are not protected from deletion')
      const result = await homelab.json('autopilot status photos', {exitCode: 10})
      expect(result.findings[0].kind).to.equal('not-immutable')
      configure({copies: [disk('usb', {prune: false})]})
      await homelab.json('autopilot status')
    })

    it('a backup server is immutable only while its token cannot delete', async () => {
      addVault('vault', true)
      configure({storage: 'nas', export_cluster: false, copies: [VAULT]}, {name: 'db', type: 'vm'})
      await backUp(0)
      await homelab.json('autopilot status')

      addVault('vault', false)
      day = 1
      const {problem} = await homelab.json('autopilot status db', {exitCode: 10})
      expect(problem).to.equal('vault is not immutable: the credentials of storage vault allow deleting backups')
    })
  })

  it('waits for a disk that was unplugged during an upgrade, and leaves its mount point empty', async () => {
    configure({copies: [disk('usb', {max_age: '10d'})]})
    await backUp(0)
    fs.renameSync(at('usb'), at('drawer'))
    fs.mkdirSync(at('usb'))
    const database = expectOk(Database.open(at('state/autopilot/autopilot.db')))
    database.run('pragma user_version = 23')
    database.close()

    await homelab.json('autopilot status', {exitCode: 10})
    await backUp(1)
    expect(fs.readdirSync(at('usb'))).to.deep.equal([])

    fs.renameSync(at('drawer'), at('usb'))
    await backUp(2)
    expect((await homelab.run('autopilot status --json')).stderr).to.equal('')
  })

  it('a destination that was unreachable for two intervals sends an alert, and another when it returns', async () => {
    configure({copies: [disk('usb')]})
    await backUp(0)
    fs.renameSync(at('usb'), at('drawer'))
    await backUp(1)
    expect(messages()).to.equal('')
    day = 3
    await homelab.json('autopilot backup run', {exitCode: 9})
    expect(messages()).to.contain('photos@usb: no recent copy').and.contain(at('usb'))
    const narrow = await homelab.run('autopilot status', {terminalWidth: 80, runtime: {now: Date.now}, exitCode: 10})
    expect(narrow.stdout.replaceAll('\n  ', ' ')).to.match(/usb: unverified\n\nphotos: .*is its disk connected\?\n$/)
    fs.renameSync(at('drawer'), at('usb'))
    expect((await homelab.run('autopilot status --json', {exitCode: 10})).stderr).to.contain(
      'usb lacks the newest backup of photos',
    )
    await backUp(4)
    expect((await homelab.run('autopilot status --json')).stderr).to.equal('')
    expect(messages()).to.contain('photos@usb: resolved (no recent copy)')
  })

  it('a copy that cannot be made gives exit code 9, and an alert once it is overdue', async () => {
    configure({copies: [{name: 'usb', root: '/sys/homelab'}]})
    for (day of [0, 1]) {
      const result = await homelab.json('autopilot backup run', {exitCode: 9})
      expect([result.summary, result.results[1].target]).to.deep.equal([{ok: 1, failed: 1}, 'photos@usb'])
    }

    expect(messages()).to.equal('')
    day = 3
    await homelab.json('autopilot backup run', {exitCode: 9})
    expect(messages())
      .to.match(/^photos@usb: no recent copy/)
      .and.contain('/sys/homelab')
      .and.not.contain('resolved')
  })

  it('copies that run more often than the backups are not reported as too old', async () => {
    configure({schedule: 'sun 03:30', copies: [disk('usb', {schedule: 'hourly'})]})
    await backUp(0)
    await homelab.json('autopilot backup copy')
    day = 5
    const {evidence, state} = await homelab.json('autopilot status photos')
    expect(state).to.equal('ok')
    expect([...new Set(evidence.map(({where}: {where: string}) => where))]).to.deep.equal([
      at('main/photos'),
      at('usb/photos'),
    ])
  })

  it('a restore uses the destination with the newest copy', async () => {
    configure({copies: [disk('usb'), disk('attic')]})
    await backUp(0)
    fs.renameSync(at('usb'), at('drawer'))
    fs.writeFileSync(at('photos/cat.jpg'), 'meow')
    await backUp(1)
    fs.renameSync(at('drawer'), at('usb'))
    fs.rmSync(at('main'), {recursive: true})
    for (const computer of ['this', 'new']) {
      const {stderr} = await homelab.run(`autopilot backup restore photos --to ${at(computer)} --json`)
      expect(stderr).to.contain('using the copy in attic')
      expect(fs.readFileSync(path.join(at(computer), at('photos/cat.jpg')), 'utf8')).to.equal('meow')
      fs.rmSync(at('state'), {recursive: true})
    }
  })

  it('a restore prefers a copy to an older backup if the newest backup is gone', async () => {
    configure({copies: [disk('usb')]})
    await backUp(0)
    const old = fs.readdirSync(at('main/photos'))
    fs.writeFileSync(at('photos/cat.jpg'), 'meow')
    await backUp(1)
    for (const name of fs.readdirSync(at('main/photos'))) if (!old.includes(name)) fs.rmSync(at(`main/photos/${name}`))

    expect((await homelab.run(`autopilot backup restore photos --to ${at('out')} --json`)).stderr).to.contain(
      'using the copy in usb',
    )
    expect(fs.readFileSync(path.join(at('out'), at('photos/cat.jpg')), 'utf8')).to.equal('meow')
  })

  it('a single file of a damaged backup is restored from a copy', async () => {
    configure({copies: [disk('usb')]})
    await backUp(0)
    damageNewest()
    const {stderr} = await homelab.run(`autopilot backup restore photos --path cat.jpg --to ${at('out')} --json`)
    expect(stderr).to.contain('using the copy in usb')
    expect(fs.readFileSync(at('out/cat.jpg'), 'utf8')).to.equal('purr')
  })

  it('a damaged backup that is named with --backup is restored from its copy', async () => {
    configure({copies: [disk('usb')]})
    await backUp(0)
    const {backup} = await homelab.json(`autopilot restore photos --to ${at('out')} --dry-run`)
    damageNewest()
    const {stderr} = await homelab.run(`autopilot restore photos --backup ${backup} --to ${at('out')} --json`)
    expect(stderr.includes('using the copy in usb'), stderr).to.equal(true)
  })

  it('a single file is restored in place from a copy if the primary backup is damaged', async () => {
    configure({copies: [disk('usb')]})
    fs.writeFileSync(at('photos/dog.jpg'), 'woof')
    await backUp(0)
    damageNewest()
    for (const name of ['cat.jpg', 'dog.jpg']) fs.writeFileSync(at(`photos/${name}`), 'today')

    const {stderr} = await homelab.run('autopilot backup restore photos --path cat.jpg --in-place --yes --json')
    expect(stderr).to.contain('using the copy in usb').and.contain('does not stop photos')
    const contents = ['cat.jpg', 'dog.jpg'].map((name) => fs.readFileSync(at(`photos/${name}`), 'utf8'))
    expect(contents).to.deep.equal(['purr', 'today'])
  })

  for (const isStateLost of [false, true]) {
    it(`copies keep a held backup although the backup after the loss is damaged${isStateLost ? ' and the state is lost' : ''}`, async () => {
      configure({retention: {keep_last: 1}, copies: [disk('usb')]})
      await backUp(0)
      const [{id}] = await homelab.json('autopilot backup list')
      fs.rmSync(at('photos/cat.jpg'))
      fs.writeFileSync(at('photos/lost+found'), '')
      await backUp(1)
      damageNewest()
      if (isStateLost) fs.rmSync(at('state'), {recursive: true})

      await homelab.json('autopilot backup verify', {exitCode: 10})
      day = 2
      await homelab.json('autopilot backup run')
      const {findings} = await homelab.json('autopilot status photos')
      expect(findings.map(({kind}: {kind: string}) => kind)).to.include('replica-damaged')
      for (const from of ['', '--from usb']) {
        const folder = at(`out-${from.length}`)
        const {stderr} = await homelab.run(
          `autopilot backup restore photos --backup ${id} --to ${folder} ${from} --json`,
        )
        expect(stderr).to.equal('')
        expect(fs.readFileSync(path.join(folder, at('photos/cat.jpg')), 'utf8')).to.equal('purr')
      }
    })
  }

  it('a copy cannot share a storage with the backups or another copy, even before the first backup', async () => {
    const copies = [
      {name: 'same', storage: 'nas'},
      {name: 'second', storage: 'local'},
      {name: 'third', storage: 'local'},
    ]
    configure({storage: 'nas', copies}, {name: 'dns', type: 'lxc'})
    const refusals = [
      "cannot copy dns to same: that destination uses the same storage as the service's backups",
      "cannot copy dns to third: that destination uses the same storage as the service's copies in second",
    ]
    expect(failures(await homelab.json('autopilot validate --online', {exitCode: 10}))).to.deep.equal(refusals)
    expect((await homelab.json('autopilot backup run', {exitCode: 9})).results[0].copies).to.deep.equal(['second'])
    expect(failures(await homelab.json('autopilot backup copy', {exitCode: 9}))).to.deep.equal(refusals)
    expect(homelab.cluster.requests.filter(({path: to}) => to.endsWith('/vzdump'))).to.have.length(2)
  })

  it('copies are deleted without confirmation when a stricter retention policy expires most of them', async () => {
    configure({copies: [disk('usb')]})
    await backUp(-3, -2, -1)
    configure({copies: [disk('usb', {retention: {keep_last: 1}})]})
    await backUp(0)
    const count = (folder: string) => fs.readdirSync(at(folder)).filter((name) => name.endsWith('.json')).length
    expect([count('main/photos'), count('usb/photos')]).to.deep.equal([4, 1])
  })

  describe('after a loss', () => {
    const db = {name: 'db', type: 'vm'}

    it('the survival of a copy is uncertain if its destination cannot be scanned', async () => {
      configure({copies: [disk('usb', {place: 'office'})]})
      await backUp(0)
      await homelab.json('autopilot status --lost home')
      fs.renameSync(at('usb'), at('drawer'))
      const result = await homelab.json('autopilot status --lost home', {exitCode: 10})
      expect([result[0].place, result[0].state]).to.deep.equal(['usb', 'unknown'])
      expect(result[0].problem).to.contain('cannot check usb')
    })

    it('copies at a destination known to be on site are lost with the home', async () => {
      for (const [place, left] of [['nas'], ['pve2'], ['office', 'usb']]) {
        configure({copies: [disk('usb', {place})]})
        const file = JSON.parse(fs.readFileSync(at('homelab-autopilot.yaml'), 'utf8'))
        fs.writeFileSync(at('homelab-autopilot.yaml'), JSON.stringify({...file, hypervisor: {}}))
        await backUp(0)
        const exitCode = left === undefined ? 10 : 0
        expect((await homelab.json('autopilot status photos --lost home', {exitCode}))[0].place, place).to.equal(left)
      }
    })

    it('a deleted guest is restored from a copy on another storage while its backups cannot be listed', async () => {
      configure({storage: 'nas', copies: [{name: 'second', storage: 'local'}]}, {name: 'dns', type: 'lxc'})
      await backUp(0)
      await homelab.run('lxc delete dns --force --yes')
      await homelab.cluster.simulator.faults.add({
        kind: 'fail',
        status: 500,
        path: '/nodes/*/storage/nas/**',
        times: 'always',
      })
      await homelab.json('autopilot backup restore dns')
    })

    it('copies of a deleted guest or a removed service count only while they exist', async () => {
      configure({copies: [disk('usb', {place: 'office'})]})
      await backUp(0)
      configure(
        {},
        {name: 'photos', type: 'generic', backup_paths: [at('photos')], backup: false, host: 'root@far.lan'},
      )
      fs.rmSync(at('main/photos'), {recursive: true})
      // Without ssh, the host cannot be asked for its mounts.
      const withoutSsh = {exitCode: 10, env: {PATH: at('no-programs')}}
      expect((await homelab.json('autopilot status --lost far.lan', withoutSsh))[0]).not.to.have.property('place')

      const backup = {storage: 'local', copies: [{name: 'second', storage: 'nas'}]}
      const except = ['web', 'db', 'git', 'ci', 'scratch', 'playground', 'proxy']
      fs.writeFileSync(at('homelab-autopilot.yaml'), JSON.stringify({guests: 'all', except, backup}))
      await backUp(0)
      await homelab.run('lxc delete dns --force --yes')
      const left = async () =>
        (await homelab.json('autopilot status --lost local')).find(({service}: {service: string}) => service === 'dns')
      expect(await left()).to.include({place: 'second', state: 'ok'})
      expect(await homelab.json('autopilot status --lost nas')).to.have.nested.property('0.place', 'backup')
      const listed: {id: string; place?: string}[] = await homelab.json('autopilot backup list dns')
      expect(listed.map(({id, place}) => [id.split(':')[0], place])).to.deep.equal([
        ['local', undefined],
        ['nas', 'second'],
      ])
      await homelab.json('autopilot backup verify dns --from second')
      const volumes = homelab.cluster.simulator.world.store.of('volumes')
      for (const volume of [...volumes.values()]) {
        if (volume.volid.startsWith('nas:backup/')) volumes.delete(volumeKey(volume))
      }
    })

    it('copies do not hide the backups of a deleted guest at their former destination', async () => {
      const dns = {name: 'dns', type: 'lxc'}
      configure({storage: 'nas'}, dns)
      await backUp(0)
      await homelab.run('lxc delete dns --force --yes')
      configure({storage: 'local', copies: [{name: 'second', storage: 'nas'}]}, dns)
      await homelab.json('autopilot backup verify dns')
    })

    it('the survival of copies is not assessed while the cluster is unreachable', async () => {
      configure({storage: 'nas'}, db)
      await backUp(0)
      homelab.cluster.intercept = () => ({drop: 'before'})
      const result = await homelab.json('autopilot status --lost nas', {exitCode: 3})
      expect(result.error?.code).to.equal('unreachable')
    })

    it('copies are not reported as unnecessary for a guest whose disks are unknown', async () => {
      configure({storage: 'nas'}, {name: 'scratch', type: 'vm', vmid: 103})
      await backUp(0)
      expect((await homelab.json('autopilot status --lost nas', {exitCode: 10}))[0]).to.include({
        isThere: false,
        state: 'problem',
      })
      await homelab.cluster.simulator.faults.add({kind: 'node-offline', node: 'pve2'})
      const result = await homelab.json('autopilot status --lost nas', {exitCode: 10})
      expect([result[0].isThere, result[0].state]).to.deep.equal([undefined, 'unknown'])
    })
  })

  describe('on backup servers', () => {
    const SERVER = {server: '192.0.2.9', datastore: 'main'}
    const JOB = {target_server: 'pbs.example.org', target_datastore: 'offsite', schedule: 'daily'}
    const volumes = () => homelab.cluster.simulator.world.store.of('volumes')
    const on = (storage: string): VolumeRecord[] =>
      [...volumes().values()].filter((volume) => volume.storage === storage)
    const put = (volume: VolumeRecord): void => void volumes().put(volumeKey(volume), volume)
    const status = (options?: CommandOptions) => homelab.json('autopilot status db', options)

    function addStorage(storage: string, options: object): void {
      const storages = homelab.cluster.simulator.world.store.of('storages')
      const config = {storage, type: 'pbs', content: 'backup', shared: 1, ...options}
      storages.put(storage, {...storages.get('nas')!, storage, type: 'pbs', config} as never)
    }

    /** Does what a sync job does: the snapshots keep their names and notes. */
    function sync(): void {
      for (const volume of on('pbs')) put({...volume, storage: 'far', volid: volume.volid.replace('pbs:', 'far:')})
    }

    beforeEach(async () => {
      addStorage('pbs', SERVER)
      configure({proxmox_backup_server: {...SERVER, sync_jobs: [JOB]}}, {name: 'db', type: 'vm'})
      await backUp(0)
    })

    it('copies on a backup server are unverified until the first one is listed, and can then be restored', async () => {
      const {stderr} = await homelab.run('autopilot validate --json')
      expect(stderr).to.contain('offsite is elsewhere (pbs.example.org)')
      expect(await status({exitCode: 10})).to.include({state: 'unknown', backup: 'ok'})
      addStorage('far', {server: JOB.target_server, datastore: JOB.target_datastore})
      expect((await status({exitCode: 10})).copies[0]).to.include({place: 'offsite', state: 'unverified'})
      await homelab.json('autopilot backup copy')
      expect(on('far')).to.deep.equal([])
      sync()
      expect(await status()).to.include({state: 'ok'})
      expect((await homelab.json('autopilot status db --lost home'))[0]).to.include({place: 'offsite', state: 'ok'})
      for (const volume of on('pbs')) volumes().delete(volumeKey(volume))

      const restored = await homelab.run('autopilot backup restore db --from offsite --as again --json')
      expect(JSON.stringify(restored.json()).includes('far:backup/')).to.equal(true)
    })

    for (const isSeen of [true, false]) {
      it(`a finding names the held backup on the second server after a guest has shrunk${isSeen ? '' : ', even if the newer original is gone'}`, async () => {
        addStorage('far', {server: JOB.target_server, datastore: JOB.target_datastore})
        const [good] = on('pbs')
        for (const volume of [...volumes().values()]) {
          if (volume.vmid === good!.vmid && !volume.volid.includes(':backup/')) {
            put({...volume, used: 1e6, data: 1e6} as VolumeRecord)
          }
        }

        await homelab.cluster.simulator.world.clock.advance(DAY_MS / 1000)
        await backUp(1)
        sync()
        if (!isSeen) volumes().delete(volumeKey(on('pbs').find(({volid}) => volid !== good!.volid)!))
        if (!isSeen) await homelab.json('autopilot backup list')

        await status()
        await homelab.json('autopilot backup verify --from offsite')
        for (const volume of on('pbs')) volumes().delete(volumeKey(volume))

        for (const from of ['', '--from offsite']) {
          const {stderr} = await homelab.run(`autopilot backup restore db --as again --dry-run ${from} --json`)
          expect(stderr).to.contain(`--backup ${good!.volid.replace('pbs:', 'far:')}`)
        }
      })
    }

    it('validate --online reports that backups on a backup server cannot be copied to a folder', async () => {
      configure({proxmox_backup_server: SERVER, copies: [disk('usb')]}, {name: 'db', type: 'vm'})
      const reason = 'is on a Proxmox Backup Server, which does not store backups as archive files'
      const validated = await homelab.json('autopilot validate --online', {exitCode: 10})
      expect(failures(validated)).to.deep.equal([`storage pbs ${reason}`])
      const {error} = (await homelab.json('autopilot backup copy', {exitCode: 8})).results[0]
      expect(error).to.include({code: 'not-supported', message: `${on('pbs')[0]!.volid} ${reason}`})
      expect(error.hint).to.contain('another backup server')
    })

    it('the recovery kit lists the copies on backup servers', async () => {
      const {files} = await homelab.json('autopilot recovery-kit --yes')
      fs.writeFileSync(at('homelab-autopilot.yaml'), parse(files[0].text).config['homelab-autopilot.yaml'])
      expect((await status({exitCode: 10})).copies[0]).to.include({place: 'offsite'})
    })

    it('a missing copy on a backup server sends an alert, and another when it arrives', async () => {
      addStorage('far', {server: JOB.target_server, datastore: JOB.target_datastore})
      // Depending on the time of day, a daily copy of a daily backup may be up to 78 hours old.
      await homelab.cluster.simulator.world.clock.advance((4 * DAY_MS) / 1000)
      await backUp(4)
      expect(messages()).to.contain('db@offsite: no recent copy')
      sync()
      await backUp(4.1)
      expect(messages()).to.contain('db@offsite: resolved (no recent copy)')
    })

    it('backups and copies are marked as damaged when their verification on the backup server fails', async () => {
      addStorage('far', {server: JOB.target_server, datastore: JOB.target_datastore})
      sync()
      expect(await status()).to.include({state: 'ok'})
      put({...on('far')[0]!, verification: 'failed'})
      expect((await status({exitCode: 10})).copies[0]).to.include({state: 'damaged'})
      put({...on('pbs')[0]!, verification: 'failed'})
      expect(await status({exitCode: 10})).to.include({state: 'problem', backup: 'damaged'})
      expect(messages()).to.contain('failed its verification')
    })
  })
})
