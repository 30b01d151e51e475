import {expect} from 'chai'
import {err, errAsync, ok, okAsync, ResultAsync} from 'neverthrow'
import {archiveNameOf} from '../../../../../src/autopilot/platforms/proxmox/staging.js'
import {failure} from '../../../../../src/domain/failure.js'
import type {Guest} from '../../../../../src/domain/guest.js'
import {GuestRepository} from '../../../../../src/repositories/guest/guests.js'
import {TaskRepository} from '../../../../../src/repositories/node/tasks.js'
import {BackupRepository} from '../../../../../src/repositories/storage/backups.js'
import {BackupInventoryService} from '../../../../../src/services/backup/find.js'
import {BackupRestoreService} from '../../../../../src/services/backup/restore.js'
import {ConfigService} from '../../../../../src/services/guest-config/config.js'
import {DeleteService} from '../../../../../src/services/guest/delete.js'
import {PowerService} from '../../../../../src/services/guest/power.js'
import {Inventory} from '../../../../../src/services/lookup/inventory.js'
import {makePlan} from '../../../../../src/services/operation/plan.js'
import {TestGuests} from '../../../../../src/services/restore-test/test-guests.js'
import {AgentService} from '../../../../../src/services/shell/agent.js'
import {ConsoleService} from '../../../../../src/services/shell/console.js'
import {ContainerShellService} from '../../../../../src/services/shell/container-shell.js'
import {TaskListService} from '../../../../../src/services/task/list.js'
import {StubPve} from '../../../../helpers/proxmox/stub-pve.js'
import {expectErr, expectOk} from '../../../../helpers/result.js'

const guest = (vmid: number, tags: readonly string[] = [], more: Partial<Guest> = {}): Guest => ({
  vmid,
  name: `g${vmid}`,
  type: 'qemu',
  node: 'a',
  status: 'stopped',
  template: false,
  tags,
  ...more,
})

const access = {waitOptions: () => ({deadline: 9})}

