import {expect} from 'chai'
import {auditView} from '../../../src/cli/audit/text.js'
import {AUDIT_CODES, type AuditCode} from '../../../src/domain/audit/codes.js'
import {parseIgnoreRule, ruleFor} from '../../../src/domain/audit/ignore.js'
import {auditFaults, auditReport, type AuditOptions, type GuestAudit} from '../../../src/domain/audit/report.js'
import {markOf} from '../../../src/domain/backup/autopilot-mark.js'
import {readBackupLog} from '../../../src/domain/backup/log.js'
import {fail} from '../../../src/domain/failure.js'
import type {RecordedTest} from '../../../src/domain/restore-test/recorded.js'
import {splitCommand} from '../../../src/domain/text/split-command.js'
import {
  auditFacts,
  backup,
  CONFIG,
  hoursAgo,
  logOf,
  ROOT_BYTES,
  task,
  WEB,
  type Scenario,
} from '../../helpers/backup/audit-facts.js'
import {plain} from '../../helpers/cli/plain.js'
import {expectErr, expectOk} from '../../helpers/result.js'

type Case = Scenario & {readonly options?: AuditOptions}

const audit = ({options, ...scenario}: Case) => plain(auditReport(auditFacts(scenario), options))
const failure = (message: string) => expectErr(fail('refused', message))
const damagedArchive = {...failure('premature end'), details: {reason: 'archive-damaged'}} as const
const jobErrors = {state: 'failed', exitStatus: 'job errors'} as const
const failedRun = (vmid: number) =>
  task(10, {...jobErrors, log: logOf(`ERROR: Backup of VM ${vmid} failed - I/O error`)})
const started = (vmid: number) => `INFO: Starting Backup of VM ${vmid} (qemu)`
const created = task(2, {type: 'qmcreate', id: '100'})
const usbDisk = {type: 'dir', totalBytes: ROOT_BYTES, options: {path: '/mnt/usb'}}
const keys = {options: {'encryption-key': 'aa:bb:cc', 'master-pubkey': '1'}}
const encrypted = (keyFingerprint: string) => ({encrypted: true, keyFingerprint})
const hasRoot: AuditOptions = {ignore: [{code: 'restore-needs-root'}]}
const container = (mp0: string): Case => ({
  guests: [{type: 'lxc'}],
  config: {rootfs: CONFIG.scsi0, mp0},
  options: hasRoot,
})
const failedTest: RecordedTest = {
  ...WEB,
  result: 'failed',
  reason: 'bad checksum',
  testedAt: hoursAgo(2),
  backup: backup(),
}
const olderBooted: RecordedTest = {...failedTest, result: 'booted', testedAt: hoursAgo(1), backup: backup(34)}
const withUnits = (...failedUnits: string[]): RecordedTest => ({...olderBooted, failedUnits})
const leftover = (ageHours: number): Case => ({
  otherTasks: [task(ageHours, {type: 'qmrestore', id: '900000'}), task(200, {type: 'qmrestore', id: '900000'})],
  cluster: {testGuests: [{...WEB, vmid: 900_000, name: 'test-web'}]},
})
const noDocker = {excludedPaths: ['/var/lib/docker']}
const asleep = {jobs: [{hasHook: true}], nas: {enabled: false}, backups: []}
const DATA = 'tank:vm-100-disk-1'
/** An older backup contains the volume `DATA` as scsi1. The guest now has these disks beside scsi0. */
const onceSaved = (disks: Record<string, string>): Case => ({
  config: {...CONFIG, ...disks},
  backups: [backup(), backup(34, {saved: {...CONFIG, scsi1: DATA}})],
})
const noJob = {jobs: [], backups: []}
const offline = {backups: [], cluster: {unlisted: [{storage: 'nas', node: 'pve1', reason: 'offline'}]}}

/** The storage nas is offline. A run that no job started has saved VM 100, unless the log lines say otherwise. */
function savedByScript(ageHours: number, storage = 'nas', ...lines: string[]): Case {
  const log = logOf(`INFO: starting new backup job: vzdump 100 --storage ${storage}`, ...lines)
  return {...noJob, runs: [], cluster: {...offline.cluster, recentRuns: [task(ageHours, {log})]}}
}

/** The backups are on 192.0.2.20, and the guest's disk is on a share of this server. */
function diskOnShareOf(server: string): Case {
  const share = {type: 'nfs', enabled: true, shared: true}
  const storages = [
    {...share, storage: 'nas', content: ['backup'], options: {server: '192.0.2.20'}},
    {...share, storage: 'disks', content: ['images'], options: {server}},
  ]
  return {config: {scsi0: 'disks:100/vm-100-disk-0.qcow2'}, cluster: {storages}}
}

/** The guest's disk is in a Ceph pool with these options. The backups are on a CephFS, unless `nas` says otherwise. */
function diskInCeph(options: Record<string, string>, nas: Scenario['nas'] = {}): Case {
  const ceph = {type: 'cephfs', enabled: true, shared: true, content: ['backup'], options: {}}
  const storages = [
    {...ceph, storage: 'nas', ...nas},
    {...ceph, storage: 'files'},
    {...ceph, storage: 'pool', type: 'rbd', options},
  ]
  return {config: {scsi0: 'pool:vm-100-disk-0'}, cluster: {storages}}
}

