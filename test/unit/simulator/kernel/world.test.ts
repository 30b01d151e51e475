import {expect} from 'chai'
import * as fc from 'fast-check'
import {loadSchema} from '../../../../src/schema/schema.js'
import {live, operations, type Operation} from '../../../helpers/proxmox/random-operations.js'

const schema = loadSchema('8.4')

describe('invariants of the simulated cluster', () => {
  it('VMIDs are unique, each volume has one owner, space is never negative, and no task or lock is orphaned', async () => {
    await fc.assert(
      fc.asyncProperty(operations, async (history) => {
        expect(await live(schema, history)).to.deep.equal([])
      }),
      {numRuns: 40, seed: 20_261_121},
    )
  })

  it('a migration that cannot remove its lock without quorum says so in its log', async () => {
    const history: Operation[] = [
      {kind: 'guest', vmid: 9002, call: {method: 'POST', path: 'migrate', params: {target: 'pve1'}}},
      {kind: 'cut', node: 'pve3'},
      {kind: 'advance', seconds: 400},
    ]
    expect(await live(schema, history)).to.deep.equal([])
  })
})
