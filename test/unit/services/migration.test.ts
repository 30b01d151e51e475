import {expect} from 'chai'
import {err, errAsync, ok, okAsync} from 'neverthrow'
import {failure, type Failure} from '../../../src/domain/failure.js'
import type {Guest} from '../../../src/domain/guest.js'
import type {DrainJournal} from '../../../src/domain/migration/journal.js'
import {PLACEMENT_POLICY} from '../../../src/domain/placement/reach.js'
import {GuestRepository} from '../../../src/repositories/guest/guests.js'
import {TaskRepository} from '../../../src/repositories/node/tasks.js'
import {PowerService} from '../../../src/services/guest/power.js'
import {Inventory} from '../../../src/services/lookup/inventory.js'
import {JournalKeeper, type JournalStore} from '../../../src/services/migration/journal.js'
import {JournalledMoves, type JournalledMove} from '../../../src/services/migration/journalled-moves.js'
import {MigrateService} from '../../../src/services/migration/migrate.js'
import {DrainWatch} from '../../../src/services/migration/watch.js'
import {DrainLab, GIB, type LabGuest, Mortal} from '../../helpers/placement/drain-lab.js'
import {StubPve} from '../../helpers/proxmox/stub-pve.js'
import {expectErr, expectOk} from '../../helpers/result.js'
import {FakeClock} from '../../helpers/time/fake-clock.js'

const full = failure('config-invalid', 'no space left on device')
const NO_HURRY = {deadline: Number.MAX_SAFE_INTEGER}

describe('a drain with concurrent changes', () => {
  const guest = (vmid: number, more: Partial<LabGuest> = {}): LabGuest => ({
    vmid,
    type: 'qemu',
    node: 'n1',
    status: 'running',
    memoryBytes: GIB,
    pinned: false,
    ...more,
  })
  const NODES = new Map(['n1', 'n2'].map((node) => [node, 16 * GIB]))

  /** @param afterFirstMove what somebody else does after the first move */
  const drain = async (
    lab: DrainLab,
    afterFirstMove: () => void = () => {},
    blocked: 'fail' | 'leave' | 'shutdown' = 'fail',
  ) => {
    const {drains} = lab.process(new Mortal(0, false))
    const plan = expectOk(await drains.plan('n1', {blocked, parallel: 1}, NO_HURRY))
    let met = false
    const onStep = ({fraction}: {fraction?: number}) => {
      if (!met && fraction !== undefined) afterFirstMove()

      met ||= fraction !== undefined
    }

    return (await plan.apply({...NO_HURRY, onStep})).match(
      ({empty, left, moved, shutDown}) => ({empty, left: left.length, moved: moved.length, shutDown: shutDown.length}),
      ({kind}) => kind,
    )
  }

  const home = async (lab: DrainLab) => {
    const {returns} = lab.process(new Mortal(0, false))
    const plan = expectOk(await returns.plan('n1', 1, NO_HURRY))
    return (await plan.apply(NO_HURRY)).match(
      ({complete, failed, moved, started}) => ({
        complete,
        failed: failed.length,
        moved: moved.length,
        started: started.length,
      }),
      ({kind}) => kind,
    )
  }

  const lab = (...guests: LabGuest[]) => new DrainLab(NODES, guests, () => 0.5)

  it('a drain is not complete while a newly arrived guest runs on the node', async () => {
    const world = lab(guest(100), guest(101))
    expect(await drain(world, () => world.guests.set(102, guest(102)))).to.equal('refused')
    expect(await drain(world)).to.include({empty: true, moved: 3})
  })

  it('a drain starts no further move after the quorum is lost', async () => {
    const world = lab(guest(100), guest(101))
    expect(await drain(world, () => (world.quorate = false))).to.equal('no-quorum')
    expect(world.state()).to.deep.equal({100: 'n2 running', 101: 'n1 running'})
  })

  it('a drain skips a guest that someone else has already moved', async () => {
    const world = new DrainLab(new Map([...NODES, ['n3', GIB]]), [guest(100), guest(101)], () => 0.5)
    expect(await drain(world, () => (world.guests.get(101)!.node = 'n3'))).to.equal('refused')
    expect(world.state()).to.include({101: 'n3 running'})
  })

  it('a drain leaves, shuts down or refuses guests that cannot move', async () => {
    const world = () => lab(guest(100), guest(101, {pinned: true}), guest(102, {pinned: true, status: 'stopped'}))
    expect(await drain(world())).to.equal('refused')
    expect(await drain(world(), undefined, 'leave')).to.deep.equal({empty: false, left: 1, moved: 1, shutDown: 0})
    const shut = world()
    expect(await drain(shut, undefined, 'shutdown')).to.deep.equal({empty: true, left: 0, moved: 1, shutDown: 1})
    expect(await home(shut)).to.deep.equal({complete: true, failed: 0, moved: 1, started: 1})
    expect(shut.state()).to.deep.equal({100: 'n1 running', 101: 'n1 running', 102: 'n1 stopped'})
    expect([shut.journal, shut.wrongs]).to.deep.equal([undefined, []])
  })

  it('a return does not start a guest that someone has stopped meanwhile', async () => {
    const world = lab(guest(100), guest(101, {type: 'lxc'}))
    await drain(world)
    for (const stored of world.guests.values()) stored.status = 'stopped'

    expect(await home(world)).to.include({complete: true, moved: 2, started: 0})
    expect(world.state()).to.deep.equal({100: 'n1 stopped', 101: 'n1 stopped'})
  })

  it('a return starts only guests that are still stopped', async () => {
    const world = lab(guest(100, {pinned: true}))
    await drain(world, undefined, 'shutdown')
    world.guests.get(100)!.status = 'running'
    expect(await home(world)).to.include({complete: true, started: 0})
    expect(world.wrongs).to.deep.equal([])
  })
})

