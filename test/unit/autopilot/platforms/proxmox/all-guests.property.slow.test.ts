import {expect} from 'chai'
import * as fc from 'fast-check'
import {ok, okAsync} from 'neverthrow'
import type {RawAutopilot} from '../../../../../src/autopilot/config/schema.js'
import {autopilotSettings} from '../../../../../src/autopilot/config/settings.js'
import type {Autopilot} from '../../../../../src/autopilot/core/autopilot.js'
import type {KnownGuest} from '../../../../../src/autopilot/core/settings/known-guest.js'
import {guestSelector, type ServiceSettings} from '../../../../../src/autopilot/core/settings/settings.js'
import {isInCluster, primaryTarget} from '../../../../../src/autopilot/core/settings/target.js'
import {Catalog} from '../../../../../src/autopilot/core/state/catalog.js'
import {AutopilotState} from '../../../../../src/autopilot/core/state/state.js'
import {AllGuests} from '../../../../../src/autopilot/platforms/proxmox/all-guests.js'
import type {Guest, GuestType} from '../../../../../src/domain/guest.js'
import type {Pve} from '../../../../../src/repositories/pve.js'
import {resolveGuest} from '../../../../../src/services/lookup/guests.js'
import {memoryDatabase} from '../../../../helpers/autopilot/memory-database.js'

const FILE = '/etc/homelab-autopilot.yaml'
const READING = {file: FILE, home: '/', env: {}, uid: 0, signal: new AbortController().signal, timeZone: 'UTC'}

type Records = Pick<Autopilot, 'catalog' | 'state'>

interface RealGuest {
  readonly vmid: number
  readonly type: GuestType
  readonly name?: string | undefined
  /** Empty for a guest without a UUID or MAC address. */
  readonly identity: string
  readonly template?: boolean
  readonly isOffline?: boolean
}

/** Returns a guest as the cluster lists it. Of a guest on an offline node, it knows only the VMID and type. */
function reported({isOffline, name, template = false, type, vmid}: RealGuest): Guest {
  const guest: Guest = {vmid, type, node: 'pve1', status: 'unknown', template: false, tags: []}
  return isOffline ? guest : {...guest, status: 'running', template, ...(name !== undefined && {name})}
}

/** Refreshes the guests as a command does, records a backup of each service, and returns the services. */
async function refresh(
  {catalog, state}: Records,
  guests: readonly RealGuest[],
  file: object,
): Promise<readonly ServiceSettings[]> {
  const raw = {guests: 'all', ...file} as RawAutopilot
  // Plain objects, because thousands of stubs would make the property test slow.
  const repository = {
    current: () => okAsync({nodes: [], storages: [], guests: guests.map(reported)}),
    isFree: () => okAsync(true),
    config({vmid}: Guest) {
      const {identity} = guests.find((guest) => guest.vmid === vmid)!
      return okAsync(identity === '' ? {} : {smbios1: `uuid=${identity}`, net0: `hwaddr=${identity}`})
    },
  }
  const visibility = {hiddenPools: () => okAsync(new Map())}
  const pve = {repository: () => repository, service: () => visibility} as unknown as Pve
  const autopilot = {settings: autopilotSettings(raw, [], READING), catalog, state, signal: READING.signal} as Autopilot
  const refreshed = await new AllGuests(autopilot).refresh(ok(pve))
  expect(refreshed.isOk()).to.equal(true)
  const settings = autopilotSettings(raw, [], READING, state.guests())
  const receipt = {id: 'a', run: 'r', time: 0, sizeBytes: 1}
  for (const service of settings.services) {
    if (!catalog.hasReplicas(service.name)) catalog.save(primaryTarget(settings, service), {receipt, observations: []})
  }

  return settings.services
}

/** Returns the names of the services whose backup would find this guest. */
function servicesOf(vmid: number, services: readonly ServiceSettings[], guests: readonly RealGuest[]): string[] {
  const finds = (service: ServiceSettings): boolean =>
    resolveGuest(guests.map(reported), ...guestSelector(service)).unwrapOr(undefined)?.vmid === vmid
  return services.filter((service) => service.backup && isInCluster(service) && finds(service)).map(({name}) => name)
}

async function newRecords(): Promise<Records> {
  const database = await memoryDatabase()
  return {state: new AutopilotState(database, () => 0, process.pid), catalog: new Catalog(database, () => 0)}
}

