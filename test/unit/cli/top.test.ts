import {expect} from 'chai'
import {firstState, guestsIn, press, withSample, type Sample, type TopState} from '../../../src/cli/top/state.js'
import {topLines} from '../../../src/cli/top/view.js'
import {watch} from '../../../src/cli/top/watch.js'
import type {Guest} from '../../../src/domain/guest.js'
import type {TaskSummary} from '../../../src/domain/task/task.js'
import {Typist} from '../../helpers/terminal/typist.js'

const GIB = 1024 ** 3
const guest = (vmid: number, name: string, more: Partial<Guest> = {}): Guest => ({
  vmid,
  name,
  type: 'qemu',
  node: 'pve1',
  status: 'running',
  template: false,
  tags: [],
  cpuUsage: 0.1,
  memoryUsedBytes: vmid * GIB,
  diskReadBytes: 0,
  diskWriteBytes: 0,
  netInBytes: 0,
  netOutBytes: 0,
  ...more,
})
const task = (upid: string, startedAt: string, state: TaskSummary['state']): TaskSummary => ({
  upid,
  startedAt,
  state,
  node: 'pve1',
  type: 'vzdump',
  user: 'root@pam',
})
const GUESTS = [
  guest(1, 'web', {cpuUsage: 0.9}),
  guest(2, 'db', {type: 'lxc', node: 'pve2', tags: ['prod']}),
  guest(3, 'old', {status: 'stopped'}),
  guest(9, 'debian-12', {template: true, status: 'stopped'}),
]
const TASKS = [
  task('UPID:a', '2026-01-01T10:00:00Z', 'ok'),
  task('UPID:b', '2026-01-01T09:00:00Z', 'running'),
  task('UPID:c', '2026-01-01T11:00:00Z', 'failed'),
]
const sample = (atMs: number, guests: readonly Guest[] = GUESTS): Sample => ({
  atMs,
  resources: {
    guests,
    nodes: [{node: 'pve1', status: 'online', cpuUsage: 0.2, memoryBytes: 32 * GIB, memoryUsedBytes: 8 * GIB}],
    storages: ['local', 'nas'].map((storage) => ({
      storage,
      node: 'pve1',
      available: true,
      shared: storage === 'nas',
      content: [],
      totalBytes: 100 * GIB,
      usedBytes: storage === 'nas' ? 90 * GIB : GIB,
    })),
  },
  tasks: TASKS,
})
const names = (state: TopState) => guestsIn(state).map(({name}) => name)
const after = (...keys: string[]): TopState =>
  keys.reduce((state, key) => press(state, key) as TopState, firstState(sample(0)))

