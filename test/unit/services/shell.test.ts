import {expect} from 'chai'
import {errAsync, okAsync} from 'neverthrow'
import {failure, type Failure} from '../../../src/domain/failure.js'
import type {Guest} from '../../../src/domain/guest.js'
import type {TerminalEnd, TerminalSize} from '../../../src/domain/shell/terminal.js'
import {AgentRepository} from '../../../src/repositories/guest/agent.js'
import {ConsoleRepository, type WaitingConsole} from '../../../src/repositories/guest/console.js'
import {GuestRepository} from '../../../src/repositories/guest/guests.js'
import {TaskRepository} from '../../../src/repositories/node/tasks.js'
import {Inventory} from '../../../src/services/lookup/inventory.js'
import {AgentService} from '../../../src/services/shell/agent.js'
import {ConsoleService, type ConsoleStreams} from '../../../src/services/shell/console.js'
import {fileFailure, GuestFileService} from '../../../src/services/shell/files.js'
import {StubPve} from '../../helpers/proxmox/stub-pve.js'
import {expectErr, expectOk} from '../../helpers/result.js'
import {FakeClock} from '../../helpers/time/fake-clock.js'

const UPID = 'UPID:a:00000001:00000001:6B017633:vncproxy:101:root@pam:'
const vm: Guest = {vmid: 101, name: 'db', type: 'qemu', node: 'a', status: 'running', template: false, tags: []}
const waiting = {what: 'the console of db', upid: UPID, user: 'root@pam', address: {}} as WaitingConsole
const LEAVE = 0x1d
const MIB = 1024 ** 2

describe('opening a console', () => {
  const open = async (
    guest: Guest,
    {status = 'running', live = {}, next = {}, serial = undefined as string | undefined},
  ) => {
    const pve = new StubPve()
    const [consoles, guests] = [pve.stub(ConsoleRepository), pve.stub(GuestRepository)]
    guests.status.callsFake(() => okAsync(status))
    guests.config.callsFake((_, view) => okAsync(view?.current === true ? live : next))
    consoles.openGuest.callsFake(() => okAsync(waiting))
    const opened = await pve.service(ConsoleService).openGuest(guest, serial)
    return opened.isOk() ? consoles.openGuest.lastCall.args[1] : opened.error.details?.['reason']
  }

  for (const [title, guest, world, result] of [
    ['of a container', {...vm, type: 'lxc'}, {}, undefined],
    ['of a VM at its serial port', vm, {live: {serial1: 'socket'}}, 'serial1'],
    [
      'of a VM at the port that was asked for',
      vm,
      {live: {serial0: 'socket', serial1: 'socket'}, serial: 'serial1'},
      'serial1',
    ],
    ['of a stopped guest', vm, {status: 'stopped'}, 'not-running'],
    ['of a template', {...vm, template: true}, {status: 'stopped'}, 'template'],
    ['of a VM without a port', vm, {}, 'no-serial-port'],
    ['of a VM that gets its port later', vm, {next: {serial0: 'socket'}}, 'serial-port-pending'],
    ['of a VM whose port is a device', vm, {live: {serial0: '/dev/ttyS0'}}, 'no-serial-port'],
  ] as const) {
    it(title, async () => {
      expect(await open(guest, world)).to.equal(result)
    })
  }

  it('a node console opens if the node is online', async () => {
    const pve = new StubPve()
    pve.stub(ConsoleRepository).openNode.callsFake(() => okAsync(waiting))
    const nodes = [
      {node: 'a', status: 'online'},
      {node: 'b', status: 'offline'},
    ]
    pve.stub(Inventory).resources.callsFake(() => okAsync({nodes: nodes as never, guests: [], storages: []}))
    const open = async (node: string) =>
      (await pve.service(ConsoleService).openNode(node)).match(
        () => 'open',
        ({kind}) => kind,
      )
    expect([await open('a'), await open('b'), await open('c')]).to.deep.equal(['open', 'node-offline', 'not-found'])
  })
})

