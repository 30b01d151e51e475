/** Generates homes from a layout of physical devices. The truth comes from that layout, without the product's rules. */

import {expect} from 'chai'
import {
  autopilotOf,
  forecast,
  NODE_STORAGES,
  storageOf,
  type Home,
  type HomeGuest,
} from '../../../../helpers/autopilot/forecast-home.js'
import {memoryDatabase} from '../../../../helpers/autopilot/memory-database.js'
import {dice, type Dice} from '../../../../helpers/placement/random-clusters.js'
import {scaled} from '../../../../helpers/rounds/scale.js'

const ROUNDS = Number(process.env['SOAK_ROUNDS'] ?? scaled({small: 40, full: 1000}))

const NAS_ADDRESS = '10.0.0.5'
const STORAGES = [
  ...NODE_STORAGES,
  storageOf('dumps', 'dir', {path: '/tank/dumps'}),
  storageOf('nas', 'nfs', {server: NAS_ADDRESS}),
  storageOf('in-share', 'dir', {path: '/mnt/pve/nas/more'}),
  storageOf('lun', 'iscsi', {portal: NAS_ADDRESS}),
  storageOf('san', 'lvm', {vgname: 'san', base: 'lun:0'}),
  storageOf('attic', 'pbs', {server: 'attic.example.org'}),
  storageOf('far', 'pbs', {server: 'far.example.org', 'encryption-key': 'aa:aa'}),
]
const FOLDERS = {'/tank/media': 'tank', '/mnt/pve/nas/media': 'nas', '/srv/media': 'local'}

interface Layout {
  readonly nodes: readonly string[]
  /** Set if the NAS is a VM, with its system on local-lvm and its data on tank. */
  readonly nasNode: string | undefined
}

/** The devices that a storage needs when a node uses it. */
function devicesUnder(storage: string, node: string, {nasNode}: Layout): string[] {
  if (storage === 'local' || storage === 'local-lvm') return [`${node} system`]
  if (storage === 'tank' || storage === 'dumps') return [`${node} tank`]
  if (storage === 'attic' || storage === 'far') return [storage]
  return nasNode === undefined ? ['nas'] : ['nas', `${nasNode} system`, `${nasNode} tank`]
}

function destroyedBy(lost: string, {nodes}: Layout): string[] {
  const ofNode = (node: string): string[] => [`${node} board`, `${node} system`, `${node} tank`]
  if (lost === 'home') return [...nodes.flatMap(ofNode), 'nas', 'attic']
  if (nodes.includes(lost)) return ofNode(lost)
  return nodes.flatMap((node) => devicesUnder(lost, node, {nodes, nasNode: undefined}))
}

interface Piece {
  readonly name: string
  readonly devices: readonly string[]
  /** The line in the container's settings. */
  readonly line?: string
  readonly isSaved: boolean
  readonly isWaived?: boolean
  readonly isNew?: boolean
}

function randomPieces(die: Dice, node: string, layout: Layout): Piece[] {
  const disk = (name: string, option: string): Omit<Piece, 'isSaved'> => {
    const storage = die.pick(['local-lvm', 'tank', 'nas', 'san'])
    return {name, devices: devicesUnder(storage, node, layout), line: `${storage}:vm-1-${name}${option}`}
  }

  const [folder, storage] = die.pick(Object.entries(FOLDERS))
  const optional: Piece[] = [
    {...disk('mp0', ',mp=/a,backup=1'), isSaved: true, isNew: die.chance(0.3)},
    {...disk('mp1', ',mp=/b'), isSaved: false, isWaived: die.chance(0.5)},
    {name: 'mp2', devices: devicesUnder(storage, node, layout), line: `${folder},mp=/c`, isSaved: false},
  ]
  return [
    {name: 'settings', devices: [`${node} board`], isSaved: true},
    {...disk('rootfs', ''), isSaved: true},
    ...optional.filter(() => die.chance(0.4)),
  ]
}

