import {expect} from 'chai'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {volumeKey, type VolumeRecord} from '../../../src/simulator/kernel/state.js'
import {startCluster, type TestCluster} from '../../helpers/cluster.js'
import {HOMELAB} from '../../helpers/program.js'
import {PtySession} from '../../helpers/pty.js'

const DAY_MS = 86_400_000

describe('copies in other places', () => {
  let cluster: TestCluster
  let home: string
  /** The day that it is for the autopilot, counted from today. */
  let day: number
  beforeEach(async () => {
    cluster = await startCluster()
    // As on a real cluster, a copy is younger than its backup.
    cluster.meddle = ({method, path: to}) =>
      void (method === 'POST' && to.endsWith('/vzdump') && cluster.simulator.advance(2))
    home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-copies-'))
    day = 0
    fs.mkdirSync(at('photos'))
    fs.writeFileSync(at('photos/cat.jpg'), 'purr')
    fs.writeFileSync(at('messages'), '')
  })
  afterEach(async () => {
    await cluster.stop()
    fs.rmSync(home, {recursive: true, force: true, maxRetries: 10})
  })

  const at = (name: string): string => path.join(home, name)
  const disk = (name: string, more: object = {}) => ({name, root: at(name), ...more})

  function configure(
    backup: object,
    service: object = {name: 'photos', type: 'generic', backup_paths: [at('photos')]},
  ) {
    const notifications = [{type: 'command', command: ['sh', '-c', `{ cat; echo; } >> ${at('messages')}`]}]
    const file = {backup: {root: at('main'), ...backup}, notifications, services: [service]}
    fs.writeFileSync(at('homelab-autopilot.yaml'), JSON.stringify(file))
  }

  async function run(...argv: string[]) {
    const {exitCode, json, stderr} = await cluster.run(['autopilot', ...argv, '--json'], {
      ...{configDir: home, env: {HOMELAB_POLL_INTERVAL: '5ms'}},
      runtime: {now: () => Date.now() + day * DAY_MS},
    })
    return {exitCode, stderr, result: json()}
  }

  async function backUp(...days: number[]): Promise<void> {
    for (day of days) expect((await run('backup', 'run')).exitCode).to.equal(0)
  }

  function damageNewest(): void {
    const name = fs.readdirSync(at('main/photos')).findLast((one) => one.includes('.tar'))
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

  it('are reported when their place has been away for two intervals, and when it is back', async () => {
    configure({copies: [disk('usb')]})
    await backUp(0)
    fs.renameSync(at('usb'), at('drawer'))
    await backUp(1)
    expect(messages()).to.equal('')
    await backUp(3)
    expect(messages()).to.contain('photos@usb: no recent backup').and.contain(at('usb'))
    const narrow = await cluster.run(['autopilot', 'status'], {configDir: home, terminalWidth: 80})
    expect(narrow.stdout).to.match(/usb: unknown\n\nphotos: .*is its disk connected\?\n$/)
    fs.renameSync(at('drawer'), at('usb'))
    expect((await run('status')).stderr).to.contain('usb lacks the newest backup of photos')
    await backUp(4)
    expect((await run('status')).stderr).to.equal('')
    expect(messages()).to.contain('photos@usb: recovered')
  })

  it('are reported if the first one was never made', async () => {
    configure({copies: [{name: 'usb', root: '/sys/homelab'}]})
    await backUp(0, 1)
    expect(messages()).to.equal('')
    await backUp(3)
    expect(messages()).to.contain('photos@usb: no recent backup').and.contain('/sys/homelab')
  })

  it('are not too old because they are made more often than the backups', async () => {
    configure({schedule: 'sun 03:30', copies: [disk('usb', {schedule: 'hourly'})]})
    await backUp(0)
    await run('backup', 'copy')
    day = 5
    const {evidence, state} = (await run('status', 'photos')).result
    expect(state).to.equal('ok')
    expect(evidence.map(({where}: {where: string}) => where)).to.deep.equal([at('main/photos'), at('usb/photos')])
  })

  it('are restored from the place with the newest one', async () => {
    configure({copies: [disk('usb'), disk('attic')]})
    await backUp(0)
    fs.renameSync(at('usb'), at('drawer'))
    fs.writeFileSync(at('photos/cat.jpg'), 'meow')
    await backUp(1)
    fs.renameSync(at('drawer'), at('usb'))
    fs.rmSync(at('main'), {recursive: true})
    for (const computer of ['this', 'new']) {
      const {stderr} = await run('backup', 'restore', 'photos', '--to', at(computer))
      expect(stderr).to.contain('using the copy in attic')
      expect(fs.readFileSync(path.join(at(computer), at('photos/cat.jpg')), 'utf8')).to.equal('meow')
      fs.rmSync(at('state'), {recursive: true})
    }
  })

  it('are restored instead of an older backup if the newest one is gone', async () => {
    configure({copies: [disk('usb')]})
    await backUp(0)
    const old = fs.readdirSync(at('main/photos'))
    fs.writeFileSync(at('photos/cat.jpg'), 'meow')
    await backUp(1)
    for (const name of fs.readdirSync(at('main/photos'))) if (!old.includes(name)) fs.rmSync(at(`main/photos/${name}`))
    expect((await run('backup', 'restore', 'photos', '--to', at('out'))).stderr).to.contain('using the copy in usb')
    expect(fs.readFileSync(path.join(at('out'), at('photos/cat.jpg')), 'utf8')).to.equal('meow')
  })

  it('give back a single file of a damaged backup', async () => {
    configure({copies: [disk('usb')]})
    await backUp(0)
    damageNewest()
    const {stderr} = await run('backup', 'restore', 'photos', '--path', 'cat.jpg', '--to', at('out'))
    expect(stderr).to.contain('using the copy in usb')
    expect(fs.readFileSync(at('out/cat.jpg'), 'utf8')).to.equal('purr')
  })

  for (const isStateLost of [false, true])
    it(`and backups are not replaced because one that did not count is damaged${isStateLost ? ', and the state lost' : ''}`, async () => {
      configure({retention: {keep_last: 1}, copies: [disk('usb')]})
      await backUp(0)
      fs.rmSync(at('photos/cat.jpg'))
      fs.writeFileSync(at('photos/lost+found'), '')
      day = 1
      expect((await run('backup', 'run')).exitCode).to.equal(10)
      damageNewest()
      if (isStateLost) fs.rmSync(at('state'), {recursive: true})
      expect((await run('backup', 'verify')).exitCode).to.equal(10)
      day = 2
      expect((await run('backup', 'run')).exitCode).to.equal(10)
      await run('backup', 'restore', 'photos', '--to', at('out'))
      expect(fs.readFileSync(path.join(at('out'), at('photos/cat.jpg')), 'utf8')).to.equal('purr')
    })

  describe('of which most have expired', () => {
    const count = (): number => fs.readdirSync(at('usb/photos')).filter((name) => name.endsWith('.json')).length
    beforeEach(async () => {
      configure({copies: [disk('usb')]})
      await backUp(-3, -2, -1)
      configure({copies: [disk('usb', {retention: {keep_last: 1}})]})
    })

    it('are kept and reported if nobody can be asked', async () => {
      await backUp(0)
      expect(count()).to.equal(4)
      expect(messages()).to.contain('photos@usb: old copies not deleted').and.contain('3 of 4')
      await run('backup', 'copy', '--accept-changes')
      expect(count()).to.equal(1)
      expect(messages()).to.contain('photos@usb: recovered')
    })

    it('are deleted after a question', async () => {
      for (const [verb, keys, exitCode, left] of [
        ['run', 'n\r', 0, 4],
        ['copy', '\u0003', 130, 4],
        ['copy', 'y\r', 0, 1],
      ] as const) {
        const env = {PATH: process.env['PATH']!, HOME: home, HOMELAB_CONFIG_DIR: home, TERM: 'xterm'}
        const terminal = new PtySession(`${HOMELAB} autopilot backup ${verb}`, env)
        await terminal.sees(/Delete 3 of 4 copies of photos in usb\?[^]*?\u001B\[\d+G/)
        terminal.type(keys)
        expect([await terminal.exited, count()]).to.deep.equal([exitCode, left])
      }
    })
  })

  describe('after a loss', () => {
    const db = {name: 'db', type: 'vm'}

    it('are not certain if their place cannot be looked at', async () => {
      configure({copies: [disk('usb', {place: 'office'})]})
      await backUp(0)
      expect((await run('status', '--lost', 'home')).exitCode).to.equal(0)
      fs.renameSync(at('usb'), at('drawer'))
      const {exitCode, result} = await run('status', '--lost', 'home')
      expect([exitCode, result[0].place, result[0].state]).to.deep.equal([10, 'usb', 'unknown'])
      expect(result[0].problem).to.contain('cannot look at usb')
    })

    it('are at home in a place that is known to be there', async () => {
      for (const [place, left] of [['nas'], ['pve2'], ['office', 'usb']]) {
        configure({copies: [disk('usb', {place})]})
        const file = JSON.parse(fs.readFileSync(at('homelab-autopilot.yaml'), 'utf8'))
        fs.writeFileSync(at('homelab-autopilot.yaml'), JSON.stringify({...file, hypervisor: {}}))
        await backUp(0)
        expect((await run('status', '--lost', 'home')).result[0].place, place).to.equal(left)
      }
    })

    it('on another storage are restored for a deleted guest while its backups cannot be listed', async () => {
      configure({storage: 'nas', copies: [{name: 'second', storage: 'local'}]}, {name: 'dns', type: 'lxc'})
      await backUp(0)
      expect((await cluster.run(['proxmox', 'lxc', 'delete', 'dns', '--force', '--yes'])).exitCode).to.equal(0)
      await cluster.simulator.faults.add({kind: 'fail', status: 500, path: '/nodes/*/storage/nas/**', times: 'always'})
      const {exitCode, result} = await run('backup', 'restore', 'dns')
      expect(exitCode, JSON.stringify(result)).to.equal(0)
    })

    it('of a deleted guest, or of a service that is not backed up any more, count only while they are there', async () => {
      configure({copies: [disk('usb', {place: 'office'})]})
      await backUp(0)
      configure(
        {},
        {name: 'photos', type: 'generic', backup_paths: [at('photos')], backup: false, host: 'root@far.lan'},
      )
      fs.rmSync(at('main/photos'), {recursive: true})
      expect((await run('status', '--lost', 'far.lan')).result[0]).not.to.have.property('place')

      const backup = {storage: 'local', copies: [{name: 'second', storage: 'nas'}]}
      const except = ['web', 'db', 'git', 'ci', 'scratch', 'playground', 'proxy']
      fs.writeFileSync(at('homelab-autopilot.yaml'), JSON.stringify({guests: 'all', except, backup}))
      await backUp(0)
      await cluster.run(['proxmox', 'lxc', 'delete', 'dns', '--force', '--yes'])
      const left = async () =>
        (await run('status', '--lost', 'local')).result.find(({service}: {service: string}) => service === 'dns')
      expect(await left()).to.include({place: 'second', state: 'ok'})
      expect((await run('status', '--lost', 'nas')).result).to.have.nested.property('0.place', 'backup')
      const listed: {id: string; place?: string}[] = (await run('backup', 'list', 'dns')).result
      expect(listed.map(({id, place}) => [id.split(':')[0], place])).to.deep.equal([
        ['local', undefined],
        ['nas', 'second'],
      ])
      expect((await run('backup', 'verify', 'dns', '--from', 'second')).exitCode).to.equal(0)
      const volumes = cluster.simulator.world.store.of('volumes')
      for (const one of [...volumes.values()]) if (one.volid.startsWith('nas:backup/')) volumes.delete(volumeKey(one))
      expect(await left()).to.include({state: 'problem'})
    })

    it('do not hide the backups that a deleted guest had in their place before', async () => {
      const dns = {name: 'dns', type: 'lxc'}
      configure({storage: 'nas'}, dns)
      await backUp(0)
      await cluster.run(['proxmox', 'lxc', 'delete', 'dns', '--force', '--yes'])
      configure({storage: 'local', copies: [{name: 'second', storage: 'nas'}]}, dns)
      expect((await run('backup', 'verify', 'dns')).exitCode).to.equal(0)
    })

    it('are not judged while the cluster does not answer', async () => {
      configure({storage: 'nas'}, db)
      await backUp(0)
      cluster.meddle = () => ({drop: 'before'})
      const {exitCode, result} = await run('status', '--lost', 'nas')
      expect([exitCode, result.error?.code]).to.deep.equal([3, 'unreachable'])
    })

    it('are not said to be needless for a guest whose disks are unknown', async () => {
      configure({storage: 'nas'}, {name: 'scratch', type: 'vm', vmid: 103})
      await backUp(0)
      expect((await run('status', '--lost', 'nas')).result[0]).to.include({isThere: false, state: 'problem'})
      await cluster.simulator.faults.add({kind: 'node-offline', node: 'pve2'})
      const {exitCode, result} = await run('status', '--lost', 'nas')
      expect([exitCode, result[0].isThere, result[0].state]).to.deep.equal([10, undefined, 'unknown'])
    })
  })

  describe('of backup servers', () => {
    const SERVER = {server: '192.0.2.9', datastore: 'main'}
    const JOB = {target_server: 'pbs.example.org', target_datastore: 'offsite', schedule: 'daily', owner: 'me'}
    const volumes = () => cluster.simulator.world.store.of('volumes')
    const on = (storage: string): VolumeRecord[] => [...volumes().values()].filter((one) => one.storage === storage)
    const put = (volume: VolumeRecord): void => void volumes().put(volumeKey(volume), volume)
    const status = async () => (await run('status', 'db')).result

    function addStorage(storage: string, options: object): void {
      const storages = cluster.simulator.world.store.of('storages')
      const config = {storage, type: 'pbs', content: 'backup', shared: 1, ...options}
      storages.put(storage, {...storages.get('nas')!, storage, type: 'pbs', config} as never)
    }

    /** Does what a sync job does: the snapshots keep their names and notes. */
    function sync(): void {
      for (const one of on('pbs')) put({...one, storage: 'far', volid: one.volid.replace('pbs:', 'far:')})
    }

    beforeEach(async () => {
      addStorage('pbs', SERVER)
      configure({proxmox_backup_server: {...SERVER, sync_jobs: [JOB]}}, {name: 'db', type: 'vm'})
      await backUp(0)
    })

    it('are unknown until one is seen there, and can then be restored', async () => {
      const {stderr} = await run('validate')
      expect(stderr)
        .to.contain('proxmox-backup-manager sync-job create')
        .and.contain('offsite is elsewhere (pbs.example.org)')
      expect(stderr).to.contain('sync_jobs.0.owner has no effect')
      expect(stderr).to.contain('storage add pbs offsite --server pbs.example.org --datastore offsite')
      expect(await status()).to.include({state: 'unknown', backup: 'ok'})
      addStorage('far', {server: JOB.target_server, datastore: JOB.target_datastore})
      expect((await status()).copies[0]).to.include({place: 'offsite', state: 'unknown'})
      expect((await run('backup', 'copy')).exitCode).to.equal(0)
      expect(on('far')).to.deep.equal([])
      sync()
      expect(await status()).to.include({state: 'ok'})
      expect((await run('status', '--lost', 'home')).result[0]).to.include({place: 'offsite', state: 'ok'})
      for (const one of on('pbs')) volumes().delete(volumeKey(one))
      const restored = await run('backup', 'restore', 'db', '--from', 'offsite', '--as', 'again')
      expect([restored.exitCode, JSON.stringify(restored.result).includes('far:backup/')]).to.deep.equal([0, true])
    })

    for (const isSeen of [true, false])
      it(`of a backup that does not count do not count either, ${isSeen ? 'however often they are read' : 'also if it is gone'}`, async () => {
        addStorage('far', {server: JOB.target_server, datastore: JOB.target_datastore})
        const [good] = on('pbs')
        for (const one of [...volumes().values()])
          if (one.vmid === good!.vmid && !one.volid.includes(':backup/'))
            put({...one, used: 1e6, data: 1e6} as VolumeRecord)
        await cluster.simulator.world.clock.advance(DAY_MS / 1000)
        day = 1
        expect((await run('backup', 'run')).exitCode).to.equal(10)
        sync()
        if (!isSeen) volumes().delete(volumeKey(on('pbs').find(({volid}) => volid !== good!.volid)!))
        if (!isSeen) await run('backup', 'list')
        await status()
        await run('backup', 'verify', '--from', 'offsite')
        for (const one of on('pbs')) volumes().delete(volumeKey(one))
        for (const from of [[], ['--from', 'offsite']]) {
          const {result} = await run('backup', 'restore', 'db', '--as', 'again', '--dry-run', ...from)
          expect(JSON.stringify(result)).to.contain(good!.volid.replace('pbs:', 'far:'))
        }
      })

    it('are in the recovery kit', async () => {
      const {files, places} = (await run('recovery-kit', '--yes')).result
      expect(places[1]).to.deep.equal({
        ...{name: 'offsite', address: 'datastore offsite of pbs.example.org', services: ['db']},
      })
      fs.writeFileSync(at('homelab-autopilot.yaml'), files[0].text)
      expect((await status()).copies[0]).to.include({place: 'offsite'})
    })

    it('are reported if none arrives, and when one has', async () => {
      addStorage('far', {server: JOB.target_server, datastore: JOB.target_datastore})
      await backUp(3)
      expect(messages()).to.contain('db@offsite: no recent backup')
      day = 0
      sync()
      await backUp(0.1)
      expect(messages()).to.contain('db@offsite: recovered')
    })

    it('and backups are damaged as soon as their verification there has failed', async () => {
      addStorage('far', {server: JOB.target_server, datastore: JOB.target_datastore})
      sync()
      expect(await status()).to.include({state: 'ok'})
      put({...on('far')[0]!, verification: 'failed'})
      expect((await status()).copies[0]).to.include({state: 'damaged'})
      put({...on('pbs')[0]!, verification: 'failed'})
      expect(await status()).to.include({state: 'problem', backup: 'damaged'})
      expect(messages()).to.contain('failed its verification')
    })
  })
})
