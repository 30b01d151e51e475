import {expect} from 'chai'
import {errAsync, okAsync, type ResultAsync} from 'neverthrow'
import sinon from 'sinon'
import {failure, type Failure} from '../../../../src/domain/failure.js'
import {NewGuestRepository, GuestRepository} from '../../../../src/repositories/guest/guests.js'
import {TaskRepository} from '../../../../src/repositories/node/tasks.js'
import {createTask, type NewGuestRequest} from '../../../../src/services/create/creation-task.js'
import {NewGuestService} from '../../../../src/services/create/submit.js'
import {Inventory} from '../../../../src/services/lookup/inventory.js'
import {plain} from '../../../helpers/cli/plain.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const taken = failure('vmid-conflict', 'taken')
const lost = failure('outcome-unknown', 'lost')

function upidOf(n: number): string {
  return `UPID:a:0000000${n}:00000001:6B017633:qmcreate:101:root@pam:`
}

function request(more: Partial<NewGuestRequest> = {}): NewGuestRequest {
  return {
    type: 'qemu',
    name: 'web',
    writes: {node: 'pve1', type: 'qemu', volumes: []},
    parameters: {name: 'web', smbios1: 'uuid=ours'},
    ...more,
  }
}

function setUp() {
  const pve = new StubPve()
  const [cluster, guests, tasks] = [pve.stub(Inventory), pve.stub(GuestRepository), pve.stub(TaskRepository)]
  const creations = pve.stub(NewGuestRepository)
  guests.config.callsFake(() => okAsync({name: 'web', smbios1: 'uuid=ours'}))
  const service = pve.service(NewGuestService)
  return {
    cluster,
    creations,
    guests,
    tasks,
    create: (requested = request(), deadline = 1_000_000, detach = false) =>
      service.submit(createTask(pve, requested, 'a'), {deadline, detach}),
    vmids: () => creations.create.getCalls().map(({args}) => args[2]),
    answers: (...replies: ResultAsync<string, Failure>[]) => {
      for (const [i, reply] of replies.entries()) creations.create.onCall(i).returns(reply)
    },
    running: (upid: string) =>
      tasks.list.callsFake(() =>
        okAsync([
          {
            upid,
            node: 'a',
            type: 'qmcreate',
            user: 'root@pam',
            state: 'ok' as const,
            startedAt: '1970-01-01T00:00:00Z',
          },
        ]),
      ),
  }
}

describe('creating guests without a source', () => {
  it('requests a VMID, and creates the guest', async () => {
    const {answers, create, creations, vmids} = setUp()
    answers(okAsync(upidOf(1)))
    const made = expectOk(await create())
    expect(made).to.include({vmid: 101})
    expect(made.task).to.include({outcome: 'ok', upid: upidOf(1)})
    expect(vmids()).to.deep.equal([101])
    expect(creations.create.firstCall.args).to.deep.equal([
      'qemu',
      'a',
      101,
      'web',
      {
        name: 'web',
        smbios1: 'uuid=ours',
        description: '<!-- homelab: 101 created 1970-01-01T00:00:00.000500000000000Z -->',
      },
    ])
  })

  it('picks another VMID after a collision in the request or in the task', async () => {
    const {answers, create, tasks, vmids} = setUp()
    answers(errAsync(taken), okAsync(upidOf(1)), okAsync(upidOf(2)))
    tasks.status.onFirstCall().returns(
      okAsync({
        running: false,
        exitStatus: "unable to create VM 102 - VM 102 already exists on node 'b'",
        startedAt: new Date(0),
      }),
    )
    const made = expectOk(await create())
    expect(vmids()).to.have.length(3)
    expect(new Set(vmids()).size).to.equal(3)
    expect(made.vmid).to.equal(vmids()[2])
  })

  it('never changes a VMID that was asked for', async () => {
    const {answers, create, vmids} = setUp()
    answers(errAsync(taken))
    const failed = expectErr(await create(request({vmid: 150})))
    expect(failed.kind).to.equal('vmid-conflict')
    expect(vmids()).to.deep.equal([150])
  })

  it('concurrent creations each get their own VMID', async () => {
    const {creations, create, vmids} = setUp()
    creations.create.callsFake(() => okAsync(upidOf(1)))
    await Promise.all([create(), create(), create()])
    expect(vmids().sort()).to.deep.equal([101, 102, 103])
  })

  it('gives up after too many VMID collisions, or at the deadline', async () => {
    const patient = setUp()
    patient.creations.create.callsFake(() => errAsync(taken))
    expect(expectErr(await patient.create()).kind).to.equal('vmid-conflict')
    expect(patient.creations.create.callCount).to.equal(41)
    const hasty = setUp()
    hasty.creations.create.callsFake(() => errAsync(taken))
    expect(expectErr(await hasty.create(request(), 100)).kind).to.equal('timeout')
  })

  it('a failed creation task names its guest', async () => {
    const {answers, create, tasks} = setUp()
    answers(okAsync(upidOf(1)))
    tasks.status.callsFake(() =>
      okAsync({running: false, exitStatus: 'unable to create VM 101 - no space left', startedAt: new Date(0)}),
    )
    const failed = expectErr(await create())
    expect(failed.kind).to.equal('task-failed')
    expect(failed.details).to.include({vmid: 101, name: 'web', node: 'a'})
  })

  it('tries the VMID that was planned first, and waits for a lock with one that was asked for', async () => {
    const planned = setUp()
    planned.answers(errAsync(taken), okAsync(upidOf(1)))
    await planned.create(request({firstVmid: 130}))
    expect(planned.vmids()[0]).to.equal(130)
    expect(planned.vmids()[1]).not.to.equal(130)
    const fixed = setUp()
    fixed.answers(errAsync(failure('locked', 'busy', {details: {reason: 'lock-timeout'}})), okAsync(upidOf(1)))
    expect(expectOk(await fixed.create(request({vmid: 150}))).vmid).to.equal(150)
    expect(fixed.vmids()).to.deep.equal([150, 150])
  })

  it('returns the running task with --no-wait', async () => {
    const {answers, create, tasks} = setUp()
    answers(okAsync(upidOf(1)))
    const begun = await create(request(), 1000, true)
    expect(expectOk(begun).task?.upid).to.equal(upidOf(1))
    sinon.assert.notCalled(tasks.status)
  })
})