function randomGuest(die: Dice, name: string, layout: Layout) {
  const node = die.pick(layout.nodes)
  const pieces = randomPieces(die, node, layout)
  const configOf = (chosen: readonly Piece[]) =>
    Object.fromEntries(chosen.flatMap(({line, name: key}) => (line === undefined ? [] : [[key, line]])))
  const storage = die.pick([undefined, 'local', 'dumps', 'nas', 'in-share', 'attic', 'far', 'far'])
  const backup = storage && {
    storage,
    ageHours: die.chance(0.15) ? 200 : 5,
    hasFailedTest: die.chance(0.15),
    saved: configOf(pieces.filter(({isNew}) => !isNew)),
    ...(storage === 'far' && {encrypted: true, keyFingerprint: 'aa:aa'}),
  }
  const notBackedUp = pieces.filter(({isWaived}) => isWaived).map((piece) => piece.name)
  const guest: HomeGuest = {
    name,
    node,
    config: configOf(pieces),
    backups: backup ? [backup] : [],
    service: {notBackedUp},
  }

  function lostPieces(destroyed: readonly string[]): string[] {
    const isIntact = (devices: readonly string[]): boolean => !devices.some((device) => destroyed.includes(device))
    // Each node keeps the key. In a cluster, only a fire counts as the loss of every system disk.
    const isFire = destroyed.includes('attic') && destroyed.includes('nas')
    const hasKey = layout.nodes.length > 1 ? !isFire : isIntact(['pve1 system'])
    const isGood = backup && backup.ageHours < 24 && !backup.hasFailedTest && (!backup.encrypted || hasKey)
    const isRestorable = isGood && isIntact(devicesUnder(backup.storage, node, layout))
    const lost = pieces.filter(
      ({devices, isNew, isSaved}) => !isIntact(devices) && !(isRestorable && isSaved && !isNew),
    )
    return lost.filter(({isWaived}) => !isWaived).map((piece) => piece.name)
  }

  return {guest, lostPieces}
}

describe('the forecast for random homes', () => {
  it('loses exactly the parts that the layout loses', async () => {
    const database = await memoryDatabase()
    const states = new Set<string>()
    for (let seed = 1; seed <= ROUNDS; seed++) {
      const die = dice(seed)
      const nodes = die.pick([['pve1'], ['pve1', 'pve2']])
      const layout = {nodes, nasNode: die.chance(0.4) ? die.pick(nodes) : undefined}
      const all = ['a', 'b', 'c'].map((name) => randomGuest(die, name, layout))
      const nasDisks = {scsi0: 'local-lvm:vm-9-disk-0', scsi1: 'tank:vm-9-disk-1,backup=0'}
      const nasVm = layout.nasNode && {name: 'omv', node: layout.nasNode, address: NAS_ADDRESS, config: nasDisks}
      const home: Home = {
        nodes,
        storages: STORAGES,
        view: {folders: new Map([['/srv/media', {servers: [], isOnSystemDisk: true}]])},
        guests: [...all.map(({guest}) => guest), ...(nasVm ? [nasVm] : [])],
        dns: {'attic.example.org': '192.168.1.9', 'far.example.org': '8.8.8.8'},
      }
      const autopilot = autopilotOf(home, database)

      for (const lost of ['home', ...nodes, ...STORAGES.map(({storage}) => storage)]) {
        const survivors = await forecast(autopilot, lost)
        for (const [index, {guest, lostPieces}] of all.entries()) {
          const expected = lostPieces(destroyedBy(lost, layout))
          const {lostParts, state} = survivors[index]!
          const names = lostParts.filter((part) => part.state !== 'intended').map(({name}) => name)
          const title = `seed ${seed}, ${guest.name} without ${lost}`
          expect(names, title).to.deep.equal(expected)
          expect(state, title).to.equal(expected.length === 0 ? 'ok' : 'problem')
          states.add(state)
        }
      }
    }

    expect([...states]).to.have.members(['ok', 'problem'])
  })
})