describe('guests: all', () => {
  const names = fc.constantFrom(
    undefined,
    'db',
    'db',
    'web',
    'photos',
    'skip',
    'db-101',
    'vm-101',
    '102',
    '../a b',
    '$',
  )
  const vmids = fc.integer({min: 100, max: 104})
  const types = fc.constantFrom<GuestType>('qemu', 'qemu', 'lxc')
  const listed = fc.subarray([
    {name: 'db', type: 'vm'},
    {name: 'web', type: 'vm', vmid: 100},
    {name: 'db-101', type: 'lxc'},
  ])
  const change = fc.record({
    kind: fc.constantFrom('create', 'create', 'create', 'rename', 'rename', 'delete', 'template', 'outage', 'edit'),
    vmid: vmids,
    type: types,
    name: names,
    hasIdentity: fc.boolean(),
    listed,
  })
  it('makes every guest exactly one service after each refresh, unless it is excluded', async () => {
    const rounds = fc.array(fc.array(change, {minLength: 1, maxLength: 3}), {minLength: 1, maxLength: 10})
    const property = fc.asyncProperty(listed, rounds, async (firstListed, allChanges) => {
      const records = await newRecords()
      const cluster = new Map<number, RealGuest>()
      let own = firstListed
      let created = 0
      for (const changes of allChanges) {
        for (const {hasIdentity, kind, listed: edited, name, type, vmid} of changes) {
          const guest = cluster.get(vmid)
          if (kind === 'create') cluster.set(vmid, {vmid, type, name, identity: hasIdentity ? `id-${created++}` : ''})
          else if (kind === 'edit') own = edited
          else if (guest === undefined || kind === 'delete') cluster.delete(vmid)
          else if (kind === 'rename') cluster.set(vmid, {...guest, name})
          else if (kind === 'template') cluster.set(vmid, {...guest, template: true})
          else cluster.set(vmid, {...guest, isOffline: !guest.isOffline})
        }

        const guests = [...cluster.values()]
        const photos = {name: 'photos', type: 'generic', backup_paths: ['/srv']}
        const file = {except: ['skip', 104], services: [...own, photos]}
        const services = await refresh(records, guests, file)
        const serviceNames = services.map(({name}) => name)
        expect(serviceNames).to.deep.equal([...new Set(serviceNames)])
        for (const name of serviceNames) expect(name).to.match(/^[A-Za-z\d][\w.-]*$/)

        const known = records.state.guests()
        for (const {identity, isOffline, name, template, type, vmid} of guests) {
          if (template) continue

          const entries = known.filter((entry) => entry.vmid === vmid && entry.type === type)
          const lastName = isOffline ? entries.find(({isGone}) => !isGone)?.name : name
          if (vmid === 104 || lastName === 'skip') continue

          // The config file itself can select one guest twice: by its VMID, and by its name.
          const isListedTwice = vmid === 100 && name === 'db' && own.some((service) => service.name === 'web')
          const found = servicesOf(vmid, services, guests)
          expect(found.length, `services of ${vmid}: ${found.join(', ')}`).to.be.within(1, isListedTwice ? 2 : 1)
          if (identity !== '' && !isOffline) {
            expect(entries.filter((entry) => entry.isGone && entry.identity === identity)).to.deep.equal([])
          }
        }

        const again = await refresh(records, guests, file)
        expect(again, 'a second refresh changes nothing').to.have.deep.members([...services])
      }
    })
    await fc.assert(property, {numRuns: 150, seed: 1})
  })

  const db: RealGuest = {vmid: 100, type: 'qemu', name: 'db', identity: 'a'}
  const scratch: RealGuest = {vmid: 103, type: 'qemu', name: 'scratch', identity: 'b'}
  const LISTS_DB = {services: [{name: 'db', type: 'vm'}]}
  const owners = async (records: Records, guests: readonly RealGuest[]): Promise<string[]> => {
    const services = await refresh(records, guests, LISTS_DB)
    return services.map(({isGone, name, vmid}) => `${name} ${isGone ? 'gone' : vmid}`)
  }

  it('keeps a listed service with its guest while another guest has the same name', async () => {
    const records = await newRecords()
    for (const name of ['scratch', 'db', 'scratch']) {
      expect(await owners(records, [db, {...scratch, name}]), name).to.have.members(['db 100', 'scratch 103'])
    }
  })

  it('moves a listed service to the guest that replaces its renamed guest', async () => {
    const records = await newRecords()
    await owners(records, [db])
    const renamed = {...db, name: 'db-old'}
    expect(await owners(records, [renamed])).to.deep.equal(['db 100'])
    expect(await owners(records, [renamed, {...scratch, name: 'db'}])).to.have.members(['db 103', 'db-old 100'])
  })

  it('repairs a state database in which an existing guest is marked as gone', async () => {
    const records = await newRecords()
    const entry = {...reported(scratch), identity: 'b', hasRun: true}
    const broken: KnownGuest[] = [
      {...entry, service: 'scratch', isGone: true},
      {...entry, service: 'db', isGone: false},
    ]
    records.state.setGuests(broken)
    expect(await owners(records, [db, scratch])).to.have.members(['db 100', 'scratch 103'])
  })

  it('tells two nameless VMs with the same VMID apart', async () => {
    const records = await newRecords()
    const nameless = {...scratch, name: undefined}
    expect(await owners(records, [db, nameless])).to.include('vm-103 103')
    const after = await owners(records, [db, {...nameless, identity: 'c'}])
    expect(after).to.have.members(['db 100', 'vm-103 gone', 'vm-103-2 103'])
  })
})
