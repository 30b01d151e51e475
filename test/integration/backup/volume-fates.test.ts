import {expect} from 'chai'
import {stepsOn} from '../../helpers/guests/guest-steps.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {VolumeStamps} from '../../helpers/proxmox/volume-stamps.js'
import {VolumeLab, VMID, type Kind} from './volume-lab.js'

/** Where the current data of the volume is afterwards: its slot, `detached`, `in a backup` or `erased`. */
type Outcome = string

/** What each kind of operation does to the volume. A refusal must change nothing. */
interface Row extends Kind {
  readonly inPlace: Outcome
  readonly lost: Outcome
  readonly rollback?: Outcome
}

const DISK = 'local-lvm:1,ssd=1'
const MOUNT = 'local-lvm:1,mp=/srv'
const PHYSICAL = '/dev/disk/by-id/ata-PHOTOS,backup=0,size=1T'

const ROWS: Record<string, Row> = {
  'a backed-up disk': {
    type: 'qemu',
    before: {scsi1: DISK},
    slot: 'scsi1',
    inPlace: 'in a backup',
    lost: 'detached',
    rollback: 'erased',
  },
  'a left-out disk': {
    type: 'qemu',
    before: {scsi1: `${DISK},backup=0`},
    slot: 'scsi1',
    inPlace: 'scsi1',
    lost: 'scsi1',
    rollback: 'erased',
  },
  'a disk that was left out since': {
    type: 'qemu',
    before: {scsi1: DISK},
    since: [{scsi1: 'local-lvm:vm-300-disk-1,backup=0'}],
    slot: 'scsi1',
    inPlace: 'refused',
    lost: 'detached',
    rollback: 'erased',
  },
  'a left-out disk that was added since': {
    type: 'qemu',
    since: [{scsi1: `${DISK},backup=0`}],
    slot: 'scsi1',
    inPlace: 'scsi1',
    lost: 'detached',
    rollback: 'detached',
  },
  'a backed-up disk that was added since': {
    type: 'qemu',
    since: [{scsi1: DISK}],
    slot: 'scsi1',
    inPlace: 'scsi1',
    lost: 'detached',
    rollback: 'detached',
  },
  'a backed-up disk that has changed its slot': {
    type: 'qemu',
    before: {scsi1: DISK},
    since: [{delete: 'scsi1'}, {sata0: 'local-lvm:vm-300-disk-1'}],
    slot: 'sata0',
    inPlace: 'detached',
    lost: 'detached',
    rollback: 'erased',
  },
  'a left-out disk in a reused slot': {
    type: 'qemu',
    before: {scsi1: DISK},
    since: [{delete: 'scsi1'}, {scsi1: 'local-lvm:2,backup=0'}],
    slot: 'scsi1',
    inPlace: 'refused',
    lost: 'detached',
    rollback: 'detached',
  },
  'an unused disk': {
    type: 'qemu',
    since: [{scsi1: DISK}, {delete: 'scsi1'}],
    slot: 'unused0',
    inPlace: 'detached',
    lost: 'detached',
    rollback: 'detached',
  },
  'a physical disk': {type: 'qemu', before: {scsi1: PHYSICAL}, slot: 'scsi1', inPlace: 'scsi1', lost: 'scsi1'},
  'a physical disk that was added since': {
    type: 'qemu',
    since: [{scsi1: PHYSICAL}],
    slot: 'scsi1',
    inPlace: 'scsi1',
    lost: 'detached',
    rollback: 'detached',
  },
  'a backed-up mount point': {
    type: 'lxc',
    before: {mp0: `${MOUNT},backup=1`},
    slot: 'mp0',
    inPlace: 'in a backup',
    lost: 'detached',
    rollback: 'erased',
  },
  'a left-out mount point': {
    type: 'lxc',
    before: {mp0: MOUNT},
    slot: 'mp0',
    inPlace: 'refused',
    lost: 'mp0',
    rollback: 'erased',
  },
  'a mount point that was left out since': {
    type: 'lxc',
    before: {mp0: `${MOUNT},backup=1`},
    since: [{mp0: 'local-lvm:vm-300-disk-1,mp=/srv,size=1G'}],
    slot: 'mp0',
    inPlace: 'refused',
    lost: 'detached',
    rollback: 'erased',
  },
  'a mount point that was added since': {
    type: 'lxc',
    since: [{mp0: `${MOUNT},backup=1`}],
    slot: 'mp0',
    inPlace: 'in a backup',
    lost: 'detached',
    rollback: 'detached',
  },
  'an unused volume of a container': {
    type: 'lxc',
    since: [{mp0: MOUNT}, {delete: 'mp0'}],
    slot: 'unused0',
    inPlace: 'refused',
    lost: 'detached',
    rollback: 'detached',
  },
  'a bind mount': {type: 'lxc', before: {mp0: '/mnt,mp=/srv'}, slot: 'mp0', inPlace: 'mp0', lost: 'mp0'},
  'a bind mount that was added since': {
    type: 'lxc',
    since: [{mp0: '/mnt,mp=/srv'}],
    slot: 'mp0',
    inPlace: 'detached',
    lost: 'detached',
    rollback: 'detached',
  },
}

