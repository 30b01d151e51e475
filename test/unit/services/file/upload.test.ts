import {expect} from 'chai'
import {err, errAsync, ok, okAsync} from 'neverthrow'
import {failure, type Failure} from '../../../../src/domain/failure.js'
import {AccessRepository} from '../../../../src/repositories/access/access.js'
import {NodeRepository} from '../../../../src/repositories/node/nodes.js'
import {TaskRepository} from '../../../../src/repositories/node/tasks.js'
import {VolumeFileRepository} from '../../../../src/repositories/storage/files.js'
import {FileTransfers} from '../../../../src/services/file/arrival.js'
import {FileUploadService, type UploadRequest} from '../../../../src/services/file/upload.js'
import {Inventory} from '../../../../src/services/lookup/inventory.js'
import type {ApplyOptions} from '../../../../src/services/operation/plan.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {FakeClock} from '../../../helpers/time/fake-clock.js'

const UPID = 'UPID:a:00000001:00000001:6B017633:imgcopy::root@pam:'
const BYTES = Buffer.from('0123456789')
const no = failure('permission', 'no')
const lost = failure('outcome-unknown', 'lost')
const early = failure('interrupted', 'interrupted', {details: {sent: false}})
const volume = {volume: 'x:iso/a.iso', content: 'iso', sizeBytes: 10, createdAt: '2026-01-01T00:00:00Z'}

interface Course {
  readonly request?: Partial<UploadRequest>
  readonly source?: Partial<UploadRequest['source']>
  /** The file's listing at each lookup. */
  readonly existing?: readonly (typeof volume | undefined)[]
  /** How requests to upload end, in turn. */
  readonly sent?: readonly (Failure | 'task')[]
  /** The log of a task that copies an upload. */
  readonly copies?: string
  readonly privileges?: object
  readonly full?: Failure
  /** The root file system of the node that receives it. */
  readonly root?: {readonly freeBytes: number; readonly totalBytes: number}
  /** The node that answers, and those that can be reached. */
  readonly onStep?: ApplyOptions['onStep']
  /** How long each part takes, and how much has been sent after it. */
  readonly pieces?: readonly (readonly [ms: number, bytes: number])[]
  readonly entrances?: {readonly answering?: string; readonly reachable: readonly string[]}
}

async function upload(course: Course): Promise<string> {
  const {
    copies,
    entrances = {answering: 'a', reachable: ['a']},
    full,
    privileges,
    request,
    root,
    sent = ['task'],
    source,
  } = course
  const {existing = [undefined]} = course
  const clock = new FakeClock(Date.parse('2026-11-21T00:00:00Z'))
  const pve = new StubPve(clock)
  let polls = 0
  let tries = 0
  const nodes = ['a', 'b'].map((node) => ({node, status: 'online' as const}))
  const storages = [{storage: 'x', node: request?.node ?? 'a', available: true, shared: false, content: ['iso']}]
  pve.stub(Inventory).resources.callsFake(() => okAsync({nodes, guests: [], storages}))
  const files = pve.stub(VolumeFileRepository)
  files.uploadEndpoints.callsFake(() => okAsync(entrances as never))
  const through: string[] = []
  files.upload.callsFake((file, {onSent} = {}) => {
    for (const [ms, bytes] of course.pieces ?? []) {
      clock.advance(ms)
      onSent?.(bytes)
    }

    through.push(String(file.through))
    const end = sent[Math.min(tries++, sent.length - 1)]!
    return end === 'task' ? okAsync(UPID) : errAsync(end)
  })
  const arrivals = pve.stub(FileTransfers)
  arrivals.choosePlace.callsFake(async (_content, _name, [best]) => best)
  arrivals.findExisting.callsFake((() => okAsync(existing[Math.min(polls++, existing.length - 1)])) as never)
  arrivals.checkFreeSpace.callsFake((async () => (full === undefined ? ok({totalBytes: 100}) : err(full))) as never)
  arrivals.finish.callsFake((async (_arrival: unknown, upid: string) =>
    ok({volume: volume.volume, task: {upid}})) as never)
  pve.stub(NodeRepository).rootSpace.callsFake(() => (root === undefined ? errAsync(no) : okAsync(root as never)))
  const granted = privileges ?? {'/storage/x': {'Datastore.AllocateTemplate': 1}}
  pve.stub(AccessRepository).permissions.callsFake(() => okAsync(granted as never))
  const tasks = pve.stub(TaskRepository)
  const task = {upid: UPID, node: 'a', type: 'imgcopy', user: 'root@pam', state: 'ok' as const, startedAt: ''}
  tasks.list.callsFake(() => okAsync(copies === undefined ? [] : [task]))
  tasks.log.callsFake(() => okAsync(copies === undefined ? [] : [copies]))
  const stream = async function* () {
    yield BYTES
  }

  const planned = await pve.service(FileUploadService).plan({
    content: 'iso',
    name: 'a.iso',
    overwrite: false,
    ignoreSpace: false,
    verify: false,
    source: {sizeBytes: 10, repeatable: true, pieces: stream, ...source} as never,
    ...request,
  })
  const done = await planned.asyncAndThen((plan) =>
    plan.apply({deadline: Number.MAX_SAFE_INTEGER, ...(course.onStep && {onStep: course.onStep})}),
  )
  const end = done.match(
    ({replaced, task: ended}) => [
      replaced ? 'replaced' : 'stored',
      ...(ended === undefined ? ['without its task'] : []),
    ],
    ({details, kind}) => [kind, ...(typeof details?.['reason'] === 'string' ? [details['reason']] : [])],
  )
  return `${through.join(' ')}: ${end.join(' ')}`
}

