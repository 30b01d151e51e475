import {expect} from 'chai'
import {UpdateLab} from '../../helpers/update-lab.js'

/** Defects of a backup, and the phase that detects each. */
const BROKEN: Readonly<
  Record<string, {readonly phase: string; readonly check?: object; prepare(lab: UpdateLab): unknown}>
> = {
  'its archive is damaged': {
    phase: 'restore',
    prepare: (lab) =>
      lab.cluster.simulator.faults.add({kind: 'task-fail', type: 'qmrestore', text: 'vma: invalid header'}),
  },
  'there is no room for it': {
    phase: 'restore',
    prepare: (lab) => lab.cluster.simulator.faults.add({kind: 'storage-full', storage: 'local-lvm'}),
  },
  'its thin disks could fill the storage, which others need': {
    phase: 'restore',
    prepare: (lab) => configureInBackups(lab, {scsi0: 'local-lvm:vm-100-disk-0,size=20T'}),
  },
  'it was deleted': {
    phase: 'choose',
    prepare(lab) {
      const {store} = lab.cluster.simulator.world
      for (const [key, {content}] of store.of('volumes').entries())
        if (content === 'backup') store.of('volumes').delete(key)
    },
  },
  'it cannot be isolated': {
    phase: 'isolate',
    prepare: (lab) => configureInBackups(lab, {hugelink: '1'}),
  },
  'its VM cannot be started': {
    phase: 'start',
    prepare: (lab) => lab.cluster.simulator.faults.add({kind: 'task-fail', type: 'qmstart', text: 'kvm: exit code 1'}),
  },
  'it does not boot, or has no agent': {phase: 'boot', prepare: (lab) => lab.guests.write(99_000, {dead: ''})},
  'a disk is missing in it': {
    phase: 'check',
    check: {type: 'command', command: ['sh', '-c', 'test -d "$DISK/photos"']},
    prepare() {},
  },
  'its database does not start': {
    phase: 'check',
    check: {type: 'database', command: ['sh', '-c', 'echo cannot connect to the server >&2; exit 2']},
    prepare() {},
  },
  'nothing listens on its port': {phase: 'check', check: {type: 'tcp', host: 'db.lan', port: 1}, prepare() {}},
  'a unit of systemd has failed': {
    phase: 'check',
    prepare: (lab) => lab.guests.write(99_000, {units: 'postgresql.service loaded failed failed'}),
  },
}

function configureInBackups(lab: UpdateLab, options: object): void {
  const volumes = lab.cluster.simulator.world.store.of('volumes')
  for (const [key, volume] of volumes.entries()) {
    const inside = volume.inside as {config?: object} | undefined
    if (inside?.config)
      volumes.put(key, {...volume, inside: {...inside, config: {...inside.config, ...options}}} as never)
  }
}

/** The cases of `BROKEN` that say nothing about the backup. */
const NOT_TESTABLE = /no room|thin disks|cannot be isolated/

describe('autopilot restore-test', () => {
  let lab: UpdateLab
  beforeEach(async () => {
    lab = await UpdateLab.start()
  })
  afterEach(() => lab.stop())

  const testGuests = (): unknown[] =>
    [...lab.cluster.simulator.world.store.of('guests').values()].filter(({vmid}) => vmid >= 99_000)

  it('restores, isolates, starts, checks and deletes a guest', async () => {
    lab.configureTest({type: 'command', command: ['true']})
    expect((await lab.run('backup', 'run')).exitCode).to.equal(0)
    configureInBackups(lab, {protection: 1})
    const {exitCode, result} = await lab.run('restore-test')
    expect(exitCode, JSON.stringify(result)).to.equal(0)
    expect(result.results[0].checks).to.have.length(2)
    expect(testGuests()).to.deep.equal([])
    const runtime = {now: () => lab.now}
    const status = await lab.cluster.run(['autopilot', 'status', 'db'], {configDir: lab.folder.path, runtime})
    expect(status.stdout).to.match(/^Restore test +ok\nRestore tested +\d{4}-/m)
  })

  for (const [what, {check, phase, prepare}] of Object.entries(BROKEN)) {
    it(`reports a backup when ${what}`, async () => {
      lab.configureTest(check)
      await lab.run('backup', 'run')
      await prepare(lab)
      const {exitCode, result} = await lab.run('restore-test')
      expect(exitCode).not.to.equal(0)
      expect(result.results[0].error.details?.phase, JSON.stringify(result)).to.equal(phase)
      const [status] = (await lab.run('status')).result
      if (NOT_TESTABLE.test(what)) {
        expect(status)
          .to.include({state: 'ok', restoreTest: 'not-testable'})
          .and.not.to.have.property('restoreTestedAt')
        expect(result.results[0].error.details.reason).to.equal('not-testable')
      } else expect(status).to.include({state: 'problem', restoreTest: 'failed'})
      expect(testGuests()).to.deep.equal([])
    })
  }
})
