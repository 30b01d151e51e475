import {expect} from 'chai'
import {errAsync, okAsync} from 'neverthrow'
import {failure, type Failure} from '../../../../src/domain/failure.js'
import type {GuestInterface} from '../../../../src/domain/guest/address.js'
import {AddressRepository} from '../../../../src/repositories/guest/agent.js'
import {GuestRepository} from '../../../../src/repositories/guest/guests.js'
import {ReleaseGate} from '../../../../src/services/access/release.js'
import {AddressService} from '../../../../src/services/guest/addresses.js'
import {plain} from '../../../helpers/cli/plain.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const vm = {vmid: 101, name: 'web', type: 'qemu', node: 'pve1'} as const
const container = {vmid: 201, name: 'dns', type: 'lxc', node: 'pve1'} as const
const mac = 'BC:24:11:00:00:01'
const inside = (address: string): GuestInterface[] => [{name: 'eth0', mac, addresses: [address]}]

function service(options: {
  config?: Record<string, unknown>
  agent?: Failure | GuestInterface[]
  interfaces?: Failure | GuestInterface[]
  release?: string
}): AddressService {
  const {config = {net0: `virtio=${mac},bridge=vmbr0`}, agent = [], interfaces = [], release = '9.2'} = options
  const answer = (value: Failure | GuestInterface[]) => ('kind' in value ? errAsync(value) : okAsync(value))
  return new StubPve()
    .with(GuestRepository, {config: () => okAsync(config)})
    .with(AddressRepository, {ofVm: () => answer(agent), ofContainer: () => answer(interfaces)})
    .with(ReleaseGate, {release: () => okAsync(release)})
    .service(AddressService)
}

const silent = failure('conflict', 'nobody answers', {details: {reason: 'agent-not-answering'}})
const stopped = failure('conflict', 'not running', {details: {reason: 'not-running'}})

describe('AddressService', () => {
  it('uses the addresses that the agent reports', async () => {
    const found = await service({agent: inside('192.0.2.7/24')}).find(vm)
    expect(expectOk(found)).to.deep.include({source: 'agent'})
    expect(expectOk(found).addresses[0]).to.include({address: '192.0.2.7', net: 'net0'})
  })

  it('falls back to the static addresses of the configuration, and says why', async () => {
    const config = {net0: `virtio=${mac},bridge=vmbr0`, ipconfig0: 'ip=192.0.2.5/24,gw=192.0.2.1'}
    const found = expectOk(await service({config, agent: silent}).find(vm))
    expect(found.source).to.equal('config')
    expect(found.insteadOf).to.include({kind: 'conflict', message: silent.message})
    expect(found.addresses[0]).to.include({address: '192.0.2.5', source: 'config', net: 'net0'})
  })

  it("keeps the agent's failure when the configuration has no address either", async () => {
    const failed = expectErr(await service({agent: silent}).find(vm))
    expect(failed).to.deep.include({kind: 'conflict', details: silent.details})
    expect(plain(failed.hint)).to.contain('homelab proxmox vm wait web --for agent')
  })

  it('explains how to start a stopped VM', async () => {
    const failed = expectErr(await service({agent: stopped}).find(vm))
    expect(plain(failed.hint)).to.equal('Start it first: homelab proxmox vm start web')
  })

  it('does not mistake missing rights or a lost network for a silent agent', async () => {
    const config = {net0: `virtio=${mac},bridge=vmbr0`, ipconfig0: 'ip=192.0.2.5/24'}
    const denied = failure('permission', 'VM.GuestAgent.Audit is missing', {details: {status: 403}})
    expect(expectErr(await service({config, agent: denied}).find(vm))).to.deep.equal(denied)
  })

  it('a running guest without an address gives an empty list, or a failure if one is required', async () => {
    const noneYet = service({agent: [{name: 'eth0', mac, addresses: []}]})
    expect(expectOk(await noneYet.find(vm)).addresses).to.deep.equal([])
    expect(expectErr(await noneYet.first(vm, {family: 6}))).to.include({
      kind: 'not-found',
      message: 'web (VM 101) has no IPv6 address yet',
    })
  })

  it('an unknown NIC lists the existing ones', async () => {
    const failed = expectErr(await service({}).find(vm, {net: 'net3'}))
    expect(failed).to.include({kind: 'not-found', hint: 'Network cards: net0'})
  })

  describe('containers', () => {
    const config = {net0: `name=eth0,bridge=vmbr0,hwaddr=${mac},ip=192.0.2.9/24`}

    it('uses the container addresses that the node reports', async () => {
      const found = expectOk(await service({config, interfaces: inside('192.0.2.8/24')}).find(container))
      expect(found.source).to.equal('interfaces')
      expect(found.addresses[0]).to.include({address: '192.0.2.8', net: 'net0', interface: 'eth0'})
    })

    it('uses the configuration of a stopped container', async () => {
      const found = expectOk(await service({config}).find(container))
      expect(found.addresses[0]).to.include({address: '192.0.2.9', source: 'config', interface: 'eth0'})
      expect(found.insteadOf?.details).to.include({reason: 'not-running'})
    })

    it('uses the configuration without a request if the server is too old', async () => {
      const requested = failure('unexpected', 'this path does not exist there')
      const found = expectOk(await service({config, interfaces: requested, release: '8.0'}).find(container))
      expect(found.source).to.equal('config')
      expect(found.insteadOf).to.include({kind: 'not-supported'})
    })
  })
})
