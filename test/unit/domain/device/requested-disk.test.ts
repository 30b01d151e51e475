import {expect} from 'chai'
import {readRequestedDisk, type RequestedDisk} from '../../../../src/domain/device/requested-disk.js'
import type {Guest} from '../../../../src/domain/guest.js'

const vm: Guest = {vmid: 100, name: 'web', type: 'qemu', node: 'a', status: 'stopped', template: false, tags: []}
const config = {scsi0: 'fast:v0,size=8G', unused0: 'fast:v1', unused2: 'nas:v2'}

describe('a requested disk', () => {
  const read = (text: string, more: Partial<RequestedDisk> = {}, type: Guest['type'] = 'qemu') =>
    readRequestedDisk({...vm, type}, {now: config, next: config}, {text, action: 'add', overcommit: false, ...more})
  const cases: readonly [text: string, more: Partial<RequestedDisk>, type: Guest['type'], expected: string][] = [
    ['fast:32GiB,ssd', {}, 'qemu', 'new on fast'],
    ['unused0,ssd', {action: 'attach'}, 'qemu', 'volume fast:v1'],
    ['nas:v9', {action: 'attach'}, 'qemu', 'volume nas:v9'],
    ['fast:32GiB', {action: 'attach'}, 'qemu', '"fast:32GiB" is not a volume'],
    ['unused1', {action: 'attach'}, 'qemu', 'Unused disks: unused0, unused2'],
    ['nas:import/a.qcow2,ssd', {action: 'import'}, 'qemu', 'import without a storage'],
    ['nas:import/a.qcow2', {action: 'import', storage: 'fast'}, 'qemu', 'import on fast'],
    ['fast:8GiB', {mount: '/data'}, 'lxc', 'new on fast at /data'],
    ['fast:8GiB,mp=/old', {mount: '/data'}, 'lxc', 'new on fast at /data'],
    ['fast:8GiB,mp=/old', {}, 'lxc', 'new on fast at /old'],
    ['fast:8GiB', {}, 'lxc', 'no mount path given'],
    ...['data', '/', '/my data', '/a,b'].map(
      (mount) => ['fast:8GiB', {mount}, 'lxc', `invalid mount path "${mount}"`] as const,
    ),
  ] as never
  for (const [text, more, type, expected] of cases) {
    it(`"${text}" ${JSON.stringify(more)} for ${type}: ${expected}`, () => {
      const found = read(text, more, type).match(
        ({options, source, storage}) => {
          const where =
            source.kind === 'volume' ? source.volume : storage === undefined ? 'without a storage' : `on ${storage}`
          return [source.kind, where, ...(type === 'lxc' ? ['at', options.get('mp')] : [])].join(' ')
        },
        ({hint, message}) => (/^Unused disks/.test(String(hint)) ? hint : message),
      )
      expect(found).to.equal(expected)
    })
  }
})
