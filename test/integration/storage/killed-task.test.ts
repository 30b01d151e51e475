import {expect} from 'chai'
import {GIB} from '../../../src/domain/units.js'
import {setOptions} from '../../../src/simulator/guest/guests.js'
import {allocateVolume} from '../../../src/simulator/storage/allocate.js'
import {findVolume} from '../../../src/simulator/storage/volumes.js'
import {followCleanup, strayVolumes} from './follow-cleanup.js'
import {ThinPoolLab} from './thin-pool-lab.js'

const ROOT = {HOMELAB_TOKEN_ID: '', HOMELAB_USER: 'root@pam', HOMELAB_PASSWORD: 'demo-root-password'}
const CLONE = 'lxc clone files copy --vmid 777'
const IN_PLACE = 'backup restore shop --in-place --yes'

const ROUTES: readonly (readonly [line: string, taskType: string, exitCode: number])[] = [
  ['backup restore files --as copy --node pve1', 'vzrestore', 7],
  ['backup restore shop --as copy --node pve1', 'qmrestore', 7],
  ['backup restore files --in-place --yes', 'vzrestore', 12],
  [IN_PLACE, 'qmrestore', 11],
  ['autopilot restore shop --in-place --yes', 'qmrestore', 11],
  ['backup test files --node pve1 --yes', 'vzrestore', 9],
  ['backup test shop --node pve1 --yes', 'qmrestore', 9],
  [CLONE, 'vzclone', 7],
  ['vm clone shop copy', 'qmclone', 7],
  ['lxc disk move files rootfs local-lvm', 'move_volume', 7],
  ['vm disk move shop scsi0 nas', 'qmmove', 7],
]

describe('after a killed task', () => {
  let lab: ThinPoolLab
  const world = () => lab.cluster.simulator.world
  const kill = (type: string, times = 1) => lab.cluster.simulator.faults.add({kind: 'task-kill', type, times})
  const allocate = (storage: string, vmid: number) =>
    allocateVolume(world(), {storage, node: 'pve1', vmid, sizeBytes: GIB, content: 'images'}).volid

  beforeEach(async () => (lab = await ThinPoolLab.start()))
  afterEach(() => lab.stop())

  for (const [line, taskType, exitCode] of ROUTES) {
    it(`${line} deletes its volume, and its commands remove the rest`, async () => {
      if (taskType.endsWith('restore')) await lab.backUp(line.split(' ')[2]!)

      await kill(taskType)
      const output = await lab.expectExit(exitCode, line)
      expect(strayVolumes(lab), output).to.deep.equal([])
      await followCleanup(lab, output)
    })
  }

  for (const line of [CLONE, 'backup restore files --as copy --vmid 777 --node pve1']) {
    it(`task stop cleans up after ${line}`, async () => {
      if (line !== CLONE) await lab.backUp('files')

      lab.leave(6)
      const output = await lab.expectExit(124, `${line} --overcommit --timeout 15s`)
      const stopped = await lab.expectExit(0, `task stop ${/UPID:\S+:/.exec(output)?.[0]}`)
      expect(stopped).to.contain('thin:vm-777-disk-0 was deleted').and.to.contain('pct unlock 777')
      expect(strayVolumes(lab)).to.deep.equal([])
    })
  }

  it('root@pam unlocks a VM', async () => {
    await kill('qmclone')
    const {stderr} = await lab.cluster.run(['vm', 'clone', 'shop', 'copy'], {env: ROOT, runtime: lab.clock})
    expect(stderr).to.contain('vm delete').and.not.to.contain('qm unlock')
    await followCleanup(lab, stderr)
  })

  it('a volume that the login may not delete is freed before the safety copy is restored', async () => {
    await lab.backUp('shop')
    await kill('qmrestore')
    const path = '/nodes/pve1/storage/thin/content/*'
    await lab.cluster.simulator.faults.add({kind: 'fail', method: 'DELETE', path, status: 403})
    const output = await lab.expectExit(12, IN_PLACE)
    expect(output).to.match(/pvesm free thin:vm-500-disk-0[^]*backup restore/)
    await followCleanup(lab, output)
  })

  it('a disk that is in no backup survives a killed restore and a killed rollback', async () => {
    const data = allocate('local-lvm', 500)
    setOptions(world(), 500, {scsi1: `${data},backup=0`, unused0: allocate('thin', 500)})
    await lab.backUp('shop')
    await kill('qmrestore', 2)
    const output = await lab.expectExit(12, IN_PLACE)
    expect(world().store.of('guests').get(500)?.config).to.deep.equal({memory: '128'})
    expect(strayVolumes(lab)).to.have.members([data, 'thin:vm-500-disk-1'])
    await followCleanup(lab, output)
  })

  it('other volumes with the VMID are kept', async () => {
    const others = [allocate('thin', 777), allocate('local-lvm', 777), allocate('local-lvm', 777)]
    await kill('vzclone')
    expect(await lab.expectExit(7, CLONE)).not.to.contain('pvesm free')
    expect(strayVolumes(lab)).to.have.members(others)
  })

  for (const [reason, vmid, options] of [
    ['its guest names it', 777, {unused0: 'thin:vm-777-disk-0'}],
    ['another guest names it', 500, {scsi1: 'thin:vm-777-disk-0'}],
    ['its guest has another lock', 777, {lock: 'backup'}],
  ] as const) {
    it(`the new volume is kept if ${reason}`, async () => {
      lab.onTick = () => {
        const task = [...world().store.of('tasks').values()].find(({type}) => type === 'vzclone')
        if (task === undefined) return

        world().tasks.kill(task.upid)
        setOptions(world(), vmid, options)
      }

      expect(await lab.expectExit(7, CLONE)).not.to.contain('pvesm free')
      expect(findVolume(world(), 'thin:vm-777-disk-0', 'pve1')).not.to.equal(undefined)
    })
  }
})