describe('a console session', () => {
  interface Visit {
    /** Pieces that are typed; undefined is the end of the input. */
    typed?: readonly (string | undefined)[]
    closed?: TerminalEnd
    exitStatuses?: readonly (string | undefined)[]
    aborted?: true
    joined?: 'refused' | Failure
    user?: string
  }
  const visit = async ({typed = [], closed, exitStatuses = ['OK'], aborted, joined, user = 'root@pam'}: Visit) => {
    const clock = new FakeClock(0)
    const pve = new StubPve(clock)
    const [consoles, tasks] = [pve.stub(ConsoleRepository), pve.stub(TaskRepository)]
    const seen = {sent: '', shown: '', sizes: [] as TerminalSize[], open: 0, closed: 0, listening: 0}
    const terminal = {
      async write(bytes: Uint8Array) {
        seen.sent += Buffer.from(bytes).toString()
      },
      resize: (size: TerminalSize) => void seen.sizes.push(size),
      closed: closed === undefined ? new Promise<TerminalEnd>(() => {}) : Promise.resolve(closed),
      async close() {
        seen.closed++
      },
    }
    consoles.join.callsFake((_, {onOutput}) => {
      void onOutput(Buffer.from('login: '))
      if (joined === 'refused') return okAsync(undefined)
      return joined === undefined ? okAsync(terminal) : errAsync(joined)
    })
    const states = [...exitStatuses]
    tasks.status.callsFake(() => {
      const exitStatus = states.length > 1 ? states.shift() : states[0]
      return okAsync({
        running: exitStatus === undefined,
        startedAt: new Date(0),
        ...(exitStatus !== undefined && {exitStatus}),
      })
    })
    const listen = () => {
      seen.listening++
      return () => void seen.listening--
    }

    const streams: ConsoleStreams = {
      begin() {
        seen.open++
        return () => void seen.open--
      },
      onInput(take) {
        void (async () => {
          for (const piece of typed) await take(piece === undefined ? undefined : Buffer.from(piece))
        })()

        return listen()
      },
      write: async (bytes) => void (seen.shown += Buffer.from(bytes).toString()),
      size: () => ({columns: 80, rows: 24}),
      onResize: listen,
    }
    const signal = aborted === true ? AbortSignal.abort() : new AbortController().signal
    const ended = await pve
      .service(ConsoleService)
      .attach({...waiting, user}, streams, {escape: LEAVE, lingerMs: 500, signal})
    return {...seen, clock, end: ended.isOk() ? ended.value : ended.error.kind}
  }

  for (const [title, how, end, sent] of [
    [
      'ends with its key, and nothing after it is typed',
      {typed: ['ls\r', `x${String.fromCodePoint(LEAVE)}y`]},
      'detached',
      'ls\rx',
    ],
    ['ends a while after the end of the input', {typed: ['ls\r', undefined]}, 'input-ended', 'ls\r'],
    ['ends with the console', {closed: 'ended'}, 'closed', ''],
    ['waits for the word of its task', {closed: 'ended', exitStatuses: [undefined, undefined, 'OK']}, 'closed', ''],
    ['fails when its task was ended', {closed: 'ended', exitStatuses: ['interrupted']}, 'task-failed', ''],
    ['fails when its task goes on', {closed: 'ended', exitStatuses: [undefined]}, 'unreachable', ''],
    ['fails when the connection breaks', {closed: 'lost'}, 'unreachable', ''],
    ['ends at a signal', {aborted: true}, 'interrupted', ''],
  ] satisfies [string, Visit, string, string][]) {
    it(title, async () => {
      const seen = await visit(how)
      expect([seen.end, seen.sent]).to.deep.equal([end, sent])
      expect(seen.shown).to.equal('login: ')
      expect(seen.sizes).to.deep.equal([{columns: 80, rows: 24}])
      expect([seen.open, seen.listening, seen.closed], 'left behind').to.deep.equal([0, 0, 1])
    })
  }

  it('a console does not start if the ticket or the connection is refused', async () => {
    for (const [how, kind] of [
      [{joined: 'refused'}, 'authentication'],
      [{joined: 'refused', user: 'root@pam!x'}, 'authentication'],
      [{joined: failure('unreachable', '')}, 'unreachable'],
    ] as const) {
      const seen = await visit(how)
      expect([seen.end, seen.open, seen.closed, seen.shown]).to.deep.equal([kind, 0, 0, ''])
    }
  })
})