describe('uploading a file', () => {
  const old = {...volume, createdAt: '2025-01-01T00:00:00Z'}
  for (const [title, course, end] of [
    ['stores it', {}, 'a: stored'],
    [
      'sends it straight to its node',
      {request: {node: 'b'}, entrances: {answering: 'a', reachable: ['a', 'b']}},
      'b: stored',
    ],
    ['sends it through the node that answers', {request: {node: 'b'}}, 'a: stored'],
    ['refuses one that is there', {existing: [old]}, ': already-exists'],
    ['replaces it on request', {existing: [old], request: {overwrite: true}}, 'a: replaced'],
    ['refuses an empty one', {source: {sizeBytes: 0}}, ': refused source-empty'],
    [
      'refuses what the login may not store',
      {privileges: {'/storage/x': {'Datastore.Audit': 1}}},
      ': permission privilege-missing',
    ],
    ['refuses what does not fit the storage', {full: failure('no-capacity', 'full')}, ': no-capacity'],
    ['refuses what does not fit the node', {root: {freeBytes: 9, totalBytes: 50}}, ': no-capacity node-full'],
    ['needs its size on the node', {root: {freeBytes: 10, totalBytes: 50}}, 'a: stored'],
    ['needs its size twice where both are one', {root: {freeBytes: 19, totalBytes: 100}}, ': no-capacity node-full'],
    ['needs no more than that', {root: {freeBytes: 20, totalBytes: 100}}, 'a: stored'],
    ['ignores the space on request', {root: {freeBytes: 0, totalBytes: 1}, request: {ignoreSpace: true}}, 'a: stored'],
    ['ends with the refusal of the server', {sent: [no]}, 'a: permission'],
    ['is over at Ctrl-C', {sent: [early]}, 'a: interrupted'],
    ['finds its task when the answer is lost', {sent: [lost], copies: 'target file: /x/a.iso'}, 'a: stored'],
    [
      'finds its file when the task is gone',
      {sent: [lost], existing: [undefined, volume]},
      'a: stored without its task',
    ],
    [
      'does not take the old file for it',
      {sent: [lost], existing: [old], request: {overwrite: true}},
      'a a: outcome-unknown',
    ],
    [
      'does not take the task of another file for it',
      {sent: [lost, 'task'], copies: 'target file: /x/b.iso'},
      'a a: stored',
    ],
    ['sends nothing twice that can be read once', {sent: [lost], source: {repeatable: false}}, 'a: outcome-unknown'],
  ] as [string, Course, string][]) {
    it(title, async () => {
      expect(await upload(course)).to.equal(end)
    })
  }

  it('upload progress is reported at most ten times a second, and at the end', async () => {
    const steps: string[] = []
    await upload({
      onStep: ({detail, fraction, text}) => void steps.push(`${fraction} ${text}: ${detail}`),
      pieces: [
        [0, 1],
        [99, 2],
        [1, 5],
        [50, 10],
      ],
    })
    expect(steps).to.deep.equal([
      ...[
        '0.1 upload a.iso: 1 B of 10 B',
        '0.5 upload a.iso: 5 B of 10 B, 50 B/s',
        '1 upload a.iso: 10 B of 10 B, 67 B/s',
      ],
    ])
  })
})