const IN_PLACE = `proxmox backup restore ${VMID} --in-place --start`
const BRING_BACK = `proxmox backup restore ${VMID} --start`
const RECOVER = 'autopilot recover --storage nas --only media'

describe('the fate of a volume', () => {
  let lab: VolumeLab

  afterEach(() => lab.stop())

  /** Runs an operation, and checks that its plan has named the volume if that leaves its slot. */
  async function operate(line: string, exitCode: number, outcome: Outcome): Promise<string[]> {
    const isRefused = outcome === 'refused'
    const before = lab.whereIsData()
    const foreseen = exitCode === 9 ? 9 : 0
    const plan = await lab.run(`${line} --dry-run`, isRefused ? 8 : foreseen)
    const commands = await lab.suggestionsOf(`${line} --yes`, isRefused ? 8 : exitCode)

    expect(lab.whereIsData()).to.equal(isRefused ? before : outcome)
    if (isRefused || outcome !== before) expect(plan).to.contain(lab.volume)
    return commands
  }

  async function expectHarmless(commands: readonly string[]): Promise<void> {
    for (const command of commands) await lab.run(command)

    expect(lab.whereIsData(), commands.join('\n')).not.to.equal('erased')
  }

  for (const [title, row] of Object.entries(ROWS)) {
    describe(title, () => {
      const isRefused = row.inPlace === 'refused'
      const unchanged = row.slot.startsWith('unused') ? 'detached' : row.slot

      beforeEach(async () => {
        lab = await VolumeLab.start(row)
      })

      it(`after a restore in place: ${row.inPlace}`, async () => {
        const line = lab.config()[row.slot]
        const commands = await operate(IN_PLACE, 0, row.inPlace)
        if (row.inPlace === row.slot) expect(lab.config()[row.slot]).to.equal(line)

        await expectHarmless(commands)
      })

      it('is as before after a failed restore in place', async () => {
        await lab.breakRestore('task-fail')
        await expectHarmless(await operate(IN_PLACE, 11, isRefused ? 'refused' : unchanged))
      })

      it(`after the restore of its lost guest: ${row.lost}`, async () => {
        lab.loseGuest()
        await expectHarmless(await operate(BRING_BACK, 0, row.lost))
      })

      if (row.rollback !== undefined) {
        it(`after a rollback: ${row.rollback}`, async () => {
          const commands = await operate(`proxmox snapshot rollback ${VMID} before`, 0, row.rollback!)
          if (row.rollback !== 'detached' || unchanged === 'detached') return

          for (const command of commands) await lab.run(command, 0)

          expect(lab.whereIsData()).to.match(/^(?:scsi|mp)\d$/)
        })
      }

      // The remaining operations only matter for volumes on storages.
      if (/physical|bind/.test(title)) return

      it(`after a recovery: ${row.lost}`, async () => {
        lab.loseGuest()
        await expectHarmless(await operate(RECOVER, 0, row.lost))
      })

      for (const fault of ['task-fail', 'task-kill'] as const) {
        it(`survives a restore of its lost guest with ${fault}, and a confirmed cleanup`, async () => {
          lab.loseGuest()
          await lab.breakRestore(fault)
          const commands = await operate(BRING_BACK, 7, 'detached')
          await expectHarmless([...commands, ...commands.map((command) => `${command} --yes`)])
        })
      }

      it('survives the deletion of a copy of its lost guest', async () => {
        lab.loseGuest()
        await lab.run(`proxmox backup restore ${VMID} --as copy`, 0)
        await lab.run(`proxmox ${row.type === 'qemu' ? 'vm' : 'lxc'} delete copy --yes`, 0)
        expect(lab.whereIsData()).to.equal('detached')
      })
    })
  }

  for (const kind of [
    {type: 'qemu', before: {scsi1: 'tank:1,backup=0', protection: 1}, slot: 'scsi1'},
    {type: 'lxc', before: {mp0: 'tank:1,mp=/srv', protection: 1}, slot: 'mp0'},
  ] as const) {
    describe(`the surviving ${kind.slot} of a protected guest`, () => {
      beforeEach(async () => {
        lab = await VolumeLab.start(kind)
        lab.loseGuest()
      })

      for (const line of [BRING_BACK, RECOVER]) {
        it(`keeps the guest stopped while its storage cannot be read: ${line}`, async () => {
          await lab.api('PUT', '/storage/tank', {disable: 1})
          const commands = await lab.suggestionsOf(`${line} --yes`, 9)
          expect(lab.isRunning()).to.equal(false)

          await lab.api('PUT', '/storage/tank', {disable: 0})
          for (const command of commands.filter((text) => text.includes(` ${VMID}`))) await lab.run(command, 0)

          expect([lab.whereIsData(), lab.isRunning(), Number(lab.config()['protection'])]).to.deep.equal([
            kind.slot,
            true,
            1,
          ])
          expect(lab.config()[kind.slot]).to.contain('backup=0')
        })
      }

      it('fails a second recovery while the guest runs without it', async () => {
        await lab.api('PUT', '/storage/tank', {disable: 1})
        await lab.run(`${RECOVER} --yes`, 9)
        await lab.api('PUT', '/storage/tank', {disable: 0})
        await lab.api('POST', `/nodes/pve/${kind.type}/${VMID}/status/start`)
        expect(await lab.run(`${RECOVER} --yes`, 9)).to.contain(`disk attach ${VMID} ${lab.volume}`)
      })

      it('is attached before the guest starts, which stays protected', async () => {
        await lab.run(BRING_BACK, 0)
        expect([lab.whereIsData(), Number(lab.config()['protection'])]).to.deep.equal([kind.slot, 1])
      })

      it('is attached by the commands that an interrupted restore prints', async () => {
        for (const command of await lab.interrupt(BRING_BACK)) await lab.run(command, 0)

        expect([lab.whereIsData(), lab.isRunning()]).to.deep.equal([kind.slot, true])
      })

      it('is not attached or offered while another guest uses it', async () => {
        await lab.api('POST', '/nodes/pve/qemu', {vmid: 400, scsi0: lab.volume})
        for (const command of await lab.suggestionsOf(BRING_BACK, 9)) await lab.run(command, 0)

        expect(lab.whereIsData()).to.equal('detached')
      })

      it('makes the plan ask for its pool if its storage is gone', async () => {
        await lab.api('DELETE', '/storage/tank')
        expect(await lab.run(`${RECOVER} --dry-run`, 10)).to.contain('import the pool')
      })
    })
  }

  it('attaches a mount point that a storage only for containers does not list', async () => {
    lab = await VolumeLab.start({type: 'lxc', before: {mp0: 'tank:1,mp=/srv'}, slot: 'mp0'})
    await lab.api('PUT', '/storage/tank', {content: 'rootdir'})
    lab.loseGuest()
    await operate(BRING_BACK, 0, 'mp0')
  })

  it('a repeated restore attaches a disk whose options only the failed one has seen', async () => {
    lab = await VolumeLab.start({type: 'qemu', since: [{scsi1: `${DISK},backup=0`}], slot: 'scsi1'})
    lab.home.write('homelab-autopilot.yaml', '{backup: {storage: nas}, services: [{name: media, type: vm, vmid: 300}]}')
    const line = lab.config()['scsi1']
    await lab.breakRestore('task-fail', 2)
    await lab.run('autopilot restore media --in-place --yes', 12)

    await lab.run('autopilot restore media --in-place --yes', 0)
    expect([lab.whereIsData(), lab.config()['scsi1']]).to.deep.equal(['scsi1', line])
  })

  it('does not attach a restored disk that has taken the name of a lost one', async () => {
    lab = await VolumeLab.start({type: 'qemu', before: {scsi1: `${DISK},backup=0`, scsi2: DISK}, slot: 'scsi1'})
    lab.stamps.loseGuest(VMID, [])
    await lab.run(BRING_BACK, 0)
    expect(lab.config()['scsi2']).to.contain(lab.volume)
    expect(lab.config()).not.to.have.property('scsi1')
  })

  it('keeps a VM stopped if the backup has a CD-ROM drive in the slot of a newer disk', async () => {
    const since = [{delete: 'sata0'}, {sata0: `${DISK},backup=0`}]
    lab = await VolumeLab.start({type: 'qemu', before: {sata0: 'none,media=cdrom'}, since, slot: 'sata0'})
    const commands = await operate(IN_PLACE, 9, 'detached')
    expect(lab.isRunning()).to.equal(false)

    for (const command of commands) await lab.run(command, 0)

    expect([lab.whereIsData(), lab.isRunning()]).to.deep.equal(['scsi1', true])
  })
})

describe('a surviving volume in a cluster', () => {
  let cluster: TestCluster

  beforeEach(async () => {
    cluster = await startCluster()
  })

  afterEach(() => cluster.stop())

  const {done} = stepsOn(() => cluster)

  for (const line of ['proxmox backup restore 200', 'autopilot recover --storage nas']) {
    it(`draws its guest to its node: ${line}`, async () => {
      const stamps = new VolumeStamps(cluster.simulator.world)
      await done('lxc', 'disk', 'add', '200', 'local-lvm:1,backup=0', '--mount', '/srv')
      await done('backup', 'run', '200', '--storage', 'nas')
      stamps.write(200, {mp0: 'photos'})
      stamps.loseGuest(200, ['mp0'])

      const {exitCode, stderr, stdout} = await cluster.run([...line.split(' '), '--yes'])
      expect(exitCode, stdout + stderr).to.equal(0)
      expect(stamps.bySlot(200)).to.include({mp0: 'photos'})
    })
  }
})
