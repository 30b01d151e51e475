import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import type {Guest} from '../../../../src/domain/guest.js'
import {ConfigRepository} from '../../../../src/repositories/guest/config.js'
import {GuestRepository} from '../../../../src/repositories/guest/guests.js'
import {NameClaim} from '../../../../src/services/create/name-claim.js'
import {Inventory} from '../../../../src/services/lookup/inventory.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'

const UPID = 'UPID:a:00000001:00000001:6B017633:qmdestroy:105:root@pam:'
const guest = (vmid: number, name = 'web'): Guest => ({
  vmid,
  name,
  type: 'qemu',
  node: 'a',
  status: 'stopped',
  template: false,
  tags: [],
})

describe('the name of a new guest', () => {
  /** Settles the name of VM 105 while the nodes list these other guests on successive polls. */
  const settle = async (listings: readonly (readonly Guest[])[], keep = false, live = 'web') => {
    const pve = new StubPve()
    const did: string[] = []
    let polls = 0
    pve
      .stub(Inventory)
      .current.callsFake(() =>
        okAsync({nodes: [], storages: [], guests: [guest(105), ...listings[Math.min(polls++, listings.length - 1)]!]}),
      )
    const guests = pve.stub(GuestRepository)
    guests.config.callsFake(() => okAsync({name: live}))
    guests.status.callsFake(() => okAsync('stopped'))
    guests.delete.callsFake(({vmid}) => {
      did.push(`delete ${vmid}`)
      return okAsync(UPID)
    })
    pve.stub(ConfigRepository).change.callsFake(({vmid}, _what, values) => {
      did.push(`${vmid} is ${String(values['name'])}`)
      return okAsync(undefined)
    })
    const settled = await pve
      .service(NameClaim)
      .settle({vmid: 105, name: 'web', type: 'qemu', node: 'a'}, {deadline: Infinity}, {keep})
    return {
      did,
      end: settled.match(
        () => 'ok',
        ({kind}) => kind,
      ),
    }
  }

  it('a new guest keeps a name that no other guest has', async () => {
    expect(await settle([[guest(104, 'db')]])).to.deep.equal({did: [], end: 'ok'})
  })

  it('a new guest yields its name to a guest with a lower VMID', async () => {
    expect(await settle([[guest(104)]])).to.deep.equal({did: ['105 is web-105', 'delete 105'], end: 'already-exists'})
  })

  it('a new guest keeps its name if the client with the higher VMID yields', async () => {
    expect(await settle([[guest(106)], [guest(106)], [guest(106, 'web-106')]])).to.deep.equal({did: [], end: 'ok'})
  })

  it('a new guest yields its name to a guest whose client has stopped checking', async () => {
    expect((await settle([[guest(106)]])).end).to.equal('already-exists')
  })

  it('yielding a name does not remove a restored guest', async () => {
    expect(await settle([[guest(104)]], true)).to.deep.equal({did: ['105 is web-105'], end: 'already-exists'})
  })

  it('a new guest keeps its name if the other guest only had it before', async () => {
    expect(await settle([[guest(104)]], false, 'db')).to.deep.equal({did: [], end: 'ok'})
  })
})