/** The backup server nas has five nightly backups, and the backup server far has backups of these ages in hours. */
function secondServer(...ages: number[]): Case {
  const server = {type: 'pbs', enabled: true, shared: true, content: ['backup'], options: {}}
  const snapshot = (storage: string) => (age: number) =>
    backup(age, {storage, volume: `${storage}:backup/vm/100/${age}`, verified: true})
  return {
    backups: [...[10, 34, 58, 82, 106].map(snapshot('nas')), ...ages.map(snapshot('far'))],
    cluster: {storages: ['nas', 'far'].map((storage) => ({...server, storage}))},
  }
}

/** Each case causes one finding, and gives the first guest this state. */
const FAULTS: Record<AuditCode, [string, GuestAudit['state'], Case][]> = {
  'no-job': [
    ['saved to an offline storage', 'warning', savedByScript(10)],
    ['saved to an offline storage long ago', 'problem', savedByScript(300)],
    ['not saved to an offline storage', 'problem', savedByScript(10, 'nas', 'ERROR: Backup of VM 100 failed - I/O')],
    ['saved to a storage that lists no backup', 'problem', savedByScript(10, 'local')],
    ['an old guest', 'problem', noJob],
    ['a new guest', 'warning', {...noJob, otherTasks: [created]}],
    ['manual backups', 'warning', {jobs: []}],
  ],
  'job-disabled': [
    ['the only job', 'problem', {jobs: [{enabled: false}]}],
    ['an hourly job beside a nightly one', 'warning', {jobs: [{}, {id: 'often', enabled: false, schedule: 'hourly'}]}],
    [
      'a nightly job beside a weekly one',
      'warning',
      {jobs: [{schedule: 'sun 02:00'}, {id: 'often', enabled: false}], runs: [task(154)], backups: [backup(154)]},
    ],
    [
      'the job of an excluded guest',
      'problem',
      {guests: [{}, {}], jobs: [{exclude: [100]}, {id: 'own', vmids: [100], enabled: false}]},
    ],
  ],
  'job-on-other-node': [['a migrated guest', 'problem', {jobs: [{node: 'pve2'}]}]],
  'job-never-due': [['a past date', 'problem', {jobs: [{schedule: '2020-01-01'}]}]],
  'job-storage-unusable': [
    ['deleted', 'problem', {jobs: [{storage: 'gone'}]}],
    ['disabled', 'problem', {nas: {enabled: false}, runs: [failedRun(100)]}],
    ['disabled after a good run', 'warning', {nas: {enabled: false}, backups: []}],
    ['other content', 'problem', {nas: {content: ['iso']}}],
    ['other nodes', 'problem', {nas: {nodes: ['pve2']}}],
  ],
  'job-empty': [['an empty pool', 'ok', {jobs: [{}, {id: 'lab', pool: 'lab'}]}]],
  'job-lists-deleted-guest': [['one of two', 'ok', {jobs: [{vmids: [100, 999]}], runs: [failedRun(999)]}]],
  'exclusion-inherited': [
    [
      'a reused VMID',
      'warning',
      {guests: [{}, {}], jobs: [{exclude: [100]}], otherTasks: [task(50, {type: 'qmdestroy', id: '100'})]},
    ],
  ],
  'guest-locked': [['no task', 'warning', {guests: [{lock: 'backup'}]}]],
  'test-guest-left': [
    ['restored yesterday', 'ok', leftover(25)],
    ['older than the task history', 'ok', {...leftover(1), otherTasks: []}],
  ],
  'backup-failed': [
    ['last night', 'problem', {runs: [failedRun(100)], backups: [backup(34)]}],
    ['a backup server that sleeps', 'problem', {...asleep, runs: [failedRun(100)]}],
    ['a manual backup since', 'warning', {runs: [failedRun(100)], backups: [backup(1)]}],
    ['no log and no backup', 'problem', {runs: [task(10, jobErrors)], backups: [backup(34)]}],
  ],
  'run-failed': [['the last hook', 'warning', {runs: [task(10, {state: 'failed', exitStatus: 'hook', log: logOf()})]}]],
  'run-missed': [
    ['an offline storage', 'problem', {...offline, runs: [task(34, {log: logOf()})]}],
    ['an offline storage with an old manual backup', 'problem', {...savedByScript(34), jobs: [{}]}],
    ['last night', 'problem', {runs: [task(34)], backups: [backup(34)]}],
    ['a manual backup since', 'warning', {runs: [task(34)], backups: [backup(1)]}],
    ['after a change of schedule', 'problem', {jobs: [{schedule: '04:00'}], runs: [task(34)], backups: [backup(34)]}],
    ['a backup server that sleeps', 'problem', {...asleep, runs: [task(34, {log: logOf()})]}],
    ['no run on record', 'problem', {runs: [], backups: [backup(34)]}],
  ],
  'run-stuck': [
    ['since last night', 'warning', {runs: [task(10, {state: 'running'})], backups: [backup(34)]}],
    ['for two nights', 'problem', {runs: [task(34, {state: 'running'})], backups: [backup(58)]}],
  ],
  'backup-missing': [
    ['a job that has never run', 'problem', {runs: [], backups: []}],
    ['deleted', 'problem', {backups: [backup(34)]}],
    ['left out', 'problem', {backups: [backup(34)], runs: [task(10, {log: readBackupLog([])})]}],
  ],
  'backup-too-old': [['a limit of one hour', 'problem', {options: {maxAgeMs: 3_600_000}}]],
  'first-backup-pending': [
    ['not in the last run to an offline storage', 'problem', {...offline, runs: [task(10, {log: readBackupLog([])})]}],
    ['a new guest', 'warning', {backups: [], otherTasks: [created]}],
    ['a reused VMID on a backup server that sleeps', 'warning', {...asleep, otherTasks: [created]}],
    ['added to the job', 'problem', {backups: [], runs: [task(10, {log: readBackupLog([])})]}],
    ['a new job', 'warning', {backups: [backup(10, {storage: 'local'})], runs: []}],
  ],
  'no-disks': [
    ['backup=0', 'problem', {config: {scsi0: `${CONFIG.scsi0},backup=0`}}],
    ['none saved', 'problem', {backups: [backup(10, {saved: {}})]}],
  ],
  'disk-excluded': [
    ['saved before', 'problem', onceSaved({scsi1: `${DATA},backup=0`})],
    ['saved on another bus', 'problem', onceSaved({sata1: `${DATA},backup=0`})],
    ['saved from another storage', 'problem', onceSaved({scsi1: 'ssd:vm-100-disk-1,backup=0'})],
    ['saved before it was detached', 'problem', onceSaved({unused0: DATA})],
    ['a new disk with the key of a saved one', 'problem', onceSaved({sata1: DATA, scsi1: 'ssd:new,backup=0'})],
    ['backup=0', 'problem', {config: {...CONFIG, scsi1: 'tank:vm-100-disk-1,backup=0'}}],
    ['the default of mount points', 'problem', container('tank:vm-100-disk-1,mp=/data')],
  ],
  'disk-not-in-backup': [
    [
      'a new disk',
      'warning',
      {config: {...CONFIG, scsi1: 'tank:vm-100-disk-1'}, backups: [backup(10, {saved: CONFIG})]},
    ],
  ],
  'path-excluded': [['a container', 'warning', {guests: [{type: 'lxc'}], jobs: [noDocker]}]],
  'host-data': [
    ['a mounted disk', 'problem', container('/dev/sdb1,mp=/data')],
    ['a bind mount', 'problem', container('/tank/photos,mp=/data')],
    ['a bind mount with backup=1', 'problem', container('/tank/photos,mp=/data,backup=1')],
    ['a controller', 'problem', {controllers: ['hostpci0']}],
  ],
  'restore-needs-root': [
    ['devices of two VMs', 'warning', {guests: [{}, {}], config: {...CONFIG, usb0: 'host=1-2', hostpci0: '01:00'}}],
    ['raw LXC options', 'warning', {guests: [{type: 'lxc'}], config: {lxc: [['lxc.idmap', 'u 0 100000 1000']]}}],
  ],
  'vmid-reused': [['an older backup', 'warning', {foreign: [backup(500)]}]],
  'vmid-shared': [['a newer backup', 'warning', {foreign: [backup(1)]}]],
  'backup-damaged': [
    ['failed verification', 'problem', {backups: [backup(10, {verified: false})]}],
    ['truncated', 'problem', {backups: [backup(10, {unreadable: damagedArchive})]}],
  ],
  'older-backup-damaged': [['failed verification', 'warning', {backups: [backup(), backup(34, {verified: false})]}]],
  'not-verified': [
    ['never', 'warning', {nas: {type: 'pbs'}, backups: [backup(), backup(200)]}],
    ['never, with a short retention', 'warning', {nas: {type: 'pbs'}, otherTasks: [task(900)]}],
    ['no longer', 'warning', {nas: {type: 'pbs'}, backups: [backup(), backup(800), backup(900, {verified: true})]}],
  ],
  'unit-failed': [
    ['in the last test', 'warning', {options: {tests: [withUnits('db.service')]}}],
    ['a later test could not ask', 'warning', {options: {tests: [olderBooted, withUnits('db.service')]}}],
  ],
  'test-failed': [
    ['the newest backup', 'problem', {options: {tests: [failedTest]}}],
    ['a newer backup is untested', 'problem', {options: {tests: [{...failedTest, backup: backup(34)}]}}],
    ['an older backup booted afterwards', 'problem', {options: {tests: [olderBooted, failedTest]}}],
    [
      'a manual backup of an excluded guest',
      'problem',
      {guests: [{}], jobs: [{exclude: [100]}], options: {isSelection: true, tests: [failedTest]}},
    ],
  ],
  'backup-shrank': [
    ['to 40%', 'warning', {backups: [backup(10, {sizeBytes: 4e8}), backup(34)]}],
    ['to 1%', 'problem', {backups: [backup(10, {sizeBytes: 1e7}), backup(34)]}],
  ],
  'no-checksum': [['uncompressed', 'warning', {backups: [backup(10, {volume: 'nas:backup/web.vma'})]}]],
  'not-frozen': [
    [
      'no agent',
      'warning',
      {
        runs: [
          task(10, {
            log: readBackupLog([
              started(100),
              'INFO: agent configured but not running?',
              'INFO: Finished Backup of VM 100',
            ]),
          }),
        ],
      },
    ],
  ],
  'backup-had-errors': [
    [
      'an unknown error',
      'warning',
      {runs: [task(10, {log: readBackupLog([started(100), 'ERROR: odd', 'INFO: Finished Backup of VM 100'])})]},
    ],
  ],
  'same-node': [
    ['a local disk', 'warning', {nas: {shared: false}}],
    ['a share of the node', 'warning', {nas: {options: {server: 'pve1.lan'}}}],
    ['a server in another guest', 'warning', nasInGuest()],
  ],
  'same-storage': [
    ['disks and backups on one share', 'warning', {config: {scsi0: 'nas:100/vm-100-disk-0.qcow2'}}],
    ['two shares of one server', 'warning', diskOnShareOf('192.0.2.20')],
    ["the cluster's own Ceph", 'warning', diskInCeph({})],
    ['a common Ceph monitor', 'warning', diskInCeph({monhost: 'a b:6789'}, {options: {monhost: 'c;b'}})],
    ['a common IPv6 monitor', 'warning', diskInCeph({monhost: '[fd00::1]:3300'}, {options: {monhost: 'fd00::1'}})],
    [
      'a folder in CephFS',
      'warning',
      diskInCeph({}, {type: 'dir', shared: false, options: {path: '/mnt/pve/files/a'}}),
    ],
  ],
  'not-mounted': [['the size of the system disk', 'warning', {nas: usbDisk}]],
  'stored-in-itself': [
    [
      'a backup server',
      'problem',
      {nas: {options: {server: '10.0.0.5'}}, cluster: {reportedAddresses: new Map([[100, ['10.0.0.5/24']]])}},
    ],
  ],
  'sync-behind': [['three nights', 'warning', secondServer(82, 106)]],
  'key-mismatch': [
    ['no key', 'problem', {backups: [backup(10, encrypted('11:22'))]}],
    ['a new key', 'problem', {nas: keys, backups: [backup(10, encrypted('11:22'))]}],
    ['older backups', 'warning', {nas: keys, backups: [backup(), backup(34, encrypted('11:22'))]}],
  ],
  'key-only-on-nodes': [['no master key', 'warning', {nas: {options: {'encryption-key': 'aa:bb'}}}]],
  'keeps-one-backup': [['keep-last=1', 'warning', {jobs: [{keep: {last: 1}}]}]],
  'retention-conflict': [
    ['one storage', 'warning', {jobs: [{}, {id: 'long', keep: {daily: 30}}]}],
    ['both prune each other', 'warning', {jobs: [{}, {id: 'weekly', keep: {weekly: 4}}]}],
  ],
  'storage-nearly-full': [
    ['95%', 'warning', {nas: {usedBytes: 95e10}}],
    ['no room for one more', 'warning', {nas: {totalBytes: 2.5e9, usedBytes: 2e9}}],
  ],
  'no-notification': [
    ['no target', 'warning', {matcher: {targets: ['disabled']}}],
    ['only successes', 'warning', {matcher: {severities: ['info']}}],
    ['only other events', 'warning', {matcher: {fields: ['exact:type=fencing']}}],
    ['notifications turned off', 'warning', {jobs: [{notificationMode: 'none'}]}],
    ['an unknown notification mode', 'warning', {jobs: [{notificationMode: 'digest'}]}],
    ['an unknown matcher mode', 'warning', {matcher: {mode: 'most'}}],
    ['an unknown kind of field match', 'warning', {matcher: {fields: ['glob:type=*']}}],
    ['an expression that never matches', 'warning', {matcher: {expression: '{"constant":false}'}}],
    ['an unknown expression', 'warning', {matcher: {expression: '{"none-of":[]}'}}],
    ['a placeholder address', 'warning', {jobs: [{mailTo: ['mail@example.invalid']}]}],
  ],
  'node-offline': [['its node', 'unknown', {cluster: {nodes: new Map([['pve1', {isOnline: false}]])}}]],
  'storage-offline': [
    ['its storage', 'unknown', {backups: [], cluster: {unlisted: [{storage: 'nas', node: 'pve2', reason: 'offline'}]}}],
  ],
  'not-checked': [
    ['the configuration', 'unknown', {failure: failure('no answer')}],
    ['the tasks', 'unknown', {cluster: {nodes: new Map([['pve1', {isOnline: true}]])}}],
    [
      'a denied listing',
      'unknown',
      {backups: [], cluster: {unlisted: [{storage: 'nas', node: 'pve1', reason: 'needs VM.Backup', isDenied: true}]}},
    ],
    ['a backup server that has never woken', 'unknown', {...asleep, runs: []}],
    [
      'an earlier backup that may have a detached disk',
      'unknown',
      {
        config: {...CONFIG, unused0: DATA},
        backups: [backup(), backup(34, {unreadable: expectErr(fail('timeout', 'late'))})],
      },
    ],
    ['the log', 'unknown', {runs: [task(10, jobErrors)]}],
    ['the archive', 'unknown', {backups: [backup(10, {unreadable: failure('no answer')})]}],
    ['a hidden storage', 'unknown', {jobs: [{storage: 'hidden'}], cluster: {seesAllStorages: false}}],
    ['a date in the future', 'unknown', {cluster: {backups: [backup(-48)]}}],
  ],
}

