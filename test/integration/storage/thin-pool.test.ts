import {expect} from 'chai'
import {GIB} from '../../../src/domain/units.js'
import {addBackupServer} from '../../helpers/backup/backup-server.js'
import {followCleanup} from './follow-cleanup.js'
import {ThinPoolLab} from './thin-pool-lab.js'

interface Route {
  readonly line: string
  /** The guest that needs a backup. */
  readonly backup?: string
  /** A command to run first. */
  readonly given?: string
  readonly pool?: {readonly node?: string; readonly storage?: string}
  /** GiB that the route needs in addition to the usual data. */
  readonly moreGib?: number
  /** The exit code in a pool that is too small. Default: 8. */
  readonly exitCode?: number
}

const COPY = 'backup restore files --as copy --vmid 777 --node pve1'
const RECOVER = 'autopilot recover --storage nas --yes'

/** Every way to copy disks into a pool. */
const ROUTES: readonly Route[] = [
  {line: COPY, backup: 'files'},
  {line: 'backup restore shop --as copy --node pve1', backup: 'shop'},
  {line: 'backup restore files --in-place --yes', backup: 'files'},
  {line: 'backup restore shop --in-place --yes', backup: 'shop'},
  {line: 'backup test files --node pve1 --yes', backup: 'files', moreGib: 5, exitCode: 9},
  {line: 'autopilot restore shop --as copy', backup: 'shop', given: 'storage set thin --nodes pve1'},
  {line: 'autopilot restore shop --in-place --yes', backup: 'shop'},
  {line: RECOVER, backup: 'shop', given: 'vm delete shop --yes', pool: {node: 'pve2'}, exitCode: 9},
  {line: 'vm clone shop copy --overcommit'},
  {line: 'lxc clone files copy --overcommit'},
  {
    line: 'vm create copy shop --node pve2 --overcommit',
    given: 'api post /nodes/pve1/qemu/500/template',
    pool: {node: 'pve2'},
  },
  {
    line: 'vm import wiki --node pve1 --storage thin --bridge vmbr0 --unique --overcommit --yes',
    given: 'storage add esxi esx --server 192.0.2.30 --username root --password-stdin --skip-cert-verification',
    moreGib: 24,
  },
  {line: 'vm disk import db thin:vm-500-disk-0 --storage thin --overcommit'},
  {line: 'vm config set db scsi5=thin:0,import-from=thin:vm-500-disk-0'},
  {line: 'vm disk move shop scsi0 local-lvm --overcommit', pool: {storage: 'local-lvm'}},
  {line: 'lxc disk move files rootfs local-lvm --overcommit', pool: {storage: 'local-lvm'}},
  {
    line: 'storage drain thin --to local-lvm --node pve1 --exclude files --overcommit --yes',
    pool: {storage: 'local-lvm'},
  },
  {line: 'vm migrate shop --to pve2 --overcommit', pool: {node: 'pve2'}},
  {line: 'vm migrate shop --to pve2 --with-local-disks --overcommit', given: 'vm start shop', pool: {node: 'pve2'}},
  {line: 'lxc migrate files --to pve2 --overcommit', pool: {node: 'pve2'}},
]

