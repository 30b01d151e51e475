import {setImmediate} from 'node:timers/promises'
import {expect} from 'chai'
import type {AuditCode} from '../../../src/domain/audit/codes.js'
import type {AuditReport} from '../../../src/domain/audit/report.js'
import {splitCommand} from '../../../src/domain/text/split-command.js'
import {demoBackups} from '../../../src/simulator/fixtures/demo-backups.js'
import {demo} from '../../../src/simulator/fixtures/demo.js'
import type {Fixture} from '../../../src/simulator/fixtures/fixture.js'
import {volumeKey, type PropertyRecord} from '../../../src/simulator/kernel/state.js'
import {requestProblems} from '../../contract/request-validity.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {clientOf} from '../../helpers/proxmox/simulator-client.js'

const HOUR = 3600
const DAY = 24 * HOUR
const DB = '/nodes/pve1/qemu/100'
const DNS = '/nodes/pve1/lxc/200'
const JOB = '/cluster/backup/nightly'
const AUDITOR = {HOMELAB_TOKEN_ID: demo.tokens![1]!.tokenid, HOMELAB_TOKEN_SECRET: demo.tokens![1]!.secret}
const ROOT = {
  HOMELAB_TOKEN_ID: '',
  HOMELAB_TOKEN_SECRET: '',
  HOMELAB_USER: 'root@pam',
  HOMELAB_PASSWORD: 'demo-root-password',
}

interface Setup {
  /** Options that the nightly job has always had. */
  readonly job?: PropertyRecord
  readonly pastRuns?: number
}

interface FixCase extends Setup {
  readonly code: AuditCode
  /** How the fix begins, after `homelab proxmox`. */
  readonly fix: string
  readonly flags?: string[]
  /** Unrelated findings that no command can fix. */
  readonly remaining?: string[]
  /** True if the fix needs a password login as root, and a confirmation. */
  readonly needsRoot?: boolean
  readonly cause?: () => Promise<unknown>
  /** The manual step that the finding asks for. */
  readonly followAdvice?: () => Promise<unknown>
}

/** By default a healthy cluster: the VM db and the container dns on pve1, and the VM ci on pve3. */
function fixtureOf({job, pastRuns = 3}: Setup): Fixture {
  const nightly = demoBackups.backupJobs![0]!
  return {
    ...demoBackups,
    nodes: demo.nodes.map((node) => ({...node, timezone: 'UTC'})),
    pools: [{poolid: 'lab', vms: []}],
    guests: demo.guests!.filter(({vmid}) => [100, 102, 200].includes(vmid)),
    backupJobs: [{...nightly, pastRuns, options: {...nightly.options, vmid: '100,102,200', ...job}}],
  }
}