const journal: DrainJournal = {
  version: 1,
  node: 'n1',
  run: 'ours',
  begunAt: '',
  phase: 'draining',
  blocked: 'fail',
  steps: [{vmid: 100, type: 'qemu', state: 'planned', action: 'move', to: 'n2', manner: 'online', memoryBytes: GIB}],
}

function storeOf() {
  const store = {saved: journal as DrainJournal | undefined, writes: Infinity, removed: false}
  const files: JournalStore = {
    read: () => ok(store.saved),
    write(next) {
      if (store.writes-- <= 0) return err(full)

      store.saved = next
      return ok(undefined)
    },
    remove() {
      store.removed = true
      return ok(undefined)
    },
  }
  return Object.assign(store, {files})
}

describe('the journal of a drain', () => {
  it('only the run that last took a journal may change or remove it', () => {
    const store = storeOf()
    const keeper = expectOk(JournalKeeper.take(store.files, journal))
    expect(keeper.change((old) => ({...old, phase: 'drained'})).isOk()).to.equal(true)
    expect([keeper.journal.phase, store.saved?.phase]).to.deep.equal(['drained', 'drained'])
    for (const other of [{...journal, run: 'theirs'}, undefined]) {
      store.saved = other
      expect(expectErr(keeper.change((old) => ({...old, phase: 'returning'}))).kind).to.equal('conflict')
      expect(expectErr(keeper.remove()).kind).to.equal('conflict')
      expect([keeper.journal.phase, store.removed, store.saved]).to.deep.equal(['drained', false, other])
    }

    store.saved = journal
    expect([keeper.remove().isOk(), store.removed]).to.deep.equal([true, true])
  })

  it('a journal is unchanged if it cannot be written', () => {
    const store = storeOf()
    const keeper = expectOk(JournalKeeper.take(store.files, journal))
    store.writes = 0
    expect(expectErr(keeper.change((old) => ({...old, phase: 'drained'})))).to.equal(full)
    expect(keeper.journal.phase).to.equal('draining')
    expect(expectErr(JournalKeeper.take(store.files, journal))).to.equal(full)
  })
})

const vm: Guest = {
  vmid: 100,
  name: 'db',
  type: 'qemu',
  node: 'n1',
  status: 'running',
  template: false,
  tags: [],
  memoryBytes: GIB,
}

/** A cluster of n1 and n2 as the watch sees it. */
function world({guests = [vm], quorate = true, offline = [] as string[], members = ['n1', 'n2']} = {}) {
  const clock = new FakeClock(0)
  const pve = new StubPve(clock)
  const [cluster, tasks, guestList] = [pve.stub(Inventory), pve.stub(TaskRepository), pve.stub(GuestRepository)]
  const online = (node: string) => !offline.includes(node)
  const nodes = members.map((node) => ({
    node,
    status: online(node) ? 'online' : 'offline',
    memoryBytes: 16 * GIB,
    memoryUsedBytes: 0,
  }))
  cluster.resources.callsFake(() => okAsync({nodes: nodes as never, guests, storages: []}))
  cluster.status.callsFake(() =>
    okAsync({
      cluster: {name: 'lab', quorate},
      members: members.map((node) => ({node, online: online(node)})) as never,
    }),
  )
  tasks.recent.callsFake(() => okAsync([]))
  guestList.status.callsFake(() => okAsync('running'))
  return {clock, cluster, guestList, pve, tasks, watch: pve.service(DrainWatch)}
}

