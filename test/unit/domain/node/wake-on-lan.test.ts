import {expect} from 'chai'
import {magicPacket, parseWakeTarget} from '../../../../src/domain/node/wake-on-lan.js'

const MAC = 'BC:24:11:00:00:01'

describe('Wake-on-LAN', () => {
  it("a node's option gives the MAC address, and may give a broadcast address", () => {
    expect(parseWakeTarget(MAC)).to.deep.equal({mac: MAC, address: '255.255.255.255', port: 9})
    expect(parseWakeTarget(`broadcast-address=192.0.2.255,mac=${MAC}`)).to.include({mac: MAC, address: '192.0.2.255'})
    expect(parseWakeTarget('')).to.equal(undefined)
  })

  it('the packet has six bytes of 0xFF, and the MAC address sixteen times', () => {
    expect(magicPacket(MAC).toString('hex')).to.match(/^f{12}(bc2411000001){16}$/)
  })
})
