import {expect} from 'chai'
import {errAsync, okAsync} from 'neverthrow'
import {failure, type Failure} from '../../../../src/domain/failure.js'
import type {Guest} from '../../../../src/domain/guest.js'
import {ConfigRepository, type PendingField} from '../../../../src/repositories/guest/config.js'
import {GuestRepository} from '../../../../src/repositories/guest/guests.js'
import {isDescribed} from '../../../../src/schema/release.js'
import {ReleaseGate} from '../../../../src/services/access/release.js'
import {ConfigService, type ConfigChange, type ConfigRequest} from '../../../../src/services/guest-config/config.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const db: Guest = {vmid: 101, name: 'db', type: 'qemu', node: 'a', status: 'running', template: false, tags: []}
const lost = failure('outcome-unknown', 'lost')
const changed = failure('digest-changed', 'checksum')

interface Course {
  /** The configuration when it is read first, and afterwards. */
  readonly configs?: readonly Record<string, unknown>[]
  readonly pending?: readonly PendingField[]
  /** What the request ends with. */
  readonly sent?: Failure
  readonly status?: string
}

function setUp({configs = [{memory: 512}], pending = [], sent, status = 'running'}: Course = {}, release = '9.2') {
  const pve = new StubPve().with(ReleaseGate, {isDescribed: () => okAsync(isDescribed(release))})
  const [configurations, guests] = [pve.stub(ConfigRepository), pve.stub(GuestRepository)]
  let read = 0
  guests.config.callsFake(() => okAsync({digest: 'd1', ...configs[Math.min(read++, configs.length - 1)]}))
  guests.status.callsFake(() => okAsync(status))
  configurations.pending.callsFake(() => okAsync([...pending]))
  configurations.change.callsFake(() => (sent === undefined ? okAsync(undefined) : errAsync(sent)))
  return {configurations, service: pve.service(ConfigService)}
}

async function change(course: Course, request: ConfigRequest): Promise<ConfigChange | string> {
  const plan = expectOk(await setUp(course).service.plan(db, request))
  return (await plan.apply({deadline: 9})).match(
    (done) => done,
    ({kind}) => kind,
  )
}

const field = (key: string, more: Partial<PendingField>): PendingField => ({key, deleted: false, ...more})

describe('changing a configuration', () => {
  const more = {set: {memory: '1024'}}

  it('sends the changed keys with the digest of the read configuration', async () => {
    const {configurations, service} = setUp({configs: [{memory: 512, cores: 2, onboot: 1}]})
    const request = {set: {memory: '1024', cores: '2'}, delete: ['onboot', 'tags']}
    await expectOk(await service.plan(db, request)).apply({deadline: 9})
    expect(configurations.change.firstCall.args.slice(2)).to.deep.equal([
      {memory: '1024', delete: 'onboot', digest: 'd1'},
      {inTask: false},
    ])
  })

  it('changes disks in a task', async () => {
    const {configurations, service} = setUp({configs: [{scsi1: 'x:1'}]})
    await expectOk(await service.plan(db, {set: {}, delete: ['scsi1']})).apply({deadline: 9})
    expect(configurations.change.firstCall.args[3]).to.deep.equal({inTask: true})
  })

  it('reports pending changes, and changes that the server ignored', async () => {
    const pending = [field('memory', {value: '512', pending: '1024'}), field('cores', {value: 2})]
    expect(
      await change({pending, configs: [{memory: 512, cores: 2}]}, {set: {memory: '1024', cores: '3'}}),
    ).to.deep.include({
      changed: true,
      pendingRestart: ['memory'],
      changes: [{key: 'memory', before: 512, after: 1024}],
    })
    expect(await change({pending: [field('memory', {value: '512'})]}, more)).to.deep.include({
      changed: false,
      changes: [],
    })
  })

  it('says whether cloud-init will notice', async () => {
    const set = {set: {ciuser: 'ops'}}
    const drive = [field('ide2', {value: 'x:vm-101-cloudinit,media=cdrom'}), field('ciuser', {value: 'ops'})]
    const plugged = [...drive, field('hotplug', {value: 'disk,cloudinit'})]
    const said = async (course: Course) => {
      const {noCloudInitDrive, pendingCloudInit} = (await change(course, set)) as ConfigChange
      return [noCloudInitDrive, pendingCloudInit]
    }

    expect(await said({pending: [field('ciuser', {value: 'ops'})]})).to.deep.equal([true, undefined])
    expect(await said({pending: drive})).to.deep.equal([undefined, true])
    expect(await said({pending: drive, status: 'stopped'})).to.deep.equal([undefined, undefined])
    expect(await said({pending: plugged})).to.deep.equal([undefined, undefined])
  })

  it('checks the outcome of a change whose response was lost', async () => {
    const then = (memory: number): Course => ({configs: [{memory: 512}, {memory}], sent: lost})
    expect(await change(then(1024), more)).to.include({changed: true})
    expect(await change(then(512), more)).to.equal('outcome-unknown')
    expect(await change(then(1024), {set: {}, secrets: {cipassword: 'x'}} as never)).to.equal('outcome-unknown')
  })

  it('a concurrent change is refused, and its changed keys are named', async () => {
    const {service} = setUp({configs: [{memory: 512}, {memory: 512, cores: 4}], sent: changed})
    const failed = expectErr(await expectOk(await service.plan(db, more)).apply({deadline: 9}))
    expect(failed.kind).to.equal('digest-changed')
    expect(failed.details?.['changedMeanwhile']).to.deep.equal([{key: 'cores', after: 4}])
    const long = 'x'.repeat(61)
    for (const [before, after, words] of [
      [{}, {cores: 4}, 'cores: 4 is new'],
      [{cores: 4}, {}, 'cores was removed'],
      [{description: 'a\nb'}, {description: long}, `description: a… -> ${long.slice(0, 60)}…`],
      [{description: 'a'}, {description: long.slice(1)}, `description: a -> ${long.slice(1)}`],
    ]) {
      const other = setUp({configs: [before, after] as Record<string, unknown>[], sent: changed}).service
      const refused = expectErr(await expectOk(await other.plan(db, more)).apply({deadline: 9}))
      expect(`${refused.message} ${refused.hint}`).to.contain(words)
    }
  })

  for (const [title, request, end, release] of [
    ['nothing', {set: {}}, 'usage'],
    ['a key twice', {set: {memory: '1'}, delete: ['memory']}, 'usage'],
    ['a key that is deleted and reverted', {set: {}, delete: ['memory'], revert: ['memory']}, 'usage'],
    ['a secret', {set: {cipassword: 'x'}}, 'usage'],
    ['a name that is none', {set: {name: 'a b'}}, 'usage'],
    ['an unknown key', {set: {nonsense: '1'}}, 'usage', '9.2'],
    ['a key of a release that came later', {set: {nonsense: '1'}}, 'ok', '9.3'],
    ['a key of an update that came later', {set: {nonsense: '1'}}, 'ok', '9.2.40'],
    ['a parameter of the request on a newer server', {set: {delete: 'scsi0'}}, 'usage', '9.3'],
  ] as [string, ConfigRequest, string, string?][]) {
    it(`${end === 'ok' ? 'accepts' : 'refuses'} ${title}`, async () => {
      const checked = await setUp({}, release).service.check('qemu', request)
      expect(
        checked.match(
          () => 'ok',
          ({kind}) => kind,
        ),
      ).to.equal(end)
    })
  }
})