describe('whether guests can leave a node', () => {
  for (const [title, options, node, kind] of [
    ['to another one', {}, 'n1', undefined],
    ['that does not exist', {}, 'n9', 'not-found'],
    ['that stands alone', {members: ['n1']}, 'n1', 'refused'],
    ['without quorum', {quorate: false}, 'n1', 'no-quorum'],
    ['that is offline', {offline: ['n1']}, 'n1', 'node-offline'],
    ['beside one that is offline', {offline: ['n2']}, 'n1', undefined],
  ] as const) {
    it(title, async () => {
      const {watch} = world(options as never)
      const ready = await watch.ready(node)
      expect(ready.isErr() ? ready.error.kind : undefined).to.equal(kind)
      const quorum = await watch.quorum()
      expect(quorum.isErr()).to.equal(kind === 'no-quorum')
    })
  }
})

describe('waiting until guests have settled', () => {
  const migration = {
    upid: 'UPID:',
    node: 'n1',
    type: 'qmigrate',
    id: '100',
    user: '',
    state: 'running',
    startedAt: '',
  } as const
  for (const [title, options, task, waits] of [
    ['nothing is under way', {}, undefined, false],
    ['a migration runs', {}, migration, true],
    ['a migration has ended', {}, {...migration, state: 'ok'}, false],
    ['a migration of another guest runs', {}, {...migration, id: '1001'}, false],
    ['a backup runs', {}, {...migration, type: 'vzdump'}, false],
    ['a dead node has a migration', {offline: ['n2']}, {...migration, node: 'n2'}, false],
    ['it is locked for its move', {guests: [{...vm, lock: 'migrate'}]}, undefined, true],
    ['it is locked for something else', {guests: [{...vm, lock: 'backup'}]}, undefined, false],
    ['HA moves it', {guests: [{...vm, haState: 'relocate'}]}, undefined, true],
  ] as const) {
    it(`${waits ? 'waits' : 'goes on'} when ${title}`, async () => {
      const {clock, tasks, watch} = world(options as never)
      if (task !== undefined) tasks.recent.callsFake(() => okAsync([task]))

      const settled = await watch.settled(new Set([100]), {deadline: 5000})
      expect(settled.isErr() ? settled.error.kind : undefined).to.equal(waits ? 'timeout' : undefined)
      expect(clock.slept).to.have.length(waits ? 3 : 0)
      expect((await watch.settled(new Set(), {deadline: 5000})).isOk()).to.equal(true)
    })
  }

  it('gives up when the node of a guest on its way is gone', async () => {
    const {watch} = world({guests: [{...vm, lock: 'migrate'}], offline: ['n1']})
    expect(expectErr(await watch.settled(new Set([100]), NO_HURRY)).kind).to.equal('outcome-unknown')
  })
})

describe('what a failed move means', () => {
  const failed = failure('task-failed', 'migration aborted', {upid: 'UPID:'})
  for (const [title, options, error, ran, kind, node] of [
    ['the guest runs where it was', {}, failed, true, 'refused', 'n1'],
    ['it was refused', {}, failure('no-capacity', ''), true, 'no-capacity', 'n1'],
    ['we may not', {}, failure('permission', ''), true, 'permission', undefined],
    ['the time is over', {}, failure('timeout', ''), true, 'timeout', undefined],
    ['the cluster has lost its quorum', {quorate: false}, failed, true, 'no-quorum', undefined],
    ['the guest is gone', {guests: []}, failed, true, 'outcome-unknown', undefined],
    ['its node is offline', {offline: ['n1']}, failed, true, 'outcome-unknown', undefined],
    ['the guest is locked', {guests: [{...vm, lock: 'migrate'}]}, failed, true, 'outcome-unknown', undefined],
    ['the guest was locked', {guests: [{...vm, lock: 'backup'}]}, failure('locked', ''), true, 'refused', 'n1'],
    ['a guest that ran is stopped', {status: 'stopped'}, failed, true, 'outcome-unknown', undefined],
    ['a guest that was stopped is stopped', {status: 'stopped'}, failed, false, 'refused', 'n1'],
  ] as const) {
    it(title, async () => {
      const {guestList, watch} = world(options as never)
      if ('status' in options) guestList.status.callsFake(() => okAsync(options.status))

      const judged = await watch.classifyFailure(error, vm, ran)
      expect([judged.failure.kind, judged.node]).to.deep.equal([kind, node])
    })
  }
})