const HEALTHY: Record<string, Case> = {
  'a nightly job': {},
  'a sync job that is one night behind': secondServer(34, 58),
  'old backups on another backup server': secondServer(500),
  'a backup server that sleeps': {...asleep, options: {maxAgeMs: 86_400_000}},
  'exclude-path for a VM': {jobs: [noDocker]},
  'exclude-path in one of two jobs': {guests: [{type: 'lxc'}], jobs: [noDocker, {id: 'full'}]},
  'a bind mount of a socket': container('/run/dbus,mp=/mnt/dbus'),
  'a bind mount of devices': container('/dev/bus/usb,mp=/dev/bus/usb'),
  'a failed test of an older backup, if a later one has booted': {
    options: {tests: [{...failedTest, backup: backup(58)}, olderBooted]},
  },
  'a backup that booted in its second test': {options: {tests: [{...olderBooted, backup: backup()}, failedTest]}},
  'a weekly job': {jobs: [{schedule: 'sun 02:00'}], runs: [task(154)], backups: [backup(154)]},
  'a job that was due five minutes ago': {jobs: [{schedule: '11:55'}], runs: [task(24)], backups: [backup(24)]},
  'a schedule that was moved after the last run': {jobs: [{schedule: '04:00'}]},
  'a running backup': {guests: [{lock: 'backup'}], runs: [task(1, {state: 'running'})], backups: [backup(34)]},
  'backups that always take long': {runs: [task(10, {state: 'running'}), task(34, {durationSeconds: 40_000})]},
  'a disk on another NAS': diskOnShareOf('192.0.2.21'),
  'an ISO image on the backup storage': {config: {...CONFIG, ide2: 'nas:iso/a.iso,media=cdrom'}},
  'backups in an external Ceph': diskInCeph({}, {options: {monhost: 'a'}}),
  'two external Ceph clusters': diskInCeph({monhost: 'fd00::1'}, {options: {monhost: 'fd00::2'}}),
  'a folder beside CephFS': diskInCeph({}, {type: 'dir', options: {path: '/mnt/pve/files2'}}),
  'a deleted disk': onceSaved({}),
  'the old volume of a moved disk': onceSaved({scsi1: 'ssd:vm-100-disk-1', unused0: DATA}),
  'a mapped device': {config: {...CONFIG, usb0: 'mapping=zigbee'}},
  'a pool': {guests: [{pool: 'lab'}], jobs: [{pool: 'lab'}]},
  'a disabled second job': {jobs: [{}, {id: 'old', enabled: false, storage: 'gone'}]},
  'a disabled job that ran less often': {jobs: [{}, {id: 'old', enabled: false, schedule: 'sun 02:00'}]},
  'a disabled hourly job for another guest': {jobs: [{}, {id: 'old', enabled: false, schedule: 'hourly', vmids: [7]}]},
  'a disabled job that two jobs replace': {
    jobs: [{}, {id: 'noon', schedule: '14:00'}, {id: 'old', enabled: false, schedule: '2,14:00'}],
  },
  'a template without a job': {...noJob, guests: [{template: true}]},
  'a deliberate exclusion': {guests: [{}, {}], jobs: [{exclude: [101]}]},
  'a hibernated VM': {guests: [{lock: 'suspended'}]},
  'backups by the autopilot': {jobs: [], backups: [backup(10, {notes: markOf('20260110-020000-ab12', 'web')})]},
  'a CD drive and an unused disk': {
    config: {...CONFIG, ide2: 'local:iso/a.iso,media=cdrom', unused0: 'tank:vm-100-disk-1'},
    backups: [backup(10, {saved: CONFIG})],
  },
  'a test guest of today': leftover(23),
  'a disk on another bus': {backups: [backup(10, {saved: {sata0: CONFIG.scsi0}})]},
  'a disk on another storage': {backups: [backup(10, {saved: {scsi0: 'tank:vm-100-disk-0'}})]},
  'one extra local backup': {
    jobs: [{}, {id: 'quick', storage: 'local', keep: {last: 1}}],
    backups: [backup(10, {storage: 'local'}), backup()],
  },
  'a protected backup of an earlier guest': {foreign: [backup(500, {protected: true})]},
  'monthly verification': {nas: {type: 'pbs'}, backups: [backup(), backup(600), backup(700, {verified: true})]},
  'hidden verification': {nas: {type: 'pbs'}, backups: [backup(10, {detailsHidden: true}), backup(900)]},
  'a shortened fingerprint': {nas: keys, backups: [backup(10, encrypted('AA:BB'))]},
  'a guarded mount point': {nas: {...usbDisk, options: {...usbDisk.options, is_mountpoint: 'yes'}}},
  'an inverted matcher': {matcher: {isInverted: true, severities: ['info']}},
  'a matching expression': {matcher: {expression: '{"match":{"type":"severity","severities":["error"]}}'}},
  'mail from the job': {matcher: {targets: []}, jobs: [{mailTo: ['admin@homelab.test']}]},
  'a job for hidden guests': {jobs: [{vmids: [100, 999]}], cluster: {seesAllGuests: false}},
  'an empty job outside the selection': {jobs: [{}, {id: 'lab', pool: 'lab'}], options: {isSelection: true}},
}