describe('test guests', () => {
  function setUp(configs: readonly object[] = [{}], acceptedKeys: readonly string[] = []) {
    const pve = new StubPve()
    const did: string[] = []
    const plan = (what: string, result: object = {}) =>
      okAsync(makePlan({preview: {}, apply: () => (did.push(what), okAsync(result))})) as never
    let read = 0
    pve.stub(GuestRepository).config.callsFake(() => okAsync(configs[Math.min(read++, configs.length - 1)] as never))
    pve.stub(ConfigService).plan.callsFake((_guest, {delete: keys = []}) => plan(`remove ${keys.join(' ')}`))
    pve
      .stub(DeleteService)
      .plan.callsFake(({vmid}, {purge, stopFirst, unreferencedDisks}) =>
        plan(`delete ${vmid}${purge && stopFirst && unreferencedDisks ? ' and all that belongs to it' : ''}`),
      )
    pve.stub(BackupInventoryService).find.callsFake((volume) => okAsync({node: 'a', volume} as never))
    pve.stub(BackupRepository).config.callsFake(() => okAsync(''))
    pve.stub(PowerService).power.callsFake((verb, {vmid}) => (did.push(`${verb} ${vmid}`), okAsync({} as never)))
    const agent = pve.stub(AgentService)
    const settings = {storage: 'nas', vmids: {first: 900, last: 909}, acceptedKeys}
    return {agent, did, guests: new TestGuests(pve, settings, access), pve}
  }

  it('test guests have both tags and a VMID in the test range', async () => {
    const {guests, pve} = setUp()
    const tags = ['homelab-test', 'run-1']
    const all = [
      ...[899, 900, 909, 910].map((vmid) => guest(vmid, tags)),
      ...[guest(901, ['run-1']), guest(902, ['homelab-test']), guest(903, ['homelab-test', 'run-2'])],
    ]
    pve.stub(Inventory).current.callsFake(() => okAsync({nodes: [], storages: [], guests: all}))
    pve.stub(TaskListService).list.callsFake(() => okAsync({tasks: []} as never))
    const found = expectOk(await guests.list((run) => run === '1'))
    expect(found.map(({vmid}) => vmid)).to.deep.equal([900, 909])
  })

  async function restoreAsTest(guests: TestGuests, volume: string) {
    const plan = expectOk(await guests.plan({run: 'r1', name: 'db', volume}))
    return expectOk(await plan.restore())
  }

  it('a test container falls back to SSH if its console rejects the login', async () => {
    const {pve} = setUp()
    pve.stub(ContainerShellService).run.callsFake(() => errAsync(failure('not-supported', 'no tokens')))
    const execute = (hasSsh: boolean) => {
      const ssh = async (_node: string, words: readonly string[]) =>
        hasSsh ? ok(words.join(' ')) : err(failure('unreachable', 'no route'))
      const guests = new TestGuests(pve, {vmids: {first: 900, last: 909}}, {...access, ssh})
      return guests.execute(guest(900, [], {type: 'lxc'}), 'id', 10_000)
    }

    expect(expectOk(await execute(true))).to.equal('pct exec 900 -- /bin/sh -c id')
    expect(expectErr(await execute(false)).kind).to.equal('not-supported')
  })

  it('test guests are restored as clones that can be recognized and deleted', async () => {
    const {guests, pve} = setUp()
    const restore = pve.stub(BackupRestoreService)
    const made = {name: 'test-db', node: 'a', type: 'qemu', vmid: 900}
    restore.plan.callsFake(() => okAsync(makePlan({preview: {}, apply: () => okAsync(made as never)})) as never)
    const restored = await restoreAsTest(guests, 'nas:backup/x')
    expect(restored).to.include({...made, status: 'stopped'})
    const [request] = restore.plan.firstCall.args
    expect(request).to.deep.include({name: 'test-db', inPlace: false, start: false, live: false, allowDuplicate: true})
    expect(request.settings).to.deep.include({
      options: {tags: 'homelab-test;run-r1', protection: '0', serial0: 'socket', agent: '1'},
    })
  })

  it('a test guest uses live restore from a backup server, unless it has a device of its node or no agent', async () => {
    for (const [volume, config, live] of [
      ['pbs:backup/vm/200/2026-01-31T03:30:00Z', 'agent: 1\nnet0: virtio,bridge=vmbr0\nscsi0: lvm:vm-200-disk-0', true],
      ['pbs:backup/vm/200/2026-01-31T03:30:00Z', 'agent: 1\nhostpci0: 01:00', false],
      ['pbs:backup/vm/200/2026-01-31T03:30:00Z', 'cores: 1', false],
      ['nas:backup/vzdump-qemu-200-2026_01_31-03_30_00.vma.zst', 'agent: 1', false],
    ] as const) {
      const {guests, pve} = setUp()
      pve.stub(BackupRepository).config.callsFake(() => okAsync(config))
      const restore = pve.stub(BackupRestoreService)
      const made = {name: 'test-db', node: 'a', type: 'qemu', vmid: 900}
      restore.plan.callsFake(() => okAsync(makePlan({preview: {}, apply: () => okAsync(made as never)})) as never)
      const restored = await restoreAsTest(guests, volume)
      expect(restored.status, config).to.equal(live ? 'running' : 'stopped')
      expect(restore.plan.firstCall.args[0].live).to.equal(live)
      if (live) expect((await guests.start(restored)).isOk()).to.equal(true)
    }
  })

  it('a test guest without an agent passes only if its console shows a login', async () => {
    const watch = async (shown: string, status = 'running') => {
      const {agent, guests, pve} = setUp()
      agent.ping.callsFake(() => errAsync(failure('refused', 'no agent')))
      pve.stub(GuestRepository).status.callsFake(() => okAsync(status))
      const consoles = pve.stub(ConsoleService)
      consoles.openGuest.callsFake(() =>
        shown === '' ? errAsync(failure('refused', 'no port')) : okAsync({} as never),
      )
      consoles.attach.callsFake((_waiting, streams, {signal}) => {
        void streams.write(Buffer.from(shown))
        const end = new Promise((resolve) => signal.addEventListener('abort', resolve))
        return ResultAsync.fromSafePromise(end).map(() => 'detached' as const)
      })
      const begun = pve.clock.now()
      const seen = (await guests.watch(guest(900), new AbortController().signal)).evidence.match(
        (text) => text,
        ({message}) => message,
      )
      return `${seen} (${(pve.clock.now() - begun) / 1000} s)`
    }

    expect(await watch('Debian GNU/Linux 13 db ttyS0\r\n\r\ndb login: ')).to.equal('login on the serial console (0 s)')
    expect(await watch('')).to.equal('no guest agent answered and no login prompt appeared within 10m (600 s)')
    expect(await watch('Kernel panic - not syncing')).to.equal(
      'the serial console of the VM shows "Kernel panic" (0 s)',
    )
    expect(await watch('', 'stopped')).to.equal('the guest stopped after it was started (0 s)')
  })

  it('a test guest loses the devices of its node, and is not started with any other connection', async () => {
    const {did, guests} = setUp([{usb0: 'host=1', cores: 1}, {cores: 1}])
    expect((await guests.isolate(guest(900))).isOk()).to.equal(true)
    expect(did).to.deep.equal(['remove usb0'])
    const connected = setUp([{net0: 'virtio,bridge=vmbr0'}])
    const refused = expectErr(await connected.guests.isolate(guest(900)))
    expect(refused.details).to.deep.equal({connections: ['net0 is connected to a network']})
    expect(connected.did).to.deep.equal([])
    const kept = setUp([{usb0: 'host=1'}])
    kept.pve.stub(ConfigService).plan.callsFake(() => errAsync(failure('locked', 'busy')))
    expect(expectErr(await kept.guests.isolate(guest(900))).kind).to.equal('locked')
  })

  it('a test guest loses its unknown keys, but keeps its meta', async () => {
    const {did, guests} = setUp([{meta: 'uid=a', gpu0: 'x'}, {meta: 'uid=a'}])
    const isolated = await guests.isolate(guest(900, [], {type: 'lxc'}))
    expect([did, expectOk(isolated).removed]).to.deep.equal([['remove gpu0'], ['gpu0']])
  })

  it('an unknown key that cannot be removed must be accepted by name', async () => {
    const isolate = (accepted: string[]) => {
      const {guests, pve} = setUp([{gpu0: 'x'}], accepted)
      pve.stub(ConfigService).plan.callsFake(() => errAsync(failure('usage', 'gpu0 is read-only')))
      return guests.isolate(guest(900))
    }

    const refused = expectErr(await isolate(['gpu1']))
    expect(refused.message).to.contain('gpu0 is read-only')
    expect(refused.details?.['unknownKeys']).to.deep.equal(['gpu0'])
    const {removed, warnings} = expectOk(await isolate(['gpu0']))
    expect([removed, warnings.length]).to.deep.equal([[], 1])
  })

  for (const [key, value] of Object.entries({
    args: '-netdev user',
    net0: 'virtio,bridge=vmbr0',
    scsi1: 'nas:100/vm-100-disk-0.raw',
    vmstate: 'nas:100/vm-100-disk-0.raw',
    onboot: '1',
    'x,y': '1',
  })) {
    it(`accepting ${key} does not let a test guest keep it`, async () => {
      const {guests} = setUp([{[key]: value}], [key])
      expect(expectErr(await guests.isolate(guest(900))).kind).to.equal('refused')
    })
  }

  it('a test guest is only stopped while a disk of somebody else is attached to it', async () => {
    const {did, guests} = setUp([{scsi0: 'lvm:vm-900-disk-0', unused0: 'nas:900/vm-900-disk-0.qcow2'}])
    expect(expectErr(await guests.delete(guest(900))).message).to.contain('nas:900/vm-900-disk-0.qcow2')
    expect(did).to.deep.equal(['stop 900'])
  })

  it('a failed restore deletes its incomplete test guest, and no other', async () => {
    const {did, guests, pve} = setUp()
    const restore = pve.stub(BackupRestoreService)
    pve.stub(TaskRepository).list.returns(okAsync([{upid: 'ours', type: 'qmrestore', state: 'failed'}] as never))
    for (const details of [
      {leftBehind: true, vmid: 900, node: 'a'},
      {vmid: 901, node: 'a'},
    ]) {
      const apply = () => errAsync(failure('task-failed', 'no space', {details, upid: 'ours'}))
      restore.plan.callsFake(() => okAsync(makePlan({preview: {}, apply})) as never)
      const plan = expectOk(await guests.plan({run: 'r1', name: 'db', volume: 'nas:backup/x'}))
      expect(expectErr(await plan.restore()).message).to.equal('no space')
    }

    expect(did).to.deep.equal(['delete 900'])
  })

  it('a copy is sent to the cluster only under the name of a vzdump archive of the same guest type', () => {
    const nameFor = (volume: string) =>
      archiveNameOf({type: 'vm'} as never, {id: 'b1', volume} as never).match(
        ({candidates}) => candidates[0],
        ({kind}) => kind,
      )
    const name = 'vzdump-qemu-200-2026_01_31-03_30_59.vma.zst'
    expect(nameFor(name)).to.equal('vzdump-qemu-200-2026_01_31-03_30_00.vma.zst')
    for (const forged of [`../../${name}`, `${name}/../x`, `${name}\n`, name.replace('qemu', 'lxc'), '']) {
      expect(nameFor(forged), forged).to.equal('refused')
    }
  })

  it('a test guest is not deleted after someone has removed its tags or reused its VMID', async () => {
    const tags = ['homelab-test', 'run-1']
    for (const config of [{}, {tags: 'homelab-test'}, {tags: 'homelab-test;run-2'}]) {
      const {did, guests} = setUp([config])
      expect((await guests.delete(guest(900, tags))).isOk()).to.equal(true)
      expect(did, JSON.stringify(config)).to.deep.equal([])
    }

    const {did, guests, pve} = setUp([{tags: 'run-1;mine;homelab-test'}])
    await guests.delete(guest(900, tags))
    expect(did).to.have.length(1)
    pve.stub(GuestRepository).config.callsFake(() => errAsync(failure('not-found', 'gone')))
    expect((await guests.delete(guest(900, tags))).isOk()).to.equal(true)
    expect(did).to.have.length(1)
  })

  it('a test guest is checked through its agent, which reports the cause of a failure', async () => {
    const {agent, guests} = setUp()
    const end = (exitCode: number, stderr = '') =>
      agent.exec.callsFake(() => okAsync({exitCode, stdout: Buffer.from('out'), stderr: Buffer.from(stderr)}) as never)
    end(0)
    expect(expectOk(await guests.execute(guest(900), 'true'))).to.equal('out')
    expect(agent.exec.firstCall.args.slice(0, 2)).to.deep.equal([
      {...guest(900), status: 'running'},
      {command: ['/bin/sh', '-c', 'true']},
    ])
    end(1, 'a\nb\nc\nd\n')
    expect(expectErr(await guests.execute(guest(900), 'false')).message).to.equal(
      'a command in g900 (VM 900) failed: b; c; d',
    )
    end(1)
    expect(expectErr(await guests.execute(guest(900), 'false')).message).to.match(/failed$/)
  })
})
