import {expect} from 'chai'
import {planObstacles} from '../../../../src/domain/migration/check.js'
import {planDrain} from '../../../../src/domain/migration/drain.js'
import {explainGuest} from '../../../../src/domain/migration/explain.js'
import type {DrainStep} from '../../../../src/domain/migration/journal.js'
import {planMoves, type MoveOptions} from '../../../../src/domain/migration/plan.js'
import {haReturns, planReturn} from '../../../../src/domain/migration/return.js'
import {
  runningMemory,
  type PlacementFacts,
  type PlacementGuest,
  type PlacementNode,
} from '../../../../src/domain/placement/facts.js'
import {NO_HA_RULES, type HaRules} from '../../../../src/domain/placement/ha-rules.js'
import {guestNeeds} from '../../../../src/domain/placement/needs.js'
import {placementReason} from '../../../../src/domain/placement/placement.js'
import {PLACEMENT_POLICY} from '../../../../src/domain/placement/reach.js'

const GIB = 2 ** 30

function node(name: string, gib: number, more: Partial<PlacementNode> = {}): PlacementNode {
  return {node: name, status: 'online', memoryBytes: gib * GIB, memoryUsedBytes: 0, ...more}
}

function vm(vmid: number, on: string, gib: number, more: Partial<PlacementGuest> = {}): PlacementGuest {
  return {
    vmid,
    type: 'qemu',
    node: on,
    status: 'running',
    template: false,
    tags: [],
    memoryBytes: gib * GIB,
    needs: {disks: [{key: 'scsi0', storage: 'nas', kind: 'disk', bytes: GIB}], bridges: [], devices: [], pins: []},
    ...more,
  }
}

function cluster(nodes: PlacementNode[], guests: PlacementGuest[], rules: Partial<HaRules> = {}): PlacementFacts {
  const storages = nodes.flatMap(({node: on}) => [
    {storage: 'nas', node: on, available: true, shared: true, content: ['images', 'rootdir']},
    {storage: 'ssd', node: on, available: true, shared: false, content: ['images'], totalBytes: 10 * GIB, usedBytes: 0},
  ])
  const usedOn = (on: string) =>
    guests.filter((guest) => guest.node === on).reduce((sum, guest) => sum + runningMemory(guest), 0)
  const measured = nodes.map((entry) =>
    entry.memoryUsedBytes === 0 ? {...entry, memoryUsedBytes: usedOn(entry.node)} : entry,
  )
  return {nodes: measured, guests, storages, rules: {...NO_HA_RULES, ...rules}}
}

const options = (more: Partial<MoveOptions> = {}): MoveOptions => ({
  leaving: ['a'],
  policy: PLACEMENT_POLICY,
  blocked: 'fail',
  stopped: 'stay',
  ...more,
})

const targets = (facts: PlacementFacts, more: Partial<MoveOptions> = {}) =>
  Object.fromEntries(planMoves(facts, options(more)).moves.map(({to, vmid}) => [vmid, to]))

const onSsd = {
  needs: {
    disks: [{key: 'scsi0', storage: 'ssd', kind: 'disk' as const, bytes: 8 * GIB}],
    bridges: [],
    devices: [],
    pins: [],
  },
}