describe('a restore as a new guest, which has no mark', () => {
  const RESTORE = request({taskType: 'qmrestore'})

  it('adopts its task when the answer was lost, once it knows that the guest is its own', async () => {
    const {answers, create, creations, guests, running} = setUp()
    answers(errAsync(lost))
    running(upidOf(7))
    const made = expectOk(await create(RESTORE))
    expect(made.task?.upid).to.equal(upidOf(7))
    expect(creations.create.callCount).to.equal(1)
    sinon.assert.calledOnce(guests.config)
  })

  it("leaves a rival's guest alone, although it took our VMID and our name", async () => {
    const {answers, create, guests, running, tasks, vmids} = setUp()
    answers(errAsync(lost), okAsync(upidOf(8)))
    running(upidOf(7))
    guests.config.callsFake(() => okAsync({name: 'web', smbios1: 'uuid=theirs'}))
    const made = expectOk(await create(RESTORE))
    expect(made.vmid).not.to.equal(101)
    expect(made.task?.upid).to.equal(upidOf(8))
    expect(vmids()).to.have.length(2)
    expect(tasks.list.callCount).to.equal(1)
  })

  it('sends the same request once more when it was lost on the way', async () => {
    const {answers, create, vmids} = setUp()
    answers(errAsync(lost), okAsync(upidOf(1)))
    expect(expectOk(await create(RESTORE)).vmid).to.equal(101)
    expect(vmids()).to.deep.equal([101, 101])
  })

  it('checks again if the second request reports that the VMID is taken', async () => {
    const {answers, create, tasks} = setUp()
    answers(errAsync(lost), errAsync(taken))
    for (const call of [0, 1, 2]) tasks.list.onCall(call).returns(okAsync([]))

    tasks.list.onCall(3).returns(
      okAsync([
        {
          upid: upidOf(9),
          node: 'a',
          type: 'qmcreate',
          user: 'root@pam',
          state: 'ok',
          startedAt: '1970-01-01T00:00:00Z',
        },
      ]),
    )
    expect(expectOk(await create(RESTORE)).task?.upid).to.equal(upidOf(9))
  })

  it('reports an unknown outcome if the response is lost twice and no task is found', async () => {
    const {answers, create} = setUp()
    answers(errAsync(lost), errAsync(lost))
    const failed = expectErr(await create({...RESTORE, vmid: 150}))
    expect(failed).to.deep.include({kind: 'outcome-unknown', details: {vmid: 150, name: 'web', node: 'a'}})
    expect(plain(failed.hint)).to.contain('task list --node a')
  })
})
