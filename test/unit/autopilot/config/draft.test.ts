import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import {parse} from 'yaml'
import {draftText} from '../../../../src/autopilot/config/draft.js'
import {loadAutopilot} from '../../../../src/autopilot/config/load.js'
import {AutopilotInventory} from '../../../../src/autopilot/platforms/proxmox/discovery.js'
import type {AppEnvironment} from '../../../../src/config/locations.js'
import type {Guest} from '../../../../src/domain/guest.js'
import type {NodeStorage} from '../../../../src/domain/storage/storage.js'
import {JobRepository} from '../../../../src/repositories/cluster/jobs.js'
import {Inventory} from '../../../../src/services/lookup/inventory.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectOk} from '../../../helpers/result.js'

const guest = (vmid: number, name: string, node: string, more: Partial<Guest> = {}): Guest => ({
  vmid,
  name,
  type: 'qemu',
  node,
  status: 'running',
  template: false,
  tags: [],
  ...more,
})
const storage = (name: string, node: string, more: Partial<NodeStorage> = {}): NodeStorage => ({
  storage: name,
  node,
  shared: true,
  available: true,
  content: ['backup'],
  totalBytes: 10,
  usedBytes: 1,
  ...more,
})

describe('the config file that init drafts', () => {
  const draft = async (guests: readonly Guest[], storages: readonly NodeStorage[]) => {
    const pve = new StubPve()
    pve.stub(JobRepository).list.callsFake(() => okAsync([]))
    pve.stub(Inventory).resources.callsFake(() => okAsync({nodes: [], guests, storages} as never))
    return expectOk(await new AutopilotInventory(pve).draft())
  }

  const local = (node: string) => storage('local', node, {shared: false, totalBytes: 99})

  it('the draft prefers a backup server, then shared storage, then the most free space', async () => {
    const best = async (...storages: readonly NodeStorage[]) => (await draft([], storages)).storage
    const nas = storage('nas', 'a')
    expect(await best(local('a'), nas, storage('pbs', 'a', {type: 'pbs', shared: false}))).to.equal('pbs')
    expect(await best(local('a'), nas)).to.equal('nas')
    expect(await best(nas, storage('big', 'a', {totalBytes: 11}))).to.equal('big')
    expect(await best(nas, storage('empty', 'a', {usedBytes: 0}))).to.equal('empty')
    expect(await best(storage('off', 'a', {available: false}), storage('images', 'a', {content: ['images']}))).to.equal(
      undefined,
    )
  })

  it('the draft lists each guest once, with its own storage where the best one is unavailable', async () => {
    const guests = [
      ...[guest(102, 'db', 'b', {type: 'lxc'}), guest(101, 'db', 'a'), guest(100, 'tmpl', 'a', {template: true})],
      ...[guest(103, 'off', 'c', {status: 'stopped'})],
    ]
    const {services} = await draft(guests, [local('b'), storage('nas', 'a')])
    expect(services).to.deep.equal([
      {name: 'db', type: 'vm', vmid: 101},
      {name: 'db-102', type: 'lxc', vmid: 102, storage: 'local', sameNode: true},
      {name: 'off', type: 'vm', vmid: 103, stopped: true},
    ])
  })

  it('the draft covers all guests, and lists those that need their own storage', () => {
    const service = {name: '1st', type: 'vm', vmid: 7, storage: 'local', sameNode: true, stopped: true} as const
    const usual = {name: 'usual', type: 'vm', vmid: 8} as const
    const draft = {storage: 'nas', services: [service, usual]}
    const full = draftText(draft, {context: 'my: lab', root: '/srv', except: ['tag=test', '105']})
    expect(full.split('\n')).to.include.members([
      ...[
        'hypervisor: {context: "my: lab"}',
        '  fallback_storage: nas  # Proxmox storage for guests that no backup job covers',
      ],
      ...['  root: /srv  # folder on this machine for file backups', 'except: [tag=test, "105"]'],
      '  - {name: 1st, type: vm, vmid: 7, storage: local, health_checks: []}  # backups stay on the same node',
    ])
    expect(parse(full)).to.deep.include({guests: 'all'})
    expect(full).not.to.contain('usual')
    const empty = draftText(undefined, {})
    expect(parse(empty)).to.have.keys('backup', 'notifications', 'services')
  })

  it('the commented examples in the draft are valid, alone and together', async () => {
    const draft = {storage: 'nas', services: [{name: 'db', type: 'vm', vmid: 107, storage: 'local'}]} as const
    for (const text of [draftText(draft, {context: 'lab'}), draftText(undefined, {}), draftText({services: []}, {})]) {
      const lines = text.split('\n')
      const examples = lines.flatMap((line, at) => (/^\s*#\S/.test(line) ? [at] : []))
      expect(examples.length).to.be.greaterThan(6)
      for (const chosen of [[], ...examples.map((at) => [at]), examples]) {
        const used = lines.map((line, at) => (chosen.includes(at) ? line.replace('#', '') : line)).join('\n')
        const read = await load(used)
        expect(read.isOk(), `${JSON.stringify(read)}\n${used}`).to.equal(true)
        if (chosen.length === 1) expect(parse(used), used).not.to.deep.equal(parse(text))
      }
    }
  })

  it('the draft lists each service on another host once', () => {
    const hosted = [
      {type: 'docker', name: 'shop', settings: {compose: '/srv/shop'}},
      {type: 'libvirt', name: 'shop', host: 'root@nas', nameSetting: 'domain'},
      {type: 'libvirt', name: '_my vm', nameSetting: 'domain'},
      {type: 'libvirt', name: '!', nameSetting: 'domain'},
    ] as const
    const services = [{name: 'shop', type: 'vm', vmid: 7}] as const
    const lines = draftText({services: []}, {hosted}).split('\n')
    expect(lines).to.include.members(['services:', '  - {name: shop, type: docker, compose: /srv/shop}'])
    expect((parse(draftText({services}, {hosted})) as {services: unknown}).services).to.deep.equal([
      {name: 'shop-2', type: 'docker', compose: '/srv/shop'},
      {name: 'shop-3', type: 'libvirt', host: 'root@nas', domain: 'shop'},
      {name: 'my-vm', type: 'libvirt', domain: '_my vm'},
      {name: 'libvirt', type: 'libvirt', domain: '!'},
    ])
  })
})

function load(text: string) {
  const environment = {
    env: {},
    cwd: '/',
    home: '/root',
    configDir: '/none',
    dataDir: '/none',
  } as unknown as AppEnvironment
  const file = new URL(import.meta.url).pathname
  return loadAutopilot(environment, {
    file,
    text,
    timeZone: 'UTC',
    signal: new AbortController().signal,
    onUnapproved: () => {},
  })
}