describe('drain plans', () => {
  it('a plan counts the memory in use, up to 90% of a node', () => {
    const nodes = [node('a', 32), node('b', 20)]
    expect(targets(cluster(nodes, [vm(1, 'a', 10), vm(2, 'b', 8)]))).to.deep.equal({1: 'b'})
    const plan = planMoves(cluster(nodes, [vm(1, 'a', 11), vm(2, 'b', 8)]), options())
    expect(plan).to.include({possible: false})
    expect(plan.blocked[0]?.reason).to.equal(
      'no node has enough memory for it and the others (b: 10 GiB of memory left below 90%, 11 GiB needed)',
    )
  })

  it('a plan moves guests whose limits add up to more than the target has', () => {
    const guests = [1, 2, 3].map((vmid) => vm(vmid, 'a', 8, {memoryUsedBytes: GIB}))
    expect(targets(cluster([node('a', 32), node('b', 8)], guests))).to.deep.equal({1: 'b', 2: 'b', 3: 'b'})
  })

  it('a plan packs tightly if scoring would leave a guest over', () => {
    // 18 GiB of guests for 22 GiB of free memory: 6 and 4 have to share the smaller node.
    const nodes = [node('a', 64), node('b', 10), node('c', 12)]
    const facts = cluster(nodes, [vm(1, 'a', 6), vm(2, 'a', 5), vm(3, 'a', 3), vm(4, 'a', 4)])
    const plan = planMoves(facts, options({policy: {...PLACEMENT_POLICY, memoryCeiling: 1}}))
    expect(plan).to.include({possible: true, exhaustive: true})
    expect(plan.moves).to.have.length(4)
  })

  it('a plan states what happens to guests that cannot move', () => {
    const facts = cluster(
      [node('a', 32), node('b', 32)],
      [vm(1, 'a', 4, onSsd), vm(2, 'a', 4), vm(3, 'a', 4, {status: 'stopped'})],
    )
    const failing = planMoves(facts, options())
    expect([failing.possible, failing.shutdowns.length]).to.deep.equal([false, 0])
    expect(failing.blocked.map(({reason}) => reason)).to.deep.equal([
      'scsi0 is on local storage ssd (use --with-local-disks to copy it)',
    ])
    const shut = planMoves(facts, options({blocked: 'shutdown'}))
    expect([shut.possible, shut.shutdowns.map(({vmid}) => vmid)]).to.deep.equal([true, [1]])
    const left = planMoves(facts, options({blocked: 'leave'}))
    expect([left.possible, left.shutdowns.length]).to.deep.equal([true, 0])
    expect(left.staying).to.deep.equal([{vmid: 3, type: 'qemu', node: 'a', reason: 'stopped'}])
    expect(targets(facts, {stopped: 'move', blocked: 'leave'})).to.have.keys('2', '3')
  })

  it('a plan copies local disks if allowed and there is free space', () => {
    const facts = cluster([node('a', 32), node('b', 32), node('c', 16)], [vm(1, 'a', 1, onSsd), vm(2, 'a', 1, onSsd)])
    const policy = {...PLACEMENT_POLICY, localDisks: true}
    // 8 GiB each, and 10 GiB on either node.
    expect(Object.values(targets(facts, {policy})).sort()).to.deep.equal(['b', 'c'])
    expect(planMoves(facts, options({policy})).moves[0]?.copies).to.deep.equal([
      {key: 'scsi0', from: 'ssd', to: 'ssd', bytes: 8 * GIB},
    ])
    const mapped = {...PLACEMENT_POLICY, storageMap: {ssd: 'nas'}}
    expect(planMoves(facts, options({policy: mapped})).moves).to.have.length(2)
  })

  it('a plan does not copy local disks that have snapshots', () => {
    const nodes = [node('a', 32), node('b', 32)]
    const policy = {...PLACEMENT_POLICY, localDisks: true}
    const blocked = (type: 'lxc' | 'qemu', status: 'running' | 'stopped', config: object) => {
      const guest = {...vm(1, 'a', 1, {needs: guestNeeds(type, {parent: 'before', ...config})}), type, status}
      return planMoves(cluster(nodes, [guest]), options({policy, stopped: 'move'})).blocked.map(({reason}) => reason)
    }

    const refused = (disk: string, how = 'copied') => `${disk} on local storage ssd cannot be ${how} with snapshots`
    const ssd = {scsi0: 'ssd:vm-1-disk-0,size=1G'}
    const qcow2 = {scsi0: 'ssd:1/vm-1-disk-0.qcow2,size=1G'}
    expect(blocked('qemu', 'running', ssd)).to.deep.equal([refused('scsi0', 'migrated live')])
    expect(blocked('qemu', 'stopped', ssd)).to.deep.equal([refused('scsi0')])
    expect(blocked('qemu', 'running', qcow2)).to.deep.equal([refused('scsi0', 'migrated live')])
    expect(blocked('qemu', 'stopped', qcow2)).to.deep.equal([])
    expect(blocked('lxc', 'running', {rootfs: 'ssd:vm-1-disk-0,size=1G'})).to.deep.equal([refused('rootfs')])
    expect(blocked('qemu', 'running', {scsi0: 'nas:1/vm-1-disk-0.qcow2'})).to.deep.equal([])
    expect(blocked('qemu', 'running', {scsi0: 'nas:1/vm-1-disk-0.qcow2', unused0: 'ssd:vm-1-disk-1'})).to.deep.equal([])
  })

  it('names --with-local-disks only where that frees the guest', () => {
    const reason = (config: object) => {
      const guest = vm(1, 'a', 1, {needs: guestNeeds('qemu', {scsi0: 'ssd:vm-1-disk-0,size=1G', ...config})})
      return planMoves(cluster([node('a', 32), node('b', 32)], [guest]), options()).blocked[0]?.reason
    }

    expect(reason({})).to.contain('--with-local-disks')
    expect(reason({parent: 'before'})).to.match(/with snapshots$/)
    expect(reason({ide2: 'ssd:iso/debian.iso,media=cdrom'})).to.equal('ide2 uses a file on local storage ssd')
  })

  it('cloud-init drives move with their guest from any storage', () => {
    const drive = {scsi0: 'nas:1/vm-1-disk-0.qcow2', ide2: 'ssd:vm-1-cloudinit,media=cdrom,size=4M'}
    const facts = cluster([node('a', 32), node('b', 32)], [vm(1, 'a', 1, {needs: guestNeeds('qemu', drive)})])
    const [move] = planMoves(facts, options()).moves
    expect(move?.copies?.map(({key}) => key)).to.deep.equal(['ide2'])
  })

  it('shuts down only what can be shut down', () => {
    const nodes = [node('a', 32), node('b', 32)]
    const held = (change: object) => cluster(nodes, [{...vm(1, 'a', 4, onSsd), ...change}, vm(2, 'a', 4, onSsd)])
    const locked = planMoves(held({lock: 'backup'}), options({blocked: 'shutdown'}))
    expect([locked.possible, locked.shutdowns.map(({vmid}) => vmid)]).to.deep.equal([false, [2]])
    expect(locked.blocked[0]?.reason).to.equal('it is locked (backup); it cannot be shut down either')
    const paused = planMoves(held({status: 'paused'}), options({blocked: 'shutdown'}))
    expect(paused.possible).to.equal(false)
    expect(paused.blocked[0]?.reason).to.match(/; it cannot be shut down either, because it is paused$/)
    expect(planMoves(held({status: 'paused'}), options({blocked: 'leave'})).possible).to.equal(true)
  })

  it('a plan respects HA affinity and anti-affinity rules', () => {
    const guests = [vm(1, 'a', 6), vm(2, 'a', 6), vm(3, 'a', 2), vm(4, 'b', 1)]
    const facts = cluster([node('a', 64), node('b', 20), node('c', 16)], guests, {
      resourceAffinities: [
        {name: 'pair', affinity: 'positive', vmids: new Set([1, 2])},
        {name: 'rivals', affinity: 'negative', vmids: new Set([3, 4])},
      ],
    })
    const plan = planMoves(facts, options())
    const at = new Map(plan.moves.map((move) => [move.vmid, move]))
    expect(at.get(1)?.to).to.equal(at.get(2)?.to)
    expect(at.get(1)?.with).to.deep.equal([2])
    expect(at.get(3)?.to).to.equal('c')
  })

  it('a plan detects guests that HA would move back', () => {
    const ha = {ha: {failback: true}}
    const rules = {
      nodeAffinities: [
        {
          name: 'home',
          vmids: new Set([1]),
          nodes: new Map([
            ['a', 1],
            ['c', 0],
          ]),
          strict: false,
        },
      ],
    }
    const guests = [vm(1, 'a', 1, ha)]
    const facts = cluster([node('a', 32), node('b', 32), node('c', 16)], guests, rules)
    expect(planMoves(facts, options()).blocked[0]?.reason).to.contain('b: HA would move it back to a (rule home)')
    const maintained = cluster([node('a', 32, {haState: 'maintenance'}), node('b', 32), node('c', 16)], guests, rules)
    expect(targets(maintained)).to.deep.equal({1: 'c'})
    const staying = cluster(facts.nodes.slice(), [vm(1, 'a', 1, {ha: {failback: false}})], rules)
    expect(targets(staying)).to.have.keys('1')
  })

  describe('with a node in maintenance', () => {
    const home = (nodes: [string, number][], strict = false) => ({
      nodeAffinities: [{name: 'home', vmids: new Set([1]), nodes: new Map(nodes), strict}],
    })
    const guests = (on: string, failback = true) => [vm(1, on, 1, {ha: {failback}}), vm(2, on, 1)]
    const nodes = [node('a', 32), node('b', 32), node('c', 32)]
    const drain = (rules: Partial<HaRules>, maintenance = true, kept: DrainStep[] = []) => {
      const mode = {whenBlocked: 'fail', withStopped: false, maintenance} as const
      const {blocked, byHa, moves, possible} = planDrain(
        'a',
        cluster(nodes, guests('a'), rules),
        kept,
        mode,
        PLACEMENT_POLICY,
      ).plan
      const vmids = (list: readonly {vmid: number}[]) => list.map(({vmid}) => vmid)
      return {possible, byHa: vmids(byHa), moves: vmids(moves), why: blocked[0]?.reason}
    }

    it('leaves to HA what HA moves, whichever node a rule prefers', () => {
      expect(drain(home([['a', 1]]))).to.deep.equal({possible: true, byHa: [1], moves: [2], why: undefined})
      expect(drain(home([['a', 1]]), false).why).to.contain('HA would move it back to a (rule home)')
      expect(drain({}, false)).to.deep.include({possible: true, byHa: []})
    })

    it('names the rule that allows no other node', () => {
      const {possible, why} = drain(home([['a', 1]], true))
      expect(possible).to.equal(false)
      expect(why).to.contain('HA rule home keeps it on a')
    })

    it('a plan does not continue a migration that HA has taken over', () => {
      const step = {type: 'qemu', to: 'b', manner: 'online', memoryBytes: GIB, state: 'planned'} as const
      const kept = [1, 2].map((vmid): DrainStep => ({action: 'move', vmid, ...step}))
      expect(drain({}, true, kept)).to.deep.include({byHa: [1], moves: [2]})
    })

    it('knows which guests HA moves back', () => {
      const wanted = (rules: Partial<HaRules>, failback = true) => {
        const {back, elsewhere} = haReturns(cluster(nodes, guests('b', failback), rules), 'a')
        return [[...back], [...elsewhere]]
      }

      expect(wanted({})).to.deep.equal([[1], []])
      expect(wanted(home([['a', 1]]))).to.deep.equal([[1], []])
      expect(wanted(home([['a', 1]]), false)).to.deep.equal([[], []])
      expect(wanted(home([['c', 1]]))).to.deep.equal([[], [1]])
      expect(wanted(home([['b', 1]], true), false)).to.deep.equal([[], [1]])
    })
  })

  it('leaves passed-through devices where they are, and follows mappings', () => {
    const nodes = [node('a', 32), node('b', 32, {mappings: new Set()}), node('c', 16, {mappings: new Set(['pci:gpu'])})]
    const needs = (config: object, live = ['pci:gpu']) => ({needs: guestNeeds('qemu', config as never, new Set(live))})
    expect(targets(cluster(nodes, [vm(1, 'a', 1, needs({hostpci0: 'mapping=gpu'}))]))).to.deep.equal({1: 'c'})
    const raw = planMoves(cluster(nodes, [vm(1, 'a', 1, needs({hostpci0: '0000:01:00.0,pcie=1'}))]), options())
    expect(raw.blocked[0]?.reason).to.equal('hostpci0 is a device of its node')
    const dead = planMoves(cluster(nodes, [vm(1, 'a', 1, needs({hostpci0: 'mapping=gpu'}, []))]), options())
    expect(dead.blocked[0]?.reason).to.equal('hostpci0 (pci:gpu) does not support live migration')
  })
})

