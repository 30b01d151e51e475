import {setImmediate} from 'node:timers/promises'
import {expect} from 'chai'
import {ResultAsync} from 'neverthrow'
import sinon from 'sinon'
import {BackupRuns} from '../../../../src/autopilot/backup/backup.js'
import {copyNewBackups} from '../../../../src/autopilot/backup/copy-new-backups.js'
import {fail} from '../../../../src/domain/failure.js'
import {DAY_MS, JobLab, RUN_OPTIONS, serviceNamed} from '../../../helpers/autopilot/job-lab.js'
import type {MemoryStorage} from '../../../helpers/autopilot/memory-drivers.js'

const PARALLEL = {...RUN_OPTIONS, parallel: 4}

/**
 * Lets the uploads of the service `large` fill a storage until a cleanup succeeds. Returns the names of the services in
 * the order of their uploads.
 */
function fillWithLarge(storage: MemoryStorage, {failedCleanups = 0} = {}): string[] {
  const uploads: string[] = []
  const open = storage.destination.bind(storage)
  const later = () => ResultAsync.fromSafePromise(setImmediate())
  let isFull = false
  let cleanups = 0
  sinon.stub(storage, 'destination').callsFake((service) => ({
    ...open(service),
    begin(label, options) {
      uploads.push(service)
      isFull ||= service === 'large'
      return later().andThen(() => (isFull ? fail('no-capacity', 'full') : open(service).begin(label, options)))
    },
    reclaim: () =>
      later().map(() => {
        if (service === 'large' && ++cleanups > failedCleanups) isFull = false
      }),
  }))
  return uploads
}

describe('services that share a full destination', () => {
  let lab: JobLab
  beforeEach(async () => {
    lab = await JobLab.create()
    lab.configure({services: [serviceNamed('large'), serviceNamed('small')]})
  })
  afterEach(() => sinon.restore())

  for (const names of [
    ['large', 'small'],
    ['small', 'large'],
  ]) {
    for (const failedCleanups of [0, 1]) {
      it(`the one that fits is backed up, in the order ${names.join(', ')} with ${failedCleanups} failed cleanups`, async () => {
        lab.configure({services: names.map((name) => serviceNamed(name))})
        fillWithLarge(lab.primary, {failedCleanups})
        const {run} = await lab.backups.start(lab.settings.services, PARALLEL)
        expect(lab.primary.runs('small')).to.deep.equal([run])
        expect((await lab.alerts()).join())
          .to.contain('backup_failed large')
          .and.not.to.contain('small')
      })
    }
  }

  it('the one that fits is backed up if each has its own run', async () => {
    fillWithLarge(lab.primary)
    const {services} = lab.settings
    await Promise.all(services.map((service) => new BackupRuns(lab.autopilot.fresh()).start([service], PARALLEL)))
    expect(lab.primary.runs('small')).to.have.length(1)
  })

  it('the one that did not fit runs last the next night, and nothing is repeated', async () => {
    const uploads = fillWithLarge(lab.primary)
    await lab.backups.start(lab.settings.services, PARALLEL)
    uploads.length = 0
    lab.clock.advance(DAY_MS)
    await lab.backups.start(lab.settings.services, PARALLEL)
    expect(uploads).to.deep.equal(['small', 'large'])
  })

  it('a long upload of the one that did not fit does not delay another run', async () => {
    fillWithLarge(lab.primary)
    await lab.backups.start([serviceNamed('large')], PARALLEL)
    sinon.restore()
    lab.clock.advance(DAY_MS)
    const open = lab.primary.destination.bind(lab.primary)
    const backUpSmall = () => new BackupRuns(lab.autopilot.fresh()).start([serviceNamed('small')], PARALLEL)
    sinon.stub(lab.primary, 'destination').callsFake((service) => ({
      ...open(service),
      begin(label, options) {
        const meanwhile = service === 'large' ? backUpSmall() : Promise.resolve()
        return ResultAsync.fromSafePromise<unknown>(meanwhile).andThen(() => open(service).begin(label, options))
      },
    }))
    await new BackupRuns(lab.autopilot.fresh()).start([serviceNamed('large')], PARALLEL)
    expect(lab.primary.runs('small')).to.have.length(1)
  })

  it('the one that fits is copied, and goes first the next night', async () => {
    lab.addCopies()
    const uploads = fillWithLarge(lab.usb)
    for (const count of [1, 2]) {
      uploads.length = 0
      lab.clock.advance(DAY_MS)
      await copyNewBackups(lab.autopilot, await lab.backups.start(lab.settings.services, PARALLEL), PARALLEL)
      expect(lab.usb.runs('small')).to.have.length(count)
    }

    expect(uploads).to.deep.equal(['small', 'large'])
  })
})
