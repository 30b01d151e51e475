import {expect} from 'chai'
import {okAsync, ResultAsync} from 'neverthrow'
import sinon from 'sinon'
import {IncomingCopies} from '../../../../../src/autopilot/destinations/restic/incoming-copies.js'
import {JobLab} from '../../../../helpers/autopilot/job-lab.js'
import {expectOk} from '../../../../helpers/result.js'

describe('the copies to a repository', () => {
  let lab: JobLab
  beforeEach(async () => {
    lab = await JobLab.create()
    lab.addCopies()
  })

  const incoming = (key = 'usb') => new IncomingCopies(lab.autopilot, key)
  const cleanUp = (key?: string) => incoming(key).cleanUp(() => okAsync())

  it('an upload prevents the cleanup of its own repository while it runs', async () => {
    expect(expectOk(await incoming().upload('db@usb', () => cleanUp()))).to.equal(false)
    expect(expectOk(await incoming().upload('db@usb', () => cleanUp('cloud')))).to.equal(true)
    expect(expectOk(await cleanUp())).to.equal(true)
  })

  it('an upload waits for a running cleanup', async () => {
    const pruned = new Promise<void>((resolve) => {
      sinon.stub(lab.clock, 'sleep').callsFake(async () => resolve())
    })
    let isPruned = false
    const cleanup = incoming().cleanUp(() => ResultAsync.fromSafePromise(pruned).andTee(() => (isPruned = true)))
    expect(expectOk(await incoming().upload('db@usb', () => okAsync(isPruned)))).to.equal(true)
    expectOk(await cleanup)
  })

  it('the copy of a removed service awaits no retry', async () => {
    expectOk(await incoming().upload('db@usb', () => okAsync()))
    expect(incoming().hasUnfinished).to.equal(true)
    lab.configure({services: []})
    expect(incoming().hasUnfinished).to.equal(false)
  })
})