describe('node requirements of a configuration', () => {
  it('reads disks, bridges, mapped devices, and what ties the guest to its node', () => {
    expect(
      guestNeeds('qemu', {
        scsi0: 'nas:100/vm-100-disk-0.qcow2,size=32G',
        ide2: 'local:iso/debian.iso,media=cdrom',
        ide3: 'none,media=cdrom',
        net0: 'virtio=BC:24:11:00:00:01,bridge=vmbr1',
        usb0: 'host=1234:5678',
        usb1: 'spice',
        usb2: 'mapping=stick',
        virtiofs0: 'share,cache=auto',
        serial0: 'socket',
        serial1: '/dev/ttyS0',
      }),
    ).to.deep.equal({
      disks: [
        {key: 'ide2', storage: 'local', kind: 'cdrom', format: 'iso'},
        {key: 'scsi0', storage: 'nas', kind: 'disk', format: 'qcow2', bytes: 32 * GIB},
      ],
      bridges: ['vmbr1'],
      devices: [
        {key: 'usb2', kind: 'usb', mapping: 'stick', live: false},
        {key: 'virtiofs0', kind: 'dir', mapping: 'share', live: false},
      ],
      pins: ['serial1 is /dev/ttyS0 of its node', 'usb0 is a device of its node'],
    })
    expect(
      guestNeeds('lxc', {
        rootfs: 'nas:200/vm-200-disk-0.raw,size=8G',
        mp0: '/srv,mp=/srv',
        mp1: '/mnt/shared,mp=/shared,shared=1',
        dev0: '/dev/dri/card0',
      }).pins,
    ).to.deep.equal(['dev0 is a device of its node', 'mp0 is /srv on its node'])
  })
})