describe('top', () => {
  it('shortens a long task ID, so that the states of all tasks fit 80 columns', () => {
    const tasks = TASKS.map((entry) => ({...entry, type: 'download', id: `${'debian-'.repeat(10)}.qcow2`}))
    const screen = topLines(firstState({...sample(0), tasks}), {columns: 80, rows: 40}).join('\n')
    for (const {state} of TASKS) expect(screen).to.match(new RegExp(`download +debian.* ${state}`))
  })

  it('sorts by memory, CPU, disk and network, without templates', () => {
    expect(names(after())).to.deep.equal(['old', 'db', 'web'])
    expect(names(after('P'))).to.deep.equal(['web', 'db', 'old'])
    const moved = [
      guest(1, 'web', {netInBytes: 5000, netOutBytes: 5000}),
      guest(2, 'db', {diskReadBytes: 900, diskWriteBytes: 100}),
    ]
    const state = withSample(firstState(sample(0, [guest(1, 'web'), guest(2, 'db')])), sample(10_000, moved))
    expect(names({...state, sort: 'N'})).to.deep.equal(['web', 'db'])
    expect(names({...state, sort: 'D'})).to.deep.equal(['db', 'web'])
    expect(guestsIn(state)[0]).to.include({diskBytesPerSecond: 100, netBytesPerSecond: 0})
    expect(guestsIn(state)[1]).to.include({diskBytesPerSecond: 0, netBytesPerSecond: 1000})
  })

  it('top computes rates between changes, because Proxmox VE repeats its values for ten seconds', () => {
    const at = (atMs: number, netInBytes: number) => sample(atMs, [guest(1, 'web', {netInBytes})])
    let state = firstState(at(0, 0))
    for (const [ms, bytes] of [
      [2000, 0],
      [8000, 0],
      [10_000, 10_000],
      [12_000, 10_000],
      [18_000, 10_000],
    ] as const) {
      state = withSample(state, at(ms, bytes))
    }

    expect(guestsIn(state)[0]?.netBytesPerSecond).to.equal(1000)
    // Nothing has moved for longer than that; a restarted guest counts from zero.
    expect(guestsIn(withSample(state, at(26_000, 10_000)))[0]?.netBytesPerSecond).to.equal(0)
    expect(guestsIn(withSample(state, at(20_000, 5)))[0]?.netBytesPerSecond).to.equal(0)
  })

  it('filters while a word is typed, until Escape', () => {
    expect(names(after('/', 'd', 'x', '\u007F', 'b'))).to.deep.equal(['db'])
    expect(names(after('/', 'pve2', '\r'))).to.deep.equal(['db'])
    expect(names(after('/', 'prod', '\r', 'P'))).to.deep.equal(['db'])
    expect(names(after('/', 'q', '\u001B'))).to.have.length(3)
    expect(after('/', 'q').filter).to.equal('q')
  })

  const errands: readonly [keys: string[], id: string, argv: string[]][] = [
    [['s'], 'proxmox:vm:start', ['3']],
    // Asks first.
    [['j', 't', 'y'], 'proxmox:lxc:shutdown', ['2']],
    [['\u001B[B', '\u001B[B', '\u001B[B', 'c'], 'proxmox:vm:console', ['1']],
    [['j', 'j', 'k', 'h'], 'proxmox:lxc:stats', ['2', '--history']],
    [['\r'], 'proxmox:vm:stats', ['3', '--history']],
    [['p', 'y'], 'proxmox:snapshot:create', ['3']],
    [['l'], 'proxmox:task:list', ['--guest', '3']],
    // Running tasks come first, then the newest.
    [['\t', 'l'], 'proxmox:task:log', ['UPID:b']],
    [['\t', 'j', '\r'], 'proxmox:task:log', ['UPID:c']],
  ]
  for (const [keys, id, argv] of errands) {
    it(`runs ${id.replaceAll(':', ' ')} ${argv.join(' ')}`, () => {
      const before = after(...keys.slice(0, -1))
      expect(press(before, keys.at(-1) ?? '')).to.deep.equal({id, argv})
    })
  }

  it('asks before a snapshot, and names the guest', () => {
    expect(after('p').asked?.question).to.equal('Take a snapshot of old?')
    expect(after('j', 't').asked?.question).to.equal('Shut down db?')
    expect(press(after('p'), 'n')).to.include({asked: undefined})
  })

  it('lists the keys with ?, until any other key', () => {
    const lines = topLines(after('?'), {columns: 80, rows: 24})
    expect(lines.join('\n'))
      .to.match(/^ +t +shut down the guest$/m)
      .and.to.match(/^ +esc +go back, or clear the filter$/m)
    expect(lines.length).to.be.at.most(24)
    expect(after('?', 's').isHelp).to.equal(false)
    expect(press(after('?'), 'q')).to.equal('quit')
    expect(after('/', '?').filter).to.equal('?')
  })

  it('goes back with Escape: from the tasks, then to all guests', () => {
    const filtered = after('/', 'db', '\r', '\t', '\u001B')
    expect(filtered).to.include({isOnTasks: false, filter: 'db'})
    expect(press(filtered, '\u001B')).to.include({filter: ''})
  })

  it('top shows why a guest matches the filter, and more columns on a wide terminal', () => {
    const heading = (state: TopState, columns: number) =>
      topLines(state, {columns, rows: 24}).find((line) => line.includes('VMID'))
    expect(heading(after(), 80)).to.not.contain('TAGS')
    expect(heading(after('/', 'PROD'), 80)).to.contain('TAGS')
    expect(heading(after('/', 'db'), 80)).to.not.contain('TAGS')
    expect(heading(after(), 120)).to.contain('TYPE').and.to.contain('CPUS').and.to.contain('TAGS')
    expect(names(after('/', 'DB'))).to.deep.equal(['db'])
    expect(names(after('/', 'undefined'))).to.deep.equal([])
  })

  it('ends with q and Ctrl-C, and does nothing on other keys', () => {
    expect(press(after(), 'q')).to.equal('quit')
    expect(press(after('/'), '\u0003')).to.equal('quit')
    expect(press(after(), '\u001A')).to.equal('suspend')
    expect(press(after('t'), 'n')).to.include({asked: undefined, isOnTasks: false})
    const state = after()
    expect(press(state, 'x')).to.equal(state)
    expect(press({...state, isOnTasks: true}, 's')).to.include({isOnTasks: true})
    expect(press(after('/', 'nothing', '\r'), 's')).to.include({filter: 'nothing'})
  })

  it('keeps the selected line on any screen', () => {
    const many = Array.from({length: 60}, (_, i) => guest(i + 100, `guest-${i}`))
    for (const [columns, rows] of [
      [40, 16],
      [80, 24],
      [120, 60],
    ] as const) {
      for (const selected of [100, 130, 159]) {
        const lines = topLines({...firstState(sample(0, many)), selected}, {columns, rows})
        expect(lines.length).to.be.at.most(rows)
        for (const line of lines) expect(line.length, line).to.be.at.most(columns)

        expect(lines.filter((line) => line.startsWith('> ')).join()).to.match(new RegExp(`^> +${selected} `))
      }
    }
  })

  it('top lists full resources first, and explains stale data', () => {
    const lines = topLines({...after(), problem: 'pve1 does not answer'}, {columns: 80, rows: 40})
    expect(lines.findIndex((line) => /nas +shared/.test(line))).to.be.lessThan(
      lines.findIndex((line) => /local +pve1/.test(line)),
    )
    expect(lines.at(-1)).to.equal('pve1 does not answer')
    expect(lines[0]).to.match(/ 2 guests running, memory 8 GiB of 32 GiB$/)
  })

  it('top uses the full screen until a key exits or starts a command, and refreshes its data', async () => {
    const changes: (Sample | string)[] = [sample(2000, [guest(7, 'new')]), 'pve1 does not answer']
    const see = async (...script: [wait: string, then: string | undefined][]) => {
      const typist = new Typist(...script)
      const {errand} = await watch(firstState(sample(0)), typist, {
        paint: undefined,
        read: async () => changes.shift() ?? sample(4000),
        signal: new AbortController().signal,
        sleep: () => new Promise((resolve) => void setImmediate(resolve)),
      })
      expect(typist).to.include({isRaw: false, isListening: false})
      expect(typist.shown.startsWith('\u001B[?1049h\u001B[?25l\u001B[H')).to.equal(true)
      expect(typist.shown.endsWith('\u001B[?25h\u001B[?1049l')).to.equal(true)
      return errand
    }

    expect(await see([' new ', ''], ['pve1 does not answer', 'q'])).to.equal(undefined)
    // A filter, then its first guest: keys can come together.
    expect(await see(['web', '/db\rs'])).to.deep.equal({id: 'proxmox:lxc:start', argv: ['2']})
    expect(await see(['web', '\u001B[B\u001B[B\u001A'])).to.equal('suspend')
    expect(await see(['web', undefined])).to.equal(undefined)
  })

  it('goes up and down, also a page at a time, and stops at the ends', () => {
    const many = Array.from({length: 30}, (_, at) => guest(at + 1, `g${at + 1}`, {memoryUsedBytes: 0}))
    const at = (...keys: readonly string[]) =>
      keys.reduce((state, key) => press(state, key) as TopState, firstState(sample(0, many))).selected
    const [down, up, pageDown, pageUp] = ['\u001B[B', '\u001B[A', '\u001B[6~', '\u001B[5~']
    expect([at(down!), at(pageDown!), at(pageDown!, 'j', pageDown!, pageUp!), at(pageDown!, up!)]).to.deep.equal([
      ...[2, 11, 12, 10],
    ])
    expect([at(pageDown!, pageDown!, pageDown!, pageDown!), at(up!), at('j', 'j', 'k')]).to.deep.equal([30, 1, 2])
  })

  it('forgets rates after 15 seconds without a change, and starts again when the clock was set back', () => {
    const at = (atMs: number, netInBytes: number) => sample(atMs, [guest(1, 'web', {netInBytes})])
    const busy = withSample(firstState(at(0, 0)), at(10_000, 10_000))
    const rate = (state: TopState) => guestsIn(state)[0]?.netBytesPerSecond
    expect([rate(withSample(busy, at(24_999, 10_000))), rate(withSample(busy, at(25_000, 10_000)))]).to.deep.equal([
      ...[1000, 0],
    ])
    expect(rate(withSample(busy, at(10_000, 20_000)))).to.equal(undefined)
  })

  it('draws bars on a terminal, where the table has space for them', () => {
    const state = firstState(sample(0, [guest(1, 'web', {cpuUsage: 0.5, memoryBytes: 100, memoryUsedBytes: 120})]))
    const bars = (columns: number, isPiped = false) =>
      topLines(state, {columns, isPiped, rows: 24})
        .join('\n')
        .match(/\[[ |]+]/g)
    const ofNode = ['[||        ]', '[|||       ]']
    expect(bars(80)).to.deep.equal(ofNode)
    expect(bars(145)).to.deep.equal([...ofNode, '[||||||||||]', '[|||||     ]'])
    expect([bars(79), bars(145, true)]).to.deep.equal([null, null])
  })

  const PICTURES: readonly (readonly [title: string, state: TopState, rows: number, lines: string])[] = [
    [
      'everything that fits',
      after('j'),
      24,
      `
TIME  2 guests running, memory 8 GiB of 32 GiB

  NODE  STATUS  CPU  MEMORY USED  MEMORY  UPTIME
  pve1  online  20%        8 GiB  32 GiB       -

  VMID  NAME  STATUS   MEMORY  CPU  NODE  DISK  NETWORK  UPTIME
     3  old   stopped   3 GiB  10%  pve1     -        -       -
>    2  db    running   2 GiB  10%  pve2     -        -       -
     1  web   running   1 GiB  90%  pve1     -        -       -

  STORAGE  NODE      USED    TOTAL  TYPE
  nas      shared  90 GiB  100 GiB  -
  local    pve1     1 GiB  100 GiB  -

  TASK STARTED         TYPE    ID  STATE    NODE  USER
  TIME  vzdump  -   running  pve1  root@pam
  TIME  vzdump  -   failed   pve1  root@pam
  TIME  vzdump  -   ok       pve1  root@pam

? keys  q quit  / filter  M P D N sort  h history  s start  t shutdown …`,
    ],
    [
      'a filter while it is typed',
      after('/', 'd'),
      14,
      `
TIME  2 guests running, memory 8 GiB of 32 GiB

  NODE  STATUS  CPU  MEMORY USED  MEMORY  UPTIME
  pve1  online  20%        8 GiB  32 GiB       -

  VMID  NAME  STATUS   TAGS  MEMORY  CPU  NODE  DISK  NETWORK  UPTIME
>    3  old   stopped  -      3 GiB  10%  pve1     -        -       -
     2  db    running  prod   2 GiB  10%  pve2     -        -       -

  TASK STARTED         TYPE    ID  STATE    NODE  USER
  TIME  vzdump  -   running  pve1  root@pam

filter: d_ (2 of 3 guests)`,
    ],
    [
      'more of the tasks when they are selected',
      after('\t', 'j'),
      13,
      `
TIME  2 guests running, memory 8 GiB of 32 GiB

  NODE  STATUS  CPU  MEMORY USED  MEMORY  UPTIME
  pve1  online  20%        8 GiB  32 GiB       -

  VMID  NAME  STATUS   MEMORY  CPU  NODE  DISK  NETWORK  UPTIME
     3  old   stopped   3 GiB  10%  pve1     -        -       -

  TASK STARTED         TYPE    ID  STATE    NODE  USER
  TIME  vzdump  -   running  pve1  root@pam
> TIME  vzdump  -   failed   pve1  root@pam

? keys  q quit  / filter  M P D N sort  h history  s start  t shutdown …`,
    ],
    [
      'a question',
      after('t'),
      12,
      `
TIME  2 guests running, memory 8 GiB of 32 GiB

  NODE  STATUS  CPU  MEMORY USED  MEMORY  UPTIME
  pve1  online  20%        8 GiB  32 GiB       -

  VMID  NAME  STATUS   MEMORY  CPU  NODE  DISK  NETWORK  UPTIME
>    3  old   stopped   3 GiB  10%  pve1     -        -       -
     2  db    running   2 GiB  10%  pve2     -        -       -

  TASK STARTED         TYPE    ID  STATE    NODE  USER

Shut down old? y: yes, any other key: no`,
    ],
  ]
  for (const [title, state, rows, lines] of PICTURES) {
    it(`shows ${title}`, () => {
      const shown = topLines(state, {columns: 72, rows}).map((line) => line.trimEnd())
      expect(shown.join('\n').replaceAll(/(\d{4}-\d\d-\d\d )?\d\d:\d\d:\d\d/g, 'TIME')).to.equal(lines.trimStart())
    })
  }
})