describe('backup audit', () => {
  let cluster: TestCluster

  beforeEach(async () => {
    cluster = await startCluster({fixture: fixtureOf({pastRuns: 0}), pveVersion: '9.3'})
  })

  afterEach(() => cluster.stop())

  const store = () => cluster.simulator.world.store
  const fault: TestCluster['simulator']['faults']['add'] = (spec) => cluster.simulator.faults.add(spec)
  const statesOf = ({guests}: AuditReport) => guests.map(({state}) => state)

  function advanceToHour(hour: number): Promise<void> {
    const {simulator} = cluster
    return simulator.advance(DAY - ((simulator.world.clock.now() - hour * HOUR) % DAY))
  }

  /** Every test starts at noon, so that no job becomes due by chance. */
  async function load(setup: Setup = {}): Promise<void> {
    await advanceToHour(12)
    await cluster.simulator.reset(fixtureOf(setup))
  }

  /** Lets the scheduler run the jobs at 02:00, and returns at noon. */
  async function passNight(hangingTasks = 0): Promise<void> {
    await advanceToHour(2)
    // The scheduler's timer has the same period and is older, so it fires first.
    await new Promise<void>((resolve) => cluster.simulator.world.clock.every(60, resolve))
    const running = () => [...store().of('tasks').values()].filter(({endtime}) => endtime === undefined)
    while (running().length > hangingTasks) await setImmediate()
    await advanceToHour(12)
  }

  async function send(method: string, path: string, params: Record<string, string> = {}): Promise<void> {
    const client = clientOf(cluster.simulator)
    const {data, status, text} = await client.ask(method, path, params)
    expect(status, text).to.equal(200)
    if (String(data).startsWith('UPID:')) expect(await client.exitStatus(data)).to.equal('OK')
  }

  async function audit(flags: string[] = [], env = {}): Promise<AuditReport & {exitCode: number}> {
    cluster.simulator.sendUpdates()
    const {exitCode, json} = await cluster.run(['proxmox', 'backup', 'audit', '--json', ...flags], {env})
    return {...json<AuditReport>(), exitCode}
  }

  async function moveToBackupServer(options: Record<string, string>): Promise<void> {
    const server = {type: 'pbs', server: '192.0.2.8', datastore: 'main', username: 'pve@pbs', password: 'secret'}
    await send('POST', '/storage', {...server, storage: 'pbs', ...options})
    await send('PUT', JOB, {storage: 'pbs'})
    await passNight()
  }

  const FIXES: Record<string, FixCase> = {
    'a guest outside the list': {code: 'no-job', fix: 'job set nightly --add dns', job: {vmid: '100,102'}},
    'a cluster without jobs': {
      code: 'no-job',
      fix: 'job create --all --storage nas',
      pastRuns: 0,
      cause: () => send('DELETE', JOB),
    },
    'a node without a job': {code: 'no-job', fix: 'job create ci --storage nas', job: {vmid: '100,200', node: 'pve1'}},
    'a disabled job': {code: 'job-disabled', fix: 'job set nightly --enable', job: {enabled: 0}},
    'a job for one node': {code: 'job-on-other-node', fix: 'job set nightly --unset node', job: {node: 'pve1'}},
    'a job for one node with a restricted storage': {
      code: 'job-on-other-node',
      fix: 'job create ci',
      job: {node: 'pve1'},
      cause: () => send('PUT', '/storage/nas', {nodes: 'pve1,pve3'}),
    },
    'an expired schedule': {
      code: 'job-never-due',
      fix: 'job set nightly --schedule',
      cause: () => send('PUT', JOB, {schedule: '2020-01-01'}),
    },
    'a deleted storage': {
      code: 'job-storage-unusable',
      fix: 'job set nightly --storage nas',
      cause: async () => store().of('backupJobs').update('nightly', {storage: 'gone'}),
    },
    'a disabled storage': {
      code: 'job-storage-unusable',
      fix: 'storage enable nas',
      cause: () => send('PUT', '/storage/nas', {disable: '1'}),
    },
    'a storage for other content': {
      code: 'job-storage-unusable',
      fix: 'storage set nas --add-content backup',
      cause: () => send('PUT', '/storage/nas', {content: 'iso'}),
    },
    'a storage for other nodes': {
      code: 'job-storage-unusable',
      fix: 'storage set nas --add-nodes pve3',
      cause: () => send('PUT', '/storage/nas', {nodes: 'pve1'}),
    },
    'an empty pool': {
      code: 'job-empty',
      fix: 'job set lab --disable',
      cause: () => send('POST', '/cluster/backup', {id: 'lab', pool: 'lab', schedule: '02:00', storage: 'nas'}),
    },
    'deleted guests in the list': {
      code: 'job-lists-deleted-guest',
      fix: 'job set nightly --remove 998,999',
      cause: () => send('PUT', JOB, {vmid: '100,102,200,998,999'}),
    },
    'two locked VMs': {
      code: 'guest-locked',
      fix: 'vm unlock db ci',
      needsRoot: true,
      async cause() {
        for (const vmid of [100, 102]) await fault({kind: 'lock', vmid, lock: 'backup'})
      },
    },
    'a run that failed on a lock': {
      code: 'backup-failed',
      fix: 'vm unlock db',
      needsRoot: true,
      async cause() {
        await fault({kind: 'lock', vmid: 100, lock: 'backup'})
        await passNight()
      },
    },
    'a storage that was full': {
      code: 'backup-failed',
      fix: 'backup run db ci dns',
      async cause() {
        await fault({kind: 'storage-full', storage: 'nas'})
        await passNight()
        await cluster.simulator.faults.clear()
      },
    },
    'a node that is off at night': {
      code: 'run-missed',
      fix: 'job set nightly --repeat-missed',
      async cause() {
        await cluster.simulator.powerOff('pve3')
        await passNight()
        await cluster.simulator.powerOn('pve3')
      },
    },
    'a job that has never run': {code: 'backup-missing', fix: 'backup run db ci dns', pastRuns: 0},
    'a hanging task': {
      code: 'run-stuck',
      fix: 'task stop',
      async cause() {
        await fault({kind: 'task-hang', type: 'vzdump', node: 'pve3'})
        await passNight(1)
      },
    },
    'deleted backups': {
      code: 'backup-missing',
      fix: 'backup run db',
      async cause() {
        const volumes = store().of('volumes')
        const backups = [...volumes.values()].filter(({content, vmid}) => content === 'backup' && vmid === 100)
        for (const backup of backups) volumes.delete(volumeKey(backup))
      },
    },
    'an old backup on a storage with its own retention': {
      code: 'backup-too-old',
      fix: 'backup run db ci dns',
      flags: ['--max-age', '11h'],
      async cause() {
        await send('PUT', '/storage/nas', {'prune-backups': 'keep-last=2'})
        await advanceToHour(18)
      },
    },
    'a guest that has joined the job': {
      code: 'first-backup-pending',
      fix: 'backup run dns',
      job: {vmid: '100,102'},
      cause: () => send('PUT', JOB, {vmid: '100,102,200'}),
    },
    'backup=0 on the only disk': {
      code: 'no-disks',
      fix: 'vm disk set db scsi0 --backup',
      cause: () => send('PUT', `${DB}/config`, {scsi0: 'local-lvm:vm-100-disk-0,backup=0,discard=on'}),
    },
    'a backup without disks': {
      code: 'no-disks',
      fix: 'backup run db',
      async cause() {
        await send('PUT', `${DB}/config`, {scsi0: 'local-lvm:vm-100-disk-0,backup=0,discard=on'})
        await passNight()
        await send('PUT', `${DB}/config`, {scsi0: 'local-lvm:vm-100-disk-0,discard=on'})
      },
    },
    'backup=0 on a data disk': {
      code: 'disk-excluded',
      fix: 'vm disk set db scsi1 --backup',
      cause: () => send('PUT', `${DB}/config`, {scsi1: 'local-lvm:1,backup=0'}),
    },
    'a mount point of a stopped container': {
      code: 'disk-excluded',
      fix: 'lxc disk set dns mp0 --backup',
      async cause() {
        await send('POST', `${DNS}/status/stop`)
        await send('PUT', `${DNS}/config`, {mp0: 'local-lvm:1,mp=/data'})
      },
    },
    'a mount point of a running container': {
      code: 'disk-excluded',
      fix: 'lxc disk set dns mp0 --backup',
      cause: () => send('PUT', `${DNS}/config`, {mp0: 'local-lvm:1,mp=/data'}),
      followAdvice: () => send('POST', `${DNS}/status/reboot`),
    },
    'a new disk': {
      code: 'disk-not-in-backup',
      fix: 'backup run db',
      cause: () => send('PUT', `${DB}/config`, {scsi1: 'local-lvm:1'}),
    },
    'a reused VMID': {
      code: 'vmid-reused',
      fix: 'backup protect',
      async cause() {
        await send('POST', `${DB}/status/stop`)
        await send('DELETE', DB)
        await send('POST', '/nodes/pve1/qemu', {vmid: '100', name: 'wiki', scsi0: 'local-lvm:1'})
      },
    },
    'an empty archive': {
      code: 'backup-damaged',
      fix: 'backup run dns',
      cause: () => fault({kind: 'backup-damage', vmid: 200, damage: 'empty'}),
    },
    'a failed verification': {
      code: 'backup-damaged',
      fix: 'backup run dns --storage pbs',
      async cause() {
        await moveToBackupServer({})
        await fault({kind: 'backup-damage', vmid: 200, storage: 'pbs'})
        await fault({kind: 'backup-verify', storage: 'pbs'})
      },
    },
    'a job without compression': {code: 'no-checksum', fix: 'job set nightly --compress zstd', job: {compress: '0'}},
    'a manual backup without compression': {
      code: 'no-checksum',
      fix: 'backup run db',
      cause: () => send('POST', '/nodes/pve1/vzdump', {vmid: '100', storage: 'nas'}),
    },
    'local backups': {code: 'same-node', fix: 'job create --all --storage nas', job: {storage: 'local'}},
    'a backup server in a guest': {
      code: 'stored-in-itself',
      fix: 'job create ci --storage nas',
      cause: () => moveToBackupServer({server: 'ci.homelab.test'}),
    },
    'a replaced key': {
      code: 'key-mismatch',
      fix: 'backup run db ci dns --storage pbs',
      remaining: ['key-only-on-nodes'],
      async cause() {
        await moveToBackupServer({'encryption-key': 'autogen'})
        await send('PUT', '/storage/pbs', {'encryption-key': 'autogen'})
      },
    },
    'keep-last=1': {
      code: 'keeps-one-backup',
      fix: 'job set nightly --keep-daily',
      job: {'prune-backups': 'keep-last=1'},
    },
    'mail without a recipient': {
      code: 'no-notification',
      fix: 'job set nightly --notification-mode',
      job: {'notification-mode': 'legacy-sendmail'},
    },
  }

  for (const [title, {cause, code, fix, flags, followAdvice, needsRoot, remaining = [], ...setup}] of Object.entries(
    FIXES,
  )) {
    it(`prints a working fix for ${title}`, async () => {
      await load(setup)
      await cause?.()
      const {findings} = await audit(flags)
      const command = String(findings.find((finding) => finding.code === code)?.fix)
      expect(command, JSON.stringify(findings)).to.contain(`homelab proxmox ${fix}`)

      for (const step of command.split(' && ')) {
        const words = splitCommand(step)!.slice(1)
        const {exitCode, stderr, stdout} = await (needsRoot
          ? cluster.run([...words, '--yes'], {env: ROOT})
          : cluster.run(words))
        expect(exitCode, stdout + stderr).to.equal(0)
      }

      await followAdvice?.()
      await passNight()
      const {findings: left} = await audit(flags)
      expect(
        left.map((finding) => finding.code),
        JSON.stringify(left),
      ).to.deep.equal(remaining)
    })
  }

  it('finds nothing on a healthy cluster, and only reads', async () => {
    await load()
    expect(await audit()).to.deep.include({exitCode: 0, findings: [], skipped: []})
    expect(cluster.requests.filter(({method}) => method !== 'GET')).to.deep.equal([])
  })

  it('finds a disk that only one earlier backup contains, and prints a rule that ignores it', async () => {
    await load()
    await send('PUT', `${DB}/config`, {scsi1: 'local-lvm:1'})
    await passNight()
    await send('PUT', `${DB}/config`, {scsi1: `${store().of('guests').get(100)!.config['scsi1']},backup=0`})
    await passNight()
    const report = await audit()
    expect(statesOf(report)).to.deep.equal(['problem', 'ok', 'ok'])
    // All five backups of db, and the newest of each other guest.
    expect(cluster.requests.filter(({path}) => path.includes('extractconfig'))).to.have.length(7)
    const [, rule = ''] = String(report.findings[0]!.advice).split("'")
    expect(await audit(['--ignore', rule])).to.deep.include({exitCode: 0, findings: []})
  })

  it('sees the backups as PVEAuditor, and names the missing privileges', async () => {
    await load({job: {vmid: '100,102'}})
    const report = await audit([], AUDITOR)
    expect(report.exitCode).to.equal(10)
    expect(statesOf(report)).to.deep.equal(['ok', 'ok', 'problem'])
    expect(report.skipped.flatMap(({privileges}) => privileges)).to.deep.equal([
      'VM.Backup on /vms',
      'Datastore.AllocateSpace on /storage/nas',
    ])
  })

  it('names the privileges that list a backup server which forbids pruning', async () => {
    await load()
    await moveToBackupServer({})
    const text = 'error pruning backups - check log'
    await fault({kind: 'fail', path: '/nodes/*/storage/pbs/prunebackups', status: 500, text, times: 'always'})
    const {findings} = await audit([], AUDITOR)
    expect(findings.map(({code}) => code)).to.deep.equal(['not-checked'])
    expect(findings[0]?.message).to.contain('Datastore.AllocateSpace on /storage/pbs').and.contain(text)
  })

  for (const [spec, states] of [
    [{kind: 'node-offline', node: 'pve3'}, ['ok', 'unknown', 'ok']],
    [{kind: 'storage-offline', storage: 'nas'}, ['unknown', 'unknown', 'unknown']],
  ] as const) {
    it(`reports ${spec.kind} once, and continues`, async () => {
      await load()
      await fault(spec)
      const report = await audit()
      expect(report.exitCode).to.equal(10)
      expect(statesOf(report)).to.deep.equal(states)
      expect(report.findings.map(({code}) => code)).to.deep.equal([spec.kind])
    })
  }

  it('counts a run that no job started while its storage is disabled', async () => {
    await load({pastRuns: 0})
    await send('DELETE', JOB)
    await send('POST', '/nodes/pve1/vzdump', {vmid: '100', storage: 'nas'})
    await send('PUT', '/storage/nas', {disable: '1'})
    expect(statesOf(await audit())).to.deep.equal(['warning', 'problem', 'problem'])
  })

  it('backup list does not say "no backups" while the backup storage is disabled', async () => {
    await load()
    await send('PUT', '/storage/nas', {disable: '1'})
    const {exitCode, stderr} = await cluster.run(['proxmox', 'backup', 'list'])
    expect(exitCode).to.equal(9)
    expect(stderr).to.contain('storage nas is disabled')
  })

  it('needs only the API of Proxmox VE 7.4', async () => {
    await load({job: {'notification-mode': 'auto', mailto: 'admin@homelab.test'}})
    await fault({
      kind: 'fail',
      path: '/cluster/notifications/**',
      status: 501,
      text: 'Method not implemented',
      times: 'always',
    })
    await fault({kind: 'fail', path: `${DNS}/interfaces`, status: 501, text: 'Method not implemented', times: 'always'})
    const problems: string[] = []
    cluster.intercept = (request, query) => {
      const params = Object.fromEntries(new URLSearchParams(query))
      if (!/\/notifications\/|\/interfaces$/.test(request.path)) {
        problems.push(...requestProblems('7.4', {...request, params}))
      }

      return undefined
    }

    expect(await audit()).to.deep.include({exitCode: 0, findings: [], skipped: []})
    expect(problems).to.deep.equal([])

    cluster.intercept = undefined
    await send('PUT', JOB, {delete: 'mailto'})
    const {findings} = await audit()
    expect(findings.map(({code}) => code)).to.deep.equal(['no-notification'])
    expect(findings[0]?.advice).to.equal('Add your email address to the job.')
  })
})
