import {expect} from 'chai'
import {openSteps, originsOf, stepsToResume, type DrainStep} from '../../../../src/domain/migration/journal.js'

const SHUTDOWN = {action: 'shutdown', vmid: 1, type: 'qemu'} as const
const move = (mode: 'offline' | 'online' | 'restart') =>
  ({action: 'move', vmid: 1, type: 'qemu', to: 'there', manner: mode}) as const

const BY_HA = {action: 'ha', vmid: 1, type: 'qemu'} as const

/** Each case has the planned step, its recorded state, the guest's current location, and the state after resuming. */
const CASES = [
  [SHUTDOWN, 'planned', 'home', 'running', 'planned'],
  [SHUTDOWN, 'planned', 'home', 'stopped', undefined],
  [SHUTDOWN, 'planned', 'there', 'running', undefined],
  [SHUTDOWN, 'begun', 'home', 'running', 'planned'],
  [SHUTDOWN, 'begun', 'home', 'stopped', 'done'],
  [SHUTDOWN, 'done', 'home', 'stopped', 'done'],
  [SHUTDOWN, 'done', 'home', 'running', undefined],
  [move('online'), 'planned', 'home', 'running', 'planned'],
  [move('online'), 'planned', 'home', 'stopped', undefined],
  [move('offline'), 'planned', 'home', 'stopped', 'planned'],
  [move('offline'), 'planned', 'home', 'running', undefined],
  [move('online'), 'planned', 'there', 'running', undefined],
  [move('online'), 'begun', 'home', 'running', 'begun'],
  [move('online'), 'begun', 'there', 'running', 'begun'],
  [move('online'), 'done', 'there', 'running', 'done'],
  [move('online'), 'done', 'home', 'running', undefined],
  [move('restart'), 'returning', 'home', 'stopped', 'begun'],
  [move('restart'), 'returning', 'home', 'running', undefined],
  [move('online'), 'returning', 'home', 'stopped', undefined],
  [BY_HA, 'planned', 'home', 'running', 'planned'],
  [BY_HA, 'planned', 'there', 'running', undefined],
  [BY_HA, 'begun', 'home', 'running', 'begun'],
  [BY_HA, 'begun', 'home', 'stopped', undefined],
  [BY_HA, 'begun', 'there', 'running', 'done'],
  [BY_HA, 'done', 'there', 'running', 'done'],
  [BY_HA, 'done', 'home', 'running', undefined],
] as const

describe('the journal of a drain', () => {
  for (const [step, state, node, status, after] of CASES) {
    const name = 'manner' in step ? `${step.manner} move` : step.action === 'ha' ? 'move by HA' : 'shutdown'
    it(`takes a ${state} ${name} of a guest that is ${status} at ${node} for ${after ?? 'nothing to resume'}`, () => {
      const steps = [{...step, state}] as unknown as DrainStep[]
      const resumed = stepsToResume({node: 'home', steps} as never, [{vmid: 1, type: 'qemu', node, status}])
      expect(resumed.map((candidate) => candidate.state)).to.deep.equal(after === undefined ? [] : [after])
    })
  }

  it('leaves out guests that are gone or of another type', () => {
    const steps = [{...SHUTDOWN, state: 'planned'}] as unknown as DrainStep[]
    expect(stepsToResume({node: 'home', steps} as never, [])).to.deep.equal([])
    const other = {vmid: 1, type: 'lxc', node: 'home', status: 'running'} as const
    expect(stepsToResume({node: 'home', steps} as never, [other])).to.deep.equal([])
  })

  it('the drain journal lists the open moves and the guests to return', () => {
    const steps = [
      {...SHUTDOWN, state: 'planned'},
      {...SHUTDOWN, vmid: 2, state: 'begun'},
      {...SHUTDOWN, vmid: 3, state: 'done'},
      {...move('restart'), vmid: 4, state: 'begun'},
      {...move('restart'), vmid: 5, state: 'done'},
    ] as unknown as DrainStep[]
    expect(openSteps(steps).map(({vmid}) => vmid)).to.deep.equal([1, 2, 4])
    expect(originsOf({node: 'home', steps} as never)).to.deep.equal([
      {vmid: 2, node: 'home', shutDown: true},
      {vmid: 3, node: 'home', shutDown: true},
      {vmid: 4, node: 'home', shutDown: true},
      {vmid: 5, node: 'home'},
    ])
  })
})