describe('files in VMs', () => {
  const end = (exitCode = 0, stderr = '') => ({
    exitCode,
    stdout: Buffer.from('text'),
    stderr: Buffer.from(stderr),
    stdoutTruncated: false,
  })
  const setUp = (...ends: ReturnType<typeof end>[]) => {
    const pve = new StubPve(new FakeClock(0))
    const agent = pve.stub(AgentRepository)
    const scripts: (readonly string[])[] = []
    pve.with(AgentService, {
      on: (guest: Guest, work: (now: Guest) => unknown) => work(guest),
      exec: (_: Guest, {command}: {command: readonly string[]}) => {
        scripts.push(command.slice(4))
        return okAsync(ends[scripts.length - 1] ?? end())
      },
    })
    agent.writeFile.callsFake(() => okAsync(undefined))
    agent.readFile.callsFake(() => okAsync({bytes: Buffer.from('text'), truncated: false}))
    return {agent, files: pve.service(GuestFileService), scripts}
  }

  const NO_HURRY = {deadline: 1e9}

  it('small files are written at once, and large ones in chunks to a temporary file', async () => {
    const {agent, files, scripts} = setUp()
    expect(expectOk(await files.push(vm, '/a', Buffer.from('x'), NO_HURRY))).to.include({
      bytes: 1,
      via: 'file-write',
    })
    expect(agent.writeFile.args).to.deep.equal([[vm, '/a', 'eA==']])
    expect(expectOk(await files.push(vm, '/ä', Buffer.from('x'), NO_HURRY)).via).to.equal('exec')
    scripts.length = 0
    expect(expectOk(await files.push(vm, '/a', Buffer.alloc(MIB), NO_HURRY))).to.include({
      bytes: MIB,
      via: 'exec',
    })
    const [part] = scripts[0]!
    expect(part).to.match(/^\/a\.homelab-/)
    expect(new Set(scripts.map(([path]) => path)).size).to.equal(1)
    expect(scripts.at(-1)).to.deep.equal([
      part,
      '/a',
      '30e14955ebf1352266dc2ff8067e68104607e750abb9d3b36582b8af909fcb58',
    ])
    expect(agent.writeFile.callCount).to.equal(1)
  })

  it('a lost chunk leaves no file behind', async () => {
    const {files, scripts} = setUp(end(), end(), end(1, 'sh: No space left on device'))
    expect(expectErr(await files.push(vm, '/a', Buffer.alloc(MIB), NO_HURRY)).kind).to.equal('no-capacity')
    expect(scripts).to.have.length(4)
    const missing = setUp(end(90))
    expect(expectErr(await missing.files.push(vm, '/a', Buffer.alloc(MIB), NO_HURRY)).kind).to.equal('not-supported')
    expect(missing.scripts).to.have.length(1)
  })

  it('files above 16 MiB are refused in both directions', async () => {
    const {agent, files, scripts} = setUp()
    expect(expectErr(await files.push(vm, '/a', Buffer.alloc(16 * MIB + 1), NO_HURRY)).kind).to.equal('refused')
    expect(scripts.length + agent.writeFile.callCount).to.equal(0)
    expect(Buffer.from(expectOk(await files.pull(vm, '/a', NO_HURRY))).toString()).to.equal('text')
    expect(scripts).to.have.length(0)
    expect(Buffer.from(expectOk(await files.pull(vm, '/ä', NO_HURRY))).toString()).to.equal('text')
    expect(scripts).to.deep.equal([['/ä']])
    agent.readFile.callsFake(() => okAsync({bytes: Buffer.from('text'), truncated: true}))
    expect(expectErr(await files.pull(vm, '/a', NO_HURRY)).kind).to.equal('refused')
  })

  it("a file transfer fails with the shell's error", () => {
    for (const [said, kind] of [
      ['cat: /a: No such file or directory', 'not-found'],
      ["sh: can't create /a/b: nonexistent directory", 'not-found'],
      ['sh: /a: Permission denied', 'permission'],
      ['sh: /a: Read-only file system', 'permission'],
      ['sh: No space left on device', 'no-capacity'],
      ['Disk quota exceeded', 'no-capacity'],
      ['cat: /a: Is a directory', 'conflict'],
      ['', 'conflict'],
    ] as const) {
      expect(fileFailure(vm, '/a', said).kind, said).to.equal(kind)
    }
  })
})