describe('return plans', () => {
  for (const [why, where, guest, started] of [
    ['there is room', {}, {}, true],
    ['it runs already', {}, {status: 'running'}, false],
    ['it is a template now', {}, {template: true}, false],
    ['its node is off', {status: 'offline'}, {}, /^a: /],
    ['it is locked', {}, {lock: 'backup'}, /^it is locked \(backup\)$/],
    ['its memory is in use', {memoryUsedBytes: 14 * GIB}, {}, true],
  ] as const) {
    it(`${started === true ? 'starts' : 'does not start'} a guest that was shut down when ${why}`, () => {
      const stopped = vm(1, 'a', 4, {status: 'stopped', ...guest})
      const facts = cluster([node('a', 16, where), node('b', 16)], [stopped])
      const plan = planReturn(facts, [{vmid: 1, node: 'a', shutDown: true}], PLACEMENT_POLICY)
      expect(plan.starts.map(({vmid, node: on}) => `${vmid} on ${on}`)).to.deep.equal(
        started === true ? ['1 on a'] : [],
      )
      const reasons = plan.blocked.map(({reason}) => reason)
      if (started instanceof RegExp) expect(reasons.join()).to.match(started)
      else expect(reasons).to.deep.equal([])

      expect(plan.home).to.deep.equal(started === false ? [1] : [])
    })
  }

  it('a plan swaps guests between two full nodes through a third', () => {
    const nodes = [node('a', 10), node('b', 10), node('c', 10)]
    const policy = {...PLACEMENT_POLICY, memoryCeiling: 1}
    // 1 (8) belongs on b, where 2 (8) is, which belongs on c.
    const facts = cluster(nodes, [vm(1, 'a', 8), vm(2, 'b', 8)])
    const plan = planReturn(
      facts,
      [
        {vmid: 1, node: 'b'},
        {vmid: 2, node: 'c'},
        {vmid: 9, node: 'c'},
      ],
      policy,
    )
    expect(plan.moves.map(({after, from, to, vmid}) => ({vmid, from, to, after}))).to.deep.equal([
      {vmid: 2, from: 'b', to: 'c', after: undefined},
      {vmid: 1, from: 'a', to: 'b', after: [2]},
    ])
    expect(plan.gone).to.deep.equal([9])
  })

  it('a plan never separates guests that belong together', () => {
    const together = {name: 'pair', affinity: 'positive' as const, vmids: new Set([1, 2])}
    const facts = cluster([node('a', 10), node('b', 10)], [vm(1, 'a', 1), vm(2, 'b', 1)], {
      resourceAffinities: [together],
    })
    const origins = [
      {vmid: 1, node: 'b'},
      {vmid: 2, node: 'a'},
    ]
    const plan = planReturn(facts, origins, PLACEMENT_POLICY)
    expect(plan.moves.map(({to, vmid}) => [vmid, to])).to.deep.equal([[1, 'b']])
    expect(plan.blocked.map(({reason, vmid}) => [vmid, reason])).to.deep.equal([
      [2, 'HA keeps it together with VM 1, which moves to b'],
    ])
  })

  it('a plan reports an impossible swap, and starts the guests that were shut down', () => {
    const nodes = [node('a', 10), node('b', 10), node('c', 10)]
    const policy = {...PLACEMENT_POLICY, memoryCeiling: 1}
    const facts = cluster(nodes, [
      vm(1, 'a', 8),
      vm(2, 'b', 8),
      vm(3, 'c', 4, {status: 'stopped'}),
      vm(4, 'c', 7, {status: 'stopped'}),
    ])
    const plan = planReturn(
      facts,
      [
        {vmid: 1, node: 'b'},
        {vmid: 2, node: 'a'},
        {vmid: 3, node: 'c', shutDown: true},
        {vmid: 4, node: 'c', shutDown: true},
      ],
      policy,
    )
    expect(plan.moves).to.deep.equal([])
    expect(plan.starts.map(({vmid}) => vmid)).to.deep.equal([3, 4])
    expect(plan.blocked.map(({vmid}) => vmid)).to.deep.equal([1, 2])
  })
})

