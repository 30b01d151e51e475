import {expect} from 'chai'
import {routes} from '../../../../src/simulator/api/routes.js'
import {startHighAvailability} from '../../../../src/simulator/ha/start.js'
import {type ApiWorld, openApiWorld} from '../../../helpers/proxmox/api-world.js'

describe('simulated HA guests with a positive affinity', () => {
  let api: ApiWorld
  before(() => {
    api = openApiWorld('recorded-cluster', {version: '9.2', time: 'stepped'})
    startHighAvailability(api.world, routes)
  })
  after(() => api.close())

  it('a request to migrate one guest moves both in the same round', async () => {
    const {clock, store} = api.world
    for (const vmid of [401, 402]) {
      await api.call('POST', '/nodes/n1/qemu', {vmid, memory: 64})
      await clock.advance(3)
      await api.call('POST', '/cluster/ha/resources', {sid: `vm:${vmid}`})
    }

    const rule = {rule: 'pair', type: 'resource-affinity', affinity: 'positive', resources: 'vm:401,vm:402'}
    await api.call('POST', '/cluster/ha/rules', rule)
    await clock.advance(60)
    const services = () => Object.values(store.of('haManager').get('manager')!.services)

    await api.call('POST', '/cluster/ha/resources/vm:402/migrate', {node: 'n2'})
    while (store.of('haQueue').size > 0) await clock.advance(1)
    expect(services().map(({target}) => target)).to.deep.equal(['n2', 'n2'])
    await clock.advance(120)
    expect(services().map(({node, state}) => `${state} on ${node}`)).to.deep.equal(['started on n2', 'started on n2'])
  })
})
