import {setTimeout as sleep} from 'node:timers/promises'
import {expect} from 'chai'
import {errAsync, okAsync, ResultAsync} from 'neverthrow'
import type {AuditCode} from '../../../../src/domain/audit/codes.js'
import type {ClusterResources} from '../../../../src/domain/cluster/resources.js'
import {failure, type Failure} from '../../../../src/domain/failure.js'
import {AccessRepository} from '../../../../src/repositories/access/access.js'
import {GuestRepository} from '../../../../src/repositories/guest/guests.js'
import {NodeInfoRepository} from '../../../../src/repositories/node/info.js'
import {NodeRepository} from '../../../../src/repositories/node/nodes.js'
import {BackupAuditService} from '../../../../src/services/audit/audit.js'
import type {CheckName} from '../../../../src/services/doctor/checks.js'
import {DoctorService} from '../../../../src/services/doctor/doctor.js'
import {Facts} from '../../../../src/services/doctor/facts.js'
import {Inventory} from '../../../../src/services/lookup/inventory.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectOk} from '../../../helpers/result.js'

describe("doctor's requests", () => {
  const facts = new Facts(new StubPve(), {login: 'root@pam', timeoutMs: 100})

  it('does not wait for a node that hangs', async () => {
    const answers = await facts.ofEach(['pve1', 'pve2'], (node) =>
      node === 'pve1' ? okAsync(node) : ResultAsync.fromSafePromise(new Promise<string>(() => {})),
    )
    expect(expectOk(answers).map((answer) => (answer.ok ? answer.value : answer.error.kind))).to.deep.equal([
      'pve1',
      'timeout',
    ])
  })

  it('checks every target, however long all of them take together', async () => {
    const impatient = new Facts(new StubPve(), {login: 'root@pam', timeoutMs: 1})
    await impatient.ofEach(['pve1'], (name) => okAsync(name))
    await sleep(20)
    const answers = await impatient.ofEach(['db', 'git'], (name) => okAsync(name))
    expect(expectOk(answers).map((answer) => answer.ok)).to.deep.equal([true, true])
  })

  it('reports every remaining target as failed once the server has stopped answering', async () => {
    let requests = 0
    const answers = await facts.ofEach([...Array(100).keys()], () => {
      requests++
      return errAsync(failure('timeout', 'no answer'))
    })
    expect(expectOk(answers).filter((answer) => !answer.ok)).to.have.length(100)
    expect(requests).to.be.lessThan(30)
  })

  it('doctor sends each request once', async () => {
    expect(await facts.resources()).to.equal(await facts.resources())
  })
})

describe('the backup audit in doctor', () => {
  const auditIgnore = [{code: 'same-node'}] as const

  async function examine(checks: readonly CheckName[], codes: readonly AuditCode[]) {
    const pve = new StubPve()
    const resources = {nodes: [], guests: [{vmid: 100, name: 'db', node: 'pve1'}], storages: []}
    pve.stub(AccessRepository).version.returns(okAsync('9.2.1'))
    pve.stub(AccessRepository).permissions.returns(okAsync({'/vms': {'VM.Audit': 1}}))
    pve.stub(Inventory).resources.returns(okAsync(resources as unknown as ClusterResources))
    pve.stub(Inventory).status.returns(okAsync({members: []} as never))
    const {audit} = pve.stub(BackupAuditService)
    const findings = codes.map((code) => ({
      code,
      severity: 'warning' as const,
      subject: 'db',
      vmids: [100],
      message: '',
      reason: `${code}: cause`,
    }))
    audit.returns(okAsync({guests: [], findings, ignored: [], skipped: []}))
    const found = await new DoctorService(pve, {login: 'root@pam', timeoutMs: 100, auditIgnore}).examine(checks)
    return {audit, lines: found.map(({check, message}) => `${check}: ${message}`)}
  }

  it('doctor runs one audit with its settings, and splits the findings between two checks', async () => {
    const {audit, lines} = await examine(['backups', 'jobs'], ['backup-failed', 'no-job'])
    expect(lines).to.deep.equal(['backups: no-job', 'jobs: backup-failed'])
    expect(audit.callCount).to.equal(1)
    expect(audit.firstCall.args[0]).to.include({ignore: auditIgnore, timeoutMs: 100})
  })

  it('an unknown guest makes both checks incomplete', async () => {
    const {lines} = await examine(['backups', 'jobs'], ['storage-offline'])
    expect(lines).to.deep.equal(['backups: not checked on db', 'jobs: not checked on db'])
  })

  it('doctor leaves a locked guest to the check for locks, if that runs', async () => {
    expect((await examine(['backups'], ['guest-locked'])).lines).to.deep.equal(['backups: guest-locked'])
    expect((await examine(['backups', 'locks'], ['guest-locked'])).lines).to.deep.equal([])
  })
})

describe('a node', () => {
  const never = new ResultAsync<never, Failure>(new Promise(() => {}))
  const refused = failure('unreachable', 'refused')
  const down = {service: 'cron', state: 'dead', activeState: 'failed', unitState: 'enabled'}

  for (const [title, {list = okAsync([]), services = okAsync([down]), version = okAsync('9.2.1')}, expected] of [
    ['that is busy is not silent', {services: never}, ['warning services: not checked']],
    [
      'that answers only cheap requests is not silent',
      {list: never, services: never},
      ['warning services: not checked'],
    ],
    [
      'that answers nothing is silent',
      {list: never, version: never},
      ['problem pve1: online, but its API does not answer'],
    ],
    [
      'whose daemon is down is silent',
      {list: errAsync(refused)},
      ['problem pve1: online, but its API does not answer'],
    ],
    [
      'that refuses has answered',
      {list: errAsync(failure('permission', 'no'))},
      ['warning pve1: service cron is not running'],
    ],
  ] as const satisfies readonly (readonly [string, object, readonly string[]])[]) {
    it(title, async () => {
      const pve = new StubPve()
      const resources = {nodes: [{node: 'pve1', status: 'online'}], guests: [], storages: []}
      pve.stub(AccessRepository).version.returns(okAsync('9.2.1'))
      pve.stub(Inventory).resources.returns(okAsync(resources as unknown as ClusterResources))
      pve.stub(Inventory).status.returns(okAsync({members: []} as never))
      pve.stub(GuestRepository).list.returns(list as never)
      pve.stub(NodeRepository).version.returns(version as never)
      pve.stub(NodeInfoRepository).services.returns(services as never)
      const findings = await new DoctorService(pve, {login: 'root@pam', timeoutMs: 100}).examine([
        'connection',
        'services',
      ])
      expect(findings.map(({message, severity, subject}) => `${severity} ${subject}: ${message}`)).to.deep.equal(
        expected,
      )
    })
  }
})