describe('the last test in the backup audit', () => {
  const lastTest = (scenario: Scenario) => audit({...scenario, options: {tests: [olderBooted]}}).guests[0]?.lastTest

  it('keeps a test result after the guest is renamed or the backup is pruned', () => {
    expect(lastTest({guests: [{name: 'www'}]})).to.include({result: 'booted', ageSeconds: 3600})
    expect(lastTest({backups: [backup()]})).to.include({result: 'booted'})
  })

  it('does not pass a test result on to a new guest with the same VMID', () => {
    expect(lastTest({backups: [], foreign: [backup(34)]})).to.equal(undefined)
    expect(lastTest({backups: [], otherTasks: [created]})).to.equal(undefined)
    expect(lastTest({backups: [], guests: [{name: 'mail'}]})).to.equal(undefined)
  })
})

/** The guest that serves the share has no backups to judge. */
function nasInGuest(): Scenario {
  const omv = {guest: {...WEB, vmid: 200, name: 'omv', template: true}, backups: [], foreign: [], controllers: []}
  return {
    nas: {options: {server: 'omv.lan'}},
    jobs: [{vmids: [100]}],
    cluster: {audited: [...auditFacts().audited, omv]},
  }
}

describe('the rules of the backup audit', () => {
  for (const code of AUDIT_CODES) {
    for (const [title, state, scenario] of FAULTS[code]) {
      it(`reports ${code}: ${title}`, () => {
        const {findings, guests} = audit(scenario)
        expect(findings.map((finding) => finding.code)).to.deep.equal([code])
        expect(guests[0]?.state).to.equal(state)
      })
    }
  }

  for (const [title, scenario] of Object.entries(HEALTHY)) {
    it(`accepts ${title}`, () => expect(audit(scenario).findings).to.deep.equal([]))
  }

  it('makes one finding of one cause', () => {
    const {findings} = audit({...noJob, guests: ['a', 'b', 'c', 'd', 'e', 'f'].map((name) => ({name}))})
    expect(findings.map(({message}) => message)).to.deep.equal(['a, b, c, d and 2 more: not in any backup job'])
    expect(findings[0]?.vmids).to.have.length(6)
    expect(findings[0]?.fix).to.contain('job create --all --storage nas')
  })

  it('quotes the errors of each guest in order, and groups those that differ only in numbers', () => {
    const failing = (vmid: number, error: string) => [
      started(vmid),
      `ERROR: ${error}`,
      `ERROR: Backup of VM ${vmid} failed - code 1`,
    ]
    const log = readBackupLog([
      ...failing(100, 'vm-100 is odd'),
      ...failing(101, 'vm-101 is odd'),
      ...failing(102, 'other'),
    ])
    const {findings} = audit({guests: [{}, {}, {}], runs: [task(10, {...jobErrors, log})], backups: []})
    expect(findings.map(({reason, vmids}) => [vmids, reason])).to.deep.equal([
      [[100, 101], 'the last run of job nightly failed: vm-# is odd; code 1'],
      [[102], 'the last run of job nightly failed: other; code 1'],
    ])
    expect(findings[0]?.advice).to.contain('homelab proxmox task log UPID:pve1')
  })

  it('quotes the error of a task that ended without a result', () => {
    const run = task(10, {state: 'failed', exitStatus: 'unexpected status', log: readBackupLog(['ERROR: got timeout'])})
    expect(audit({runs: [run], backups: []}).findings[0]?.reason).to.equal(
      'the last run of job nightly failed: got timeout',
    )
  })

  it('blames the job that keeps less for a retention conflict, in any order', () => {
    const nightly = {id: 'nightly', keep: {daily: 7, weekly: 4}}
    const hourly = {id: 'hourly', schedule: 'hourly', keep: {last: 24}}
    for (const jobs of [
      [nightly, hourly],
      [hourly, nightly],
    ]) {
      expect(JSON.stringify(audit({jobs}))).to.contain('job hourly also prunes the backups of job nightly')
    }
  })

  it('makes one finding of all bind mounts', () => {
    const config = {rootfs: CONFIG.scsi0, mp0: '/tank/a,mp=/a', mp1: '/tank/b,mp=/b'}
    const {findings} = audit({guests: [{type: 'lxc'}, {type: 'lxc', name: 'db'}], config})
    expect(findings.map(({message}) => message)).to.deep.equal([
      'web, db: no backup contains what is mounted from the node: /tank/a, /tank/b',
      'web, db: only root@pam can restore some settings: mp0, mp1',
    ])
  })

  it('sorts problems before unknown parts and warnings', () => {
    const {findings, guests} = audit({guests: [{lock: 'backup'}], failure: failure('no answer'), backups: []})
    expect(findings.map(({code}) => code)).to.deep.equal(['backup-missing', 'not-checked', 'guest-locked'])
    expect(guests[0]?.state).to.equal('problem')
  })

  it('does not judge coverage without the jobs', () => {
    const {jobs: _jobs, ...facts} = auditFacts()
    expect(auditReport(facts).guests[0]).to.deep.include({state: 'unknown', codes: ['not-checked']})
  })

  it('sends the user to the node to unlock a container', () => {
    const {findings} = audit({guests: [{type: 'lxc', lock: 'backup'}], runs: [failedRun(100)], backups: []})
    expect(findings[0]).to.not.have.property('fix')
    expect(findings[0]?.advice).to.contain('pct unlock')
  })

  it('reports one bad backup once, and another one separately', () => {
    const codes = (verified: boolean, test: RecordedTest) => {
      const backups = [backup(10, {sizeBytes: 1, verified}), backup(34, {sizeBytes: 1000})]
      return audit({backups, options: {tests: [test]}}).findings.map(({code}) => code)
    }

    expect(codes(false, failedTest)).to.deep.equal(['backup-damaged'])
    expect(codes(true, failedTest)).to.deep.equal(['test-failed'])
    expect(codes(false, {...failedTest, backup: backup(34)})).to.deep.equal(['backup-damaged', 'test-failed'])
  })

  it('advises tmpdir if tar may not read the temporary folder of a backup', () => {
    const log = logOf(
      started(100),
      'INFO: tar: /mnt/pve/nas/dump/vzdump-lxc-100-2027_01_01-04_52_25.tmp: Cannot open: Permission denied',
      "ERROR: Backup of VM 100 failed - command 'lxc-usernsexec -m u:0:100000:65536 -- tar cpf -' failed: exit code 2",
    )
    const {findings} = audit({runs: [task(10, {...jobErrors, log})], backups: [backup(34)]})
    expect(findings[0]?.reason).to.match(/Permission denied; tar failed: exit code 2$/)
    expect(findings[0]?.advice).to.contain('tmpdir: /var/tmp')
  })

  it('quotes an error of rsync once', () => {
    const log = logOf(
      started(100),
      'ERROR: rsync: read errors',
      "ERROR: Backup of VM 100 failed - command 'rsync --stats' failed: exit code 23",
    )
    const {findings} = audit({runs: [task(10, {...jobErrors, log})], backups: [backup(34)]})
    expect(findings[0]?.reason).to.match(/nightly failed: rsync: read errors; rsync failed: exit code 23$/)
  })

  it('does not suggest adding a physical disk to the backup', () => {
    const {findings} = audit({config: {...CONFIG, scsi1: '/dev/disk/by-id/ata-WD80,backup=0,size=8T'}})
    expect(findings.map(({code}) => code)).to.deep.equal(['disk-excluded', 'restore-needs-root'])
    expect(findings[0]).to.not.have.property('fix')
  })

  it('suggests no storage that would be lost with the node', () => {
    expect(audit({...noJob, nas: {shared: false}}).findings[0]).to.not.have.property('fix')
  })

  for (const [rule, states] of Object.entries({
    'no-job': ['ok', 'ok'],
    'no-job:web': ['ok', 'problem'],
    'no-job:101': ['problem', 'ok'],
    'no-job:101:not in any backup job': ['problem', 'ok'],
    'no-job:101:another reason': ['problem', 'problem'],
    'no-job:w*': ['ok', 'problem'],
    'no-job:*': ['ok', 'ok'],
    'no-job:tag=lab': ['problem', 'ok'],
    'no-job:tag=': ['problem', 'problem'],
    'same-node': ['problem', 'problem'],
  })) {
    it(`ignores ${rule}`, () => {
      const ignore = [expectOk(parseIgnoreRule(rule))]
      const {guests, ignored} = audit({...noJob, guests: [{}, {name: 'db', tags: ['lab']}], options: {ignore}})
      expect(guests.map(({state}) => state)).to.deep.equal(states)
      expect(ignored).to.have.length(states.includes('ok') ? 1 : 0)
    })
  }

  const badBackups: Record<string, (age: number) => Case> = {
    'backup-damaged': (age) => ({backups: [backup(age, {verified: false})]}),
    'older-backup-damaged': (age) => ({backups: [backup(1), backup(age, {verified: false})]}),
    'test-failed': (age) => ({backups: [backup(age)], options: {tests: [{...failedTest, backup: backup(age)}]}}),
  }
  for (const [code, caseOf] of Object.entries(badBackups)) {
    it(`ignoring ${code} for one backup does not hide a later one`, () => {
      const {options, ...scenario} = caseOf(10)
      const ignore = auditFaults(auditFacts(scenario), options).map((fault) => ruleFor(fault))
      const codes = (found: Case) =>
        audit({...found, options: {...found.options, ignore}}).findings.map((finding) => finding.code)
      expect(codes(caseOf(10))).to.deep.equal([])
      expect(codes(caseOf(5))).to.deep.equal([code])
    })
  }

  it('ignores a disk that dropped out only by its own rule, which outlasts the earlier backups', () => {
    const dropped = onceSaved({scsi1: `${DATA},backup=0`, scsi2: 'ssd:scratch,backup=0'})
    const ignore = auditFaults(auditFacts(dropped)).map((fault) => ruleFor(fault, 'web'))
    const state = (changes: Case) => audit({...dropped, ...changes}).guests[0]?.state
    expect(state({options: {ignore: ignore.slice(1)}})).to.equal('problem')
    expect(state({options: {ignore: [{code: 'disk-excluded', guest: 'web'}]}})).to.equal('problem')
    expect(state({options: {ignore}})).to.equal('ok')
    expect(state({options: {ignore}, backups: [backup()]})).to.equal('ok')
  })

  it('a clean test ends the warning about a unit', () => {
    expect(audit({options: {tests: [withUnits(), withUnits('db.service')]}}).findings).to.deep.equal([])
  })

  it('ignoring a unit covers later backups, but no other unit', () => {
    const ignore = auditFaults(auditFacts({}), {tests: [withUnits('db@1.service')]}).map((fault) => ruleFor(fault))
    const later = {...withUnits('db@1.service', 'db@2.service'), backup: backup()}
    const {findings} = audit({options: {ignore, tests: [later]}})
    expect(findings.map(({reason}) => reason.split(' ')[0])).to.deep.equal(['db@2.service'])
  })

  it('rejects an invalid ignore rule', () => {
    expect(expectErr(parseIgnoreRule('no-jobs')).hint).to.contain('no-job?')
    for (const rule of ['', 'no-job:', 'no-job:a:']) {
      expect(expectErr(parseIgnoreRule(rule)).kind).to.equal('usage')
    }
  })

  for (const name of ['--all', 'web,db', 'vmid=100', '$(reboot)', 'a\nb', '7', 'web']) {
    it(`uses the VMID in a fix for a guest named ${JSON.stringify(name)}`, () => {
      const {findings} = audit({guests: [{}, {name}], jobs: [{vmids: [100], nextRunAt: hoursAgo(-14)}]})
      expect(findings[0]?.fix).to.equal(
        'homelab proxmox job set nightly --add 101 && homelab proxmox backup run 101 --storage nas',
      )
    })
  }

  it('the fix for a left-out disk does not name its volume, which a move would replace', () => {
    const fixes = (scenario: Case) => audit(scenario).findings.map(({fix}) => fix)
    const off = `${DATA},backup=0`
    expect(fixes({guests: [{}, {name: 'db'}], config: {...CONFIG, scsi1: off}})).to.deep.equal([
      'homelab proxmox vm disk set web scsi1 --backup',
      'homelab proxmox vm disk set db scsi1 --backup',
    ])
    expect(fixes(container(`${DATA},mp=/data`))).to.deep.equal(['homelab proxmox lxc disk set web mp0 --backup'])
    expect(fixes({config: {scsi0: off, scsi1: off, scsi2: '/dev/sdb,backup=0'}, options: hasRoot})).to.deep.equal([
      'homelab proxmox vm disk set web scsi0 --backup && homelab proxmox vm disk set web scsi1 --backup',
    ])
  })

  it('quotes text from the server in a fix', () => {
    const volume = "nas:backup/a'; $(reboot) #.vma.zst"
    const {findings} = audit({foreign: [backup(500, {volume})]})
    expect(splitCommand(String(findings[0]!.fix))).to.deep.equal(['homelab', 'proxmox', 'backup', 'protect', volume])
  })

  it('prints no control characters or forged lines from the server', () => {
    const hostile = '\u001B[2J\r\n  homelab forged'
    const report = audit({
      guests: [{name: hostile}],
      jobs: [{id: hostile, enabled: false}],
      cluster: {skipped: [{check: hostile, reason: hostile}]},
    })
    const {footer} = auditView(report)
    expect(footer).to.contain('forged')
    expect(footer).to.not.match(/(?!\n)\p{Cc}|^\s*homelab forged/mu)
  })
})