describe('rechecking a plan', () => {
  it('a recheck names the obstacles, once for guests that move together', () => {
    const facts = cluster([node('a', 16), node('b', 8)], [vm(1, 'a', 4), vm(2, 'a', 4), vm(3, 'b', 4)])
    const obstacles = (...moves: Parameters<typeof planObstacles>[2]) =>
      planObstacles(facts, 'a', moves, {...PLACEMENT_POLICY, memoryCeiling: 1})
    expect(obstacles({vmid: 1, to: 'b'}, {vmid: 3, to: 'b'}, {vmid: 9, to: 'b'})).to.deep.equal([])
    expect(obstacles({vmid: 1, to: 'z', with: [2]}, {vmid: 2, to: 'z', with: [1]})).to.deep.equal([
      'VM 1, VM 2: node z not found',
    ])
    const [full, ...others] = obstacles({vmid: 1, to: 'b'}, {vmid: 2, to: 'b'})
    expect(full).to.match(/^VM 2: b: /)
    expect(others).to.deep.equal([])
  })
})

describe('an explanation', () => {
  it('an explanation names the deciding score component', () => {
    const nodes = [node('a', 32), node('b', 34), node('c', 33)]
    const web = (vmid: number, on: string) => vm(vmid, on, 1, {name: `web-${vmid}`})
    const facts = cluster(nodes, [web(1, 'b'), web(2, 'b'), web(3, 'b')])
    const apart = explainGuest(facts, facts.guests[0]!, PLACEMENT_POLICY)
    expect(apart.candidates.map(({node: name}) => name)).to.deep.equal(['c', 'a', 'b'])
    const alone = cluster(nodes, [vm(1, 'a', 1)])
    const stay = explainGuest(alone, alone.guests[0]!, PLACEMENT_POLICY)
    expect(stay.candidates[0]?.node).to.equal('a')
    expect(placementReason(stay)).to.equal('current node among 3 eligible nodes')
  })

  it('an explanation reports an offline node only as offline', () => {
    const facts = cluster([node('a', 32), node('b', 34, {status: 'offline'}), node('c', 33)], [vm(1, 'a', 1, onSsd)])
    const {rejected} = explainGuest(facts, facts.guests[0]!, PLACEMENT_POLICY)
    expect(rejected[0]).to.deep.equal({node: 'b', reason: 'offline'})
    expect(rejected[1]?.reason).to.contain('(use --with-local-disks to copy it)')
  })
})
