import {expect} from 'chai'
import {createdText, placementLines} from '../../../../src/cli/create/created-text.js'
import type {GuestSource} from '../../../../src/services/create/kind.js'
import type {CreatedGuest} from '../../../../src/services/create/report.js'

describe('the output for a new guest', () => {
  const guest = (source: GuestSource, more: object = {}) =>
    createdText(
      {
        vmid: 104,
        name: 'web',
        type: 'qemu',
        node: 'pve1',
        status: 'stopped',
        source,
        task: {durationSeconds: 0.7},
        ...more,
      } as CreatedGuest,
      3,
    )

  it('the output names the source, the power state and the whole duration', () => {
    const template = {kind: 'template', vmid: 9000, node: 'pve1'} as GuestSource
    expect(guest(template)).to.equal('web (VM 104) on pve1 created from 9000 in 3s')
    expect(guest({...template, name: 'debian'} as GuestSource, {status: 'running'})).to.equal(
      'web (VM 104) on pve1 created from debian and started in 3s',
    )
    expect(guest({kind: 'empty'})).to.equal('web (VM 104) on pve1 created with an empty disk in 3s')
    expect(guest({kind: 'iso', volume: 'local:iso/a.iso'} as GuestSource)).to.contain('created from local:iso/a.iso in')
    expect(guest({kind: 'empty'}, {task: undefined, upid: 'UPID:a:'})).to.equal('UPID:a:')
  })

  it('says once why other nodes were rejected', () => {
    const rejected = [
      {node: 'pve2', reason: 'offline'},
      {node: 'pve3', reason: 'full'},
    ]
    const line = (reason: string, others = rejected) =>
      placementLines({node: 'pve1', reason, rejected: others} as never)
    expect(line('most memory')).to.deep.equal(['on pve1: most memory (not pve2: offline; pve3: full)'])
    expect(line('the only one left: pve2: offline; pve3: full')).to.deep.equal([
      'on pve1: the only one left: pve2: offline; pve3: full',
    ])
    expect(line('most memory', [])).to.deep.equal(['on pve1: most memory'])
  })
})