describe('finished tasks in top', () => {
  const done = {...TASKS[1]!, state: 'ok', id: '100', exitStatus: 'OK'} as const
  /** The status line after these task lists, which are 20 seconds apart. */
  function lineAfter(...lists: (readonly TaskSummary[])[]) {
    const [first, ...later] = lists.map((tasks, index) => ({...sample(index * 20_000), tasks}))
    return topLines(later.reduce(withSample, firstState(first!)), {columns: 80, rows: 24}).at(-2)
  }

  it('top announces a finished task for 30 seconds', () => {
    expect(lineAfter(TASKS, [done], [done])).to.equal('Task vzdump 100 on pve1 finished: OK')
    expect(lineAfter(TASKS, [done], [done], [done])).to.equal('')
  })

  it('top does not announce old tasks, even after their list was unreadable', () => {
    expect(lineAfter(TASKS, [], TASKS)).to.equal('')
    expect(lineAfter([], TASKS)).to.equal('')
  })

  it('top announces a failure before a later success, without control characters', () => {
    const failed = {...done, upid: 'UPID:d', state: 'failed', exitStatus: 'no space\u001B[2J'} as const
    expect(lineAfter(TASKS, [failed], [done, failed]))
      .to.contain('failed (1 more ended): no space')
      .and.not.to.contain('\u001B')
  })
})
