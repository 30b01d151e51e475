import {expect} from 'chai'
import {monitored} from '../../../../src/autopilot/core/settings/monitored.js'
import {isCovered} from '../../../../src/autopilot/monitoring/maintenance.js'

describe('the names in a maintenance window', () => {
  it("a node's name covers the node and its storages, and nothing else", () => {
    const own = [monitored('node', 'pve3'), monitored('storage', 'pve3/local'), monitored('capacity', 'pve3')]
    const others = [monitored('node', 'pve30'), monitored('storage', 'pve1/pve3'), monitored('quorum')]
    expect([...own, ...others].filter((subject) => isCovered(subject, 'pve3'))).to.deep.equal(own)
  })
})