describe('a move with a journal', () => {
  const step: JournalledMove = {
    vmid: 100,
    type: 'qemu',
    from: 'n1',
    to: 'n2',
    manner: 'online',
    memoryBytes: GIB,
    copies: false,
    begun: false,
    before: 'begun',
    undone: 'planned',
  }
  const setUp = (guests: Guest[], moved: Failure | {node: string}, writes = Infinity) => {
    const {pve} = world({guests})
    const store = storeOf()
    const sent: string[] = []
    const states: (string | undefined)[] = []
    pve
      .with(MigrateService, {
        move: () => {
          sent.push('move')
          states.push(store.saved?.steps[0]?.state)
          return 'kind' in moved ? errAsync(moved) : okAsync(moved)
        },
      })
      .with(PowerService, {
        power: (verb: string, {node}: Guest) => {
          sent.push(`${verb} on ${node}`)
          return okAsync({})
        },
      })
    const keeper = expectOk(JournalKeeper.take(store.files, journal))
    store.writes = writes
    return {
      moves: new JournalledMoves(pve, {keeper, waitOptions: NO_HURRY, policy: PLACEMENT_POLICY}),
      sent,
      states,
      store,
    }
  }

  const onTarget = {node: 'n2'}
  const refused = failure('refused', 'no')
  for (const [title, guests, moved, more, result, sent, state] of [
    ['is noted before it is sent', [vm], onTarget, {}, 'n2', ['move'], 'begun'],
    ['of a guest that is gone is none', [], onTarget, {}, undefined, [], 'planned'],
    ['of a guest that is there already is none', [{...vm, node: 'n2'}], onTarget, {}, 'n2', [], 'planned'],
    ['of a guest that somebody else moved is refused', [{...vm, node: 'n3'}], onTarget, {}, 'refused', [], 'planned'],
    [
      'that was begun before may have ended elsewhere',
      [{...vm, node: 'n3'}],
      onTarget,
      {begun: true},
      'n3',
      [],
      'planned',
    ],
    [
      'of a container starts it again when it was cut off',
      [{...vm, node: 'n2'}],
      onTarget,
      {begun: true, manner: 'restart'},
      'n2',
      ['start on n2'],
      'planned',
    ],
    ['of a container that went well needs no start', [vm], onTarget, {manner: 'restart'}, 'n2', ['move'], 'begun'],
    ['that failed and left the guest as it was is taken back', [vm], refused, {}, 'refused', ['move'], 'planned'],
    ['that was begun before is not taken back', [vm], refused, {begun: true}, 'refused', ['move'], 'begun'],
    ['that we may not make is taken back', [vm], failure('permission', 'no'), {}, 'permission', ['move'], 'planned'],
    [
      'that may still run is not taken back',
      [vm],
      failure('timeout', '', {upid: 'UPID:'}),
      {},
      'timeout',
      ['move'],
      'begun',
    ],
    [
      'to a node that is full by now is not sent',
      [vm],
      onTarget,
      {memoryBytes: 15 * GIB},
      'no-capacity',
      [],
      'planned',
    ],
  ] as const) {
    it(title, async () => {
      const {moves, sent: seen, store} = setUp([...guests], moved)
      const done = await moves.move({...step, ...more})
      expect(done.isOk() ? done.value : done.error.kind).to.equal(result)
      expect(seen).to.deep.equal(sent)
      expect(store.saved?.steps[0]?.state).to.equal(state)
    })
  }

  it('a move is not started if the journal cannot be written', async () => {
    const {moves, sent} = setUp([vm], onTarget, 0)
    expect(expectErr(await moves.move(step))).to.equal(full)
    expect(expectErr(await moves.power('shutdown', vm, 'n1', 'begun'))).to.equal(full)
    expect(sent).to.deep.equal([])
  })

  it("moves and shutdowns are journalled first, and run only on the guest's current node", async () => {
    const {moves, sent, store} = setUp([vm], onTarget)
    expect(expectErr(await moves.power('shutdown', vm, 'n2', 'begun')).kind).to.equal('refused')
    expect((await moves.power('shutdown', {...vm, vmid: 9}, 'n1', 'begun')).isOk()).to.equal(true)
    expect([sent, store.saved?.steps[0]?.state]).to.deep.equal([[], 'planned'])
    expect((await moves.power('shutdown', vm, 'n1', 'begun')).isOk()).to.equal(true)
    expect([sent, store.saved?.steps[0]?.state]).to.deep.equal([['shutdown on n1'], 'begun'])
  })
})
