import dns from 'node:dns'
import net from 'node:net'
import tls from 'node:tls'
import {expect} from 'chai'
import sinon from 'sinon'
import {lookupOptions} from '../../../src/proxmox/lookup.js'
import {connectTls} from '../../../src/proxmox/tls.js'

describe('name lookups', () => {
  afterEach(() => sinon.restore())

  function addressOnMac(name: string): Promise<unknown> {
    sinon.stub(process, 'platform').value('darwin')
    return new Promise((resolve) => lookupOptions(name).lookup!(name, {}, (_error, address) => resolve(address)))
  }

  it('a Mac asks only for the IPv4 address of a .local name', async () => {
    const lookup = sinon.stub(dns, 'lookup').yields(null, '127.0.0.1', 4)
    expect(await addressOnMac('pve.local')).to.equal('127.0.0.1')
    expect(lookup.args.map((args) => args[1])).to.deep.equal([{family: 4}])
  })

  it('a Mac finds a .local name that has only an IPv6 address', async () => {
    const lookup = sinon.stub(dns, 'lookup')
    lookup.onFirstCall().yields(new Error('ENOTFOUND'))
    lookup.onSecondCall().yields(null, '::1', 6)
    expect(await addressOnMac('pve.local.')).to.equal('::1')
  })

  it('the time limit of a connection starts after a slow lookup', async () => {
    const clock = sinon.useFakeTimers()
    const socket = new net.Socket()
    sinon.stub(tls, 'connect').returns(socket as tls.TLSSocket)
    const ended = sinon.spy()
    connectTls('https://pve.lan:8006', {kind: 'any'}, {timeoutMs: 3000}).catch(ended)
    await clock.tickAsync(5000)
    socket.emit('lookup')
    await clock.tickAsync(2900)
    expect(ended.called).to.equal(false)
    await clock.tickAsync(200)
    expect(ended.firstCall.args[0].problem.reason).to.equal('timeout')
  })
})
