import {expect} from 'chai'
import {errAsync, ok, okAsync} from 'neverthrow'
import sinon from 'sinon'
import {failure, type Failure} from '../../../../src/domain/failure.js'
import {AccessRepository} from '../../../../src/repositories/access/access.js'
import {DownloadRepository} from '../../../../src/repositories/storage/files.js'
import {FileTransfers} from '../../../../src/services/file/arrival.js'
import {FileDownloadService, type UrlRequest} from '../../../../src/services/file/download.js'
import {Inventory} from '../../../../src/services/lookup/inventory.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'

const ADDRESS = 'https://x.lan/a.iso'
const SUM = {algorithm: 'sha256', value: '00'} as const
const volume = {volume: 'x:iso/a.iso', content: 'iso', sizeBytes: 10}

interface Course {
  readonly request?: Partial<UrlRequest>
  /** What the web server says of the file. */
  readonly facts?: Failure | {readonly filename?: string; readonly sizeBytes?: number}
  readonly existing?: typeof volume
  readonly release?: string
}

async function plan({facts = {filename: 'a.iso', sizeBytes: 10}, release = '9.2', request, existing}: Course) {
  const pve = new StubPve()
  pve.stub(AccessRepository).version.callsFake(() => okAsync(release))
  const storage = {storage: 'x', node: 'a', available: true, shared: false, content: ['iso', 'vztmpl']}
  const nodes = [{node: 'a', status: 'online' as const}]
  pve.stub(Inventory).resources.callsFake(() => okAsync({nodes, guests: [], storages: [storage]}))
  const downloads = pve.stub(DownloadRepository)
  downloads.facts.callsFake(() => ('kind' in facts ? errAsync(facts) : okAsync(facts as never)))
  const arrivals = pve.stub(FileTransfers)
  arrivals.choosePlace.callsFake(async (_content, _name, [best]) => best)
  arrivals.findExisting.callsFake((() => okAsync(existing)) as never)
  arrivals.checkFreeSpace.callsFake((async () => ok(undefined)) as never)
  const base = {url: ADDRESS, content: 'iso', preview: true, anyCertificate: false} as const
  const planned = await pve.service(FileDownloadService).planUrl({...base, ...request} as UrlRequest)
  const end = planned.match(
    ({changes, preview}) => [changes ? 'downloads' : 'has', preview.volume, preview.sizeBytes].join(' ').trim(),
    ({kind}) => kind,
  )
  return {arrivals, downloads, end}
}

describe('a download', () => {
  for (const [title, course, end] of [
    [
      'has the name and size that the web server says',
      {facts: {filename: 'b.iso', sizeBytes: 5}},
      'downloads x:iso/b.iso 5',
    ],
    ['has the name of the address otherwise', {facts: {}}, 'downloads x:iso/a.iso'],
    ['has the name that was given', {request: {name: 'c.iso'}}, 'downloads x:iso/c.iso 10'],
    ['refuses a name that is none', {request: {name: 'c.txt'}}, 'usage'],
    ['is possible where the login may not ask', {facts: failure('permission', 'no')}, 'downloads x:iso/a.iso'],
    [
      'is tried if the web server does not describe the file',
      {facts: failure('unexpected', '404')},
      'downloads x:iso/a.iso',
    ],
    ['is not needed when the file is there', {existing: volume}, 'has x:iso/a.iso 10'],
    ['is refused when another file is there', {existing: {...volume, sizeBytes: 9}}, 'already-exists'],
    ['is refused when nobody knows which file is there', {existing: volume, facts: {}}, 'already-exists'],
    ['is refused when its checksum cannot be compared', {existing: volume, request: {checksum: SUM}}, 'already-exists'],
    ['is unpacked on the way', {facts: {filename: 'a.iso.gz', sizeBytes: 5}}, 'downloads x:iso/a.iso'],
    ['is not unpacked by an old release', {facts: {filename: 'a.iso.gz'}, release: '8.0'}, 'not-supported'],
    ['is not unpacked as a template', {request: {content: 'vztmpl', compression: 'gz', name: 'a.tar.gz'}}, 'usage'],
  ] as [string, Course, string][]) {
    it(title, async () => {
      expect((await plan(course)).end).to.equal(end)
    })
  }

  it('the check of the web server can be skipped', async () => {
    const {downloads, end} = await plan({request: {preview: false}})
    expect(end).to.equal('downloads x:iso/a.iso')
    sinon.assert.notCalled(downloads.facts)
  })
})