describe('tasks that write to a thin pool', () => {
  let lab: ThinPoolLab

  beforeEach(async () => (lab = await ThinPoolLab.start()))
  afterEach(() => lab.stop())

  for (const {backup, exitCode = 8, given, line, moreGib = 0, pool} of ROUTES) {
    const isInPlace = line.includes('--in-place')
    const isTest = line.startsWith('backup test')
    const prepare = async (freeGib: number, {archiveGib = 0.25, dataGib = 4, hasLog = true} = {}): Promise<void> => {
      lab.editVolumes('thin', {used: dataGib * GIB})
      if (backup !== undefined) await lab.backUp(backup, archiveGib)
      // The old disks count as free space at their full size.
      if (isInPlace) lab.shrinkDisks()
      if (given !== undefined) await lab.expectExit(0, given)
      if (!hasLog) lab.loseLogs()

      await lab.clock.sleep(20_000)
      lab.leave(freeGib, pool)
    }

    if (isInPlace) {
      it(`${line} is not stopped at the reserve if its guess is far too low`, async () => {
        await prepare(29, {dataGib: 28, hasLog: false})
        await lab.expectExit(0, line)
      })
    } else {
      it(`${line} is stopped in time in a large pool if it writes far more than expected`, async () => {
        await prepare(16, {dataGib: 30, hasLog: false})
        const output = await lab.expectExit(exitCode, line)
        expect(output).to.match(/was stopped: storage ".+" on pve. had only/)
        expect(output).not.to.contain('ran out of space')
        expect(lab.minFreeBytes).to.be.above(0)

        await followCleanup(lab, output)
        expect(lab.freeBytes, 'the space is free again').to.be.closeTo(16 * GIB, GIB / 4)
      })
    }

    if (backup === undefined) {
      if (moreGib > 0) continue

      it(`${line} warns, and is not stopped, if it starts inside the reserve`, async () => {
        await prepare(2, {dataGib: 1.5})
        expect(await lab.expectExit(0, line)).to.contain('cannot be stopped in time')
      })
      continue
    }

    it(`${line} is not stopped if its data is known to fit`, async () => {
      await prepare(22 + moreGib, {dataGib: 20})
      await lab.expectExit(0, line)
      expect(lab.minFreeBytes).to.be.within(GIB, (3 + moreGib) * GIB)
    })

    it(`${line} starts no task if its data is known not to fit`, async () => {
      await prepare(3)
      const output = await lab.expectExit(isTest ? 9 : 8, line)
      expect(output)
        .to.match(/has 3 GiB free.* needs? (?:about|at least) \d/)
        .and.not.to.contain('guess')
      expect(lab.restores()).to.deep.equal([])
      if (isTest) return

      expect(output).to.match(/every guest on the storage at risk[^]*--overcommit/)
      expect(await lab.expectExit(exitCode, `${line} --overcommit`)).to.contain('ran out of space')
      expect(lab.restores()).to.deep.equal(['OK'])
    })

    it(`${line} ${line === RECOVER ? 'warns' : 'starts no task'} if its guess does not fit`, async () => {
      await prepare(5, {archiveGib: 3.5, hasLog: false})
      expect(await lab.expectExit(line === RECOVER ? 0 : exitCode, line)).to.contain('(a guess)')
      expect(lab.restores()).to.deep.equal(line === RECOVER ? ['OK'] : [])
    })
  }

  it('a guess that fits only inside the reserve is a warning for a restore, and skips a test', async () => {
    await lab.backUp('files')
    lab.loseLogs()
    lab.leave(5.75)
    await lab.expectExit(9, 'backup test files --node pve1 --yes')
    expect(await lab.expectExit(0, COPY)).to.contain('may fill up')
  })

  for (const [archiveGib, text] of [
    [9, 'was stopped'],
    [15, 'ran out of space'],
  ] as const) {
    it(`an overridden guess counts as its archive: with ${archiveGib} of 17 GiB, the restore ${text}`, async () => {
      lab.editVolumes('thin', {used: 30 * GIB})
      await lab.backUp('files', archiveGib)
      lab.loseLogs()
      lab.leave(17)
      expect(await lab.expectExit(8, `${COPY} --overcommit`)).to.contain(text)
    })
  }

  it('a VM without a size is stopped at the reserve, except with --overcommit', async () => {
    lab.editVolumes('thin', {used: 28 * GIB})
    addBackupServer(lab.cluster)
    await lab.expectExit(0, 'backup run shop --storage pbs')
    lab.loseLogs()
    lab.leave(28.5)
    await lab.expectExit(0, 'backup restore shop --as forced --node pve1 --overcommit')
    lab.leave(16)
    expect(await lab.expectExit(8, 'backup restore shop --as copy --node pve1')).to.contain('was stopped')
  })

  describe('beside another restore', () => {
    const IN_PLACE = 'backup restore files --in-place --yes'
    let archive: string

    async function prepare(dataGib: number, freeGib: number): Promise<void> {
      for (const guest of ['files', 'shop']) {
        lab.editVolumes('thin', {used: dataGib * GIB})
        await lab.backUp(guest)
      }

      lab.leave(freeGib)
      archive = JSON.parse((await lab.run('backup list shop --json')).stdout)[0].volume
    }

    /** Restores `shop` as another client would. */
    const startOther = (storage = 'thin', node = 'pve1') =>
      lab.expectExit(0, `api post /nodes/${node}/qemu -d vmid=778 -d archive=${archive} -d storage=${storage}`)

    async function expectOtherToEnd(): Promise<void> {
      await lab.clock.sleep(600_000)
      expect(lab.restores()[0]).to.equal('OK')
      expect(lab.minFreeBytes).to.be.above(0)
    }

    for (const [where, dataGib, freeGib] of [
      ['above', 20, 33],
      ['inside', 3, 4.5],
    ] as const) {
      it(`a new guest that begins ${where} the reserve is stopped if only one fits`, async () => {
        await prepare(dataGib, freeGib)
        await startOther()
        expect(await lab.expectExit(8, COPY)).to.match(/was stopped[^]*task wait .*:qmrestore:778:/)
        await expectOtherToEnd()
      })
    }

    it('a new guest is stopped also if the other has ended by then', async () => {
      lab.editVolumes('thin', {used: 28 * GIB})
      await lab.backUp('files')
      lab.editVolumes('thin', {used: 8 * GIB})
      await lab.backUp('shop')
      lab.leave(33)
      archive = JSON.parse((await lab.run('backup list shop --json')).stdout)[0].volume
      await startOther()
      expect(await lab.expectExit(8, COPY))
        .to.contain('was stopped')
        .and.not.to.contain('task wait')
      await expectOtherToEnd()
    })

    it('a new guest is not stopped for a restore to another storage', async () => {
      await prepare(3, 4.5)
      await startOther('local-lvm')
      await lab.expectExit(0, COPY)
    })

    it('a restore in place changes nothing if only one fits', async () => {
      await prepare(20, 33)
      await startOther()
      expect(await lab.expectExit(8, IN_PLACE)).to.match(/task wait .*:qmrestore:778:[^]*--overcommit/)
      await expectOtherToEnd()
      expect(lab.restores()).to.have.length(1)
      expect(JSON.parse((await lab.run('backup list files --json')).stdout)).to.have.length(1)
    })

    it('a restore in place is refused if the other begins during its safety copy', async () => {
      await prepare(20, 33)
      await lab.expectExit(0, 'lxc start files')
      lab.whenTask('vzdump', () => startOther())
      expect(await lab.expectExit(8, `${IN_PLACE} --stop`)).to.contain('is running again')
      await expectOtherToEnd()
      expect(lab.restores()).to.have.length(1)
    })

    it('a restore in place is refused if the other has taken the space during its safety copy', async () => {
      await prepare(20, 33)
      lab.whenTask('vzdump', async () => {
        await startOther()
        await lab.cluster.simulator.advance(600)
      })
      expect(await lab.expectExit(8, IN_PLACE)).to.contain('may fill up')
      expect(lab.restores()).to.deep.equal(['OK'])
    })

    it('of two restores in place that begin together and fit only one at a time, one is refused', async () => {
      await prepare(20, 33)
      const outcomes = await Promise.all([lab.run(IN_PLACE), lab.run('backup restore shop --in-place --yes')])
      expect(outcomes.map(({exitCode}) => exitCode)).to.have.members([0, 8])
      expect(lab.restores()).to.deep.equal(['OK'])
      expect(lab.minFreeBytes).to.be.above(0)
    })

    it('a restore in place counts a restore that another node runs on a shared storage', async () => {
      await prepare(20, 33)
      await lab.expectExit(0, 'lxc disk move files rootfs nas --delete-source')
      lab.leave(33, {storage: 'nas'})
      await startOther('nas', 'pve2')
      expect(await lab.expectExit(8, `${IN_PLACE} --storage nas`)).to.contain('UPID:pve2:')
    })

    for (const [freeGib, flag] of [
      [70, ''],
      [45, ' --overcommit'],
    ] as const) {
      it(`a restore in place goes ahead with ${freeGib} GiB free${flag}`, async () => {
        await prepare(20, freeGib)
        await startOther()
        await lab.expectExit(0, IN_PLACE + flag)
      })
    }
  })

  describe('beside another clone', () => {
    const startOther = () => lab.expectExit(0, 'api post /nodes/pve1/qemu/500/clone -d newid=778 -d full=1')

    for (const [where, diskGib, freeGib] of [
      ['above', 32, 40],
      ['inside', 3, 4.5],
    ] as const) {
      it(`a clone that begins ${where} the reserve is stopped if only one fits`, async () => {
        lab.shrinkDisks(`${diskGib}G`)
        lab.editVolumes('thin', {size: diskGib * GIB, used: diskGib * 0.9 * GIB})
        lab.leave(freeGib)
        await startOther()
        expect(await lab.expectExit(8, 'lxc clone files copy')).to.match(/was stopped[^]*task wait .*:qmclone:500:/)
        expect(lab.minFreeBytes).to.be.above(0)
      })
    }

    it('two commands that clone at once do not fill the pool', async () => {
      lab.editVolumes('thin', {used: 29 * GIB})
      lab.leave(40)
      const outcomes = await Promise.all([lab.run('lxc clone files copy'), lab.run('vm clone shop twin')])
      expect(outcomes.map(({stderr}) => stderr).join('\n')).to.contain('was stopped')
      await lab.clock.sleep(600_000)
      expect(lab.minFreeBytes).to.be.above(0)
    })

    it('a clone goes on inside the reserve if both fit', async () => {
      lab.shrinkDisks('2G')
      lab.editVolumes('thin', {size: 2 * GIB, used: 1.8 * GIB})
      lab.leave(4.5)
      await startOther()
      await lab.expectExit(0, 'lxc clone files copy')
    })
  })

  it('a migration is stopped if it does not fit beside another that arrives', async () => {
    lab.editVolumes('thin', {used: 29 * GIB})
    lab.leave(40, {node: 'pve2'})
    await lab.expectExit(0, 'api post /nodes/pve1/lxc/600/migrate -d target=pve2')
    expect(await lab.expectExit(8, 'vm migrate shop --to pve2')).to.match(/was stopped[^]*task wait .*:vzmigrate:600:/)
    await lab.clock.sleep(600_000)
    expect(lab.minFreeBytes).to.be.above(0)
  })

  it('a refusal names a storage that has enough space', async () => {
    await lab.backUp('files')
    lab.leave(3)
    const output = await lab.expectExit(8, `${COPY} --yes`)
    await lab.expectExit(0, `${COPY} ${/--storage [\w-]+/.exec(output)?.[0]}`)
  })

  it('the autopilot prints the command that overrides its refusal', async () => {
    await lab.backUp('shop')
    await lab.expectExit(0, 'storage set thin --nodes pve1')
    lab.leave(4.1)
    const output = await lab.expectExit(8, 'autopilot restore shop --as copy')
    await lab.expectExit(0, `${/autopilot restore .* --as copy --overcommit/.exec(output)?.[0]}`)
  })

  it('after Ctrl-C, the command warns, and the restore fills the pool and still ends with OK', async () => {
    await lab.backUp('files')
    lab.loseLogs()
    lab.leave(3)
    const running = lab.run(COPY)
    lab.whenRestore(undefined, () => running.signal('SIGINT'))
    expect((await running).stderr).to.match(/is not watched while the task continues[^]*task stop/)
    await lab.clock.sleep(60_000)
    expect([lab.freeBytes, lab.restores()]).to.deep.equal([0, ['OK']])
  })

  for (const line of [COPY, 'lxc clone files copy --overcommit']) {
    it(`after Ctrl-C, ${line} --start does not advise to start a guest that may lack data`, async () => {
      await lab.backUp('files')
      lab.loseLogs()
      lab.leave(3)
      const running = lab.run(`${line} --start`)
      lab.cluster.intercept = ({path}) => {
        if (/\/tasks\/.*\/status$/.test(path)) running.signal('SIGINT')
        return undefined
      }

      expect((await running).stderr)
        .to.contain('task stop')
        .and.not.to.contain('task wait')
    })
  }

  it('--no-wait warns only if the disks may not fit', async () => {
    expect(await lab.expectExit(0, 'vm clone shop roomy --no-wait')).not.to.contain('not watched')
    lab.leave(10)
    expect(await lab.expectExit(0, 'lxc clone files tight --overcommit --no-wait')).to.contain('not watched')
  })

  it('a VM is restored in place in a full pool, because its old disks make space', async () => {
    await lab.backUp('shop', 2)
    lab.editVolumes('thin', {used: 6 * GIB})
    lab.leave(0)
    expect(await lab.expectExit(0, 'backup restore shop --in-place --yes')).to.contain('may fill up')
  })

  it('a container is restored in place in the space of its old volume, with a warning beyond its known use', async () => {
    const line = 'backup restore files --in-place --stop --yes'
    await lab.backUp('files', 3)
    await lab.expectExit(0, 'lxc start files')
    lab.editVolumes('thin', {used: 4 * GIB})
    lab.leave(2)
    expect(await lab.expectExit(0, line)).not.to.contain('may fill up')
    lab.leave(0.5)
    expect(await lab.expectExit(0, line)).to.contain('may fill up')
    lab.leave(0.02)
    expect(await lab.expectExit(8, line)).to.contain('formatting the new volumes takes about 320 MiB')
  })

  it('a restored container writes its inode tables at the first start', async () => {
    await lab.backUp('files')
    await lab.expectExit(0, COPY)
    lab.leave(2)
    await lab.expectExit(0, 'lxc start 777')
    expect(lab.freeBytes).to.equal(1.5 * GIB)
  })

  it('a full pool refuses a container, and advises deleting it only for a complete safety copy', async () => {
    await lab.backUp('files')
    const restored = await lab.expectExit(0, 'backup restore files --in-place --yes')
    const back = `backup restore ${/previous state: (\S+)/.exec(restored)?.[1]} --in-place --no-safety-copy --yes`
    lab.leave(0)
    for (const line of [COPY, 'backup restore files --in-place --yes']) {
      expect(await lab.expectExit(8, `${line} --overcommit`))
        .to.contain('is full')
        .and.not.to.contain('lxc delete')
    }

    expect(await lab.expectExit(8, back)).to.match(/lxc delete 600[^]*--vmid 600/)
    await lab.expectExit(0, 'lxc disk add files local-lvm:1GiB --mount /srv')
    expect(await lab.expectExit(8, back)).not.to.contain('lxc delete')
    expect(lab.restores()).to.deep.equal(['OK'])
  })

  it('a safety copy is put back although its estimate does not fit', async () => {
    await lab.backUp('files')
    lab.editVolumes('thin', {used: 3 * GIB})
    lab.leave(0.35)
    await lab.cluster.simulator.faults.add({kind: 'task-fail', type: 'vzrestore'})
    expect(await lab.expectExit(11, 'backup restore files --in-place --yes')).to.contain(
      'restored from its safety copy',
    )
  })

  it('a pool that is full at the end fails a restore, and the printed commands put the safety copy back', async () => {
    await lab.backUp('files')
    await lab.expectExit(0, 'lxc start files')
    lab.whenRestore('OK', () => lab.leave(0))
    const output = await lab.expectExit(8, 'backup restore files --in-place --stop --yes')
    expect(output).to.match(/files .* may be damaged/)
    expect(output).not.to.contain('unchanged')
    expect(lab.isRunning(600)).to.equal(false)

    await followCleanup(lab, output)
    expect(lab.isRunning(600)).to.equal(true)
  })

  it('the autopilot repeats a restore that filled the pool, although its task ended with OK', async () => {
    await lab.backUp('shop')
    lab.whenRestore('OK', () => lab.leave(0))
    await lab.expectExit(8, 'autopilot restore shop --in-place --yes')
    lab.leave(50)
    await lab.expectExit(0, 'autopilot restore shop --in-place --yes')
    expect(lab.restores()).to.deep.equal(['OK', 'OK'])
  })

  it('a second recovery does not accept a guest that filled the pool', async () => {
    await lab.backUp('shop')
    await lab.expectExit(0, 'vm delete shop --yes')
    lab.whenRestore('OK', () => lab.leave(0, {node: 'pve2'}))
    await lab.expectExit(9, RECOVER)
    lab.leave(50, {node: 'pve2'})
    await lab.expectExit(9, RECOVER)
    expect(lab.isRunning(500)).to.equal(false)
    await lab.expectExit(0, 'vm delete 500 --yes')
    await lab.expectExit(0, RECOVER)
  })

  it('the autopilot watches the pool again when it resumes a restore', async () => {
    await lab.backUp('shop')
    lab.leave(3)
    const running = lab.run('autopilot restore shop --in-place --yes')
    lab.whenRestore(undefined, () => running.signal('SIGINT'))
    await running
    expect(await lab.expectExit(8, 'autopilot resume')).to.contain('ran out of space')
  })

  it('a pool that cannot be read is a warning for a restore, and skips a test', async () => {
    await lab.backUp('files')
    await lab.cluster.simulator.faults.add({
      kind: 'answer',
      method: 'GET',
      path: '/nodes/pve1/storage',
      data: '[]',
      times: 'always',
    })
    expect(await lab.expectExit(0, COPY)).to.contain('the data may not fit')
    expect(await lab.expectExit(9, 'backup test files --node pve1 --yes')).to.contain('cannot read the free space')
  })
})
