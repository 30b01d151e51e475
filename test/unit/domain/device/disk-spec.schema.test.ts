import {expect} from 'chai'
import {parseDiskSpec, withDiskOptions} from '../../../../src/domain/device/disk-spec.js'
import type {GuestType} from '../../../../src/domain/guest.js'
import {PVE_VERSIONS} from '../../../../src/schema/release.js'
import {loadSchema} from '../../../../src/schema/schema.js'

const SLOTS = {qemu: ['ide[n]', 'sata[n]', 'scsi[n]', 'virtio[n]'], lxc: ['rootfs', 'mp[n]']}
/** These keys name the volume, which comes before the options. */
const SOURCES = new Set(['file', 'import-from', 'volume'])
/** Valid values of the options that do not accept `1`. */
const SAMPLES: Record<string, string> = {
  aio: 'native',
  cache: 'none',
  format: 'raw',
  idmap: 'u:1000:1000:1;g:1000:1000:1',
  media: 'disk',
  mountoptions: 'noatime',
  mp: '/data',
  rerror: 'stop',
  trans: 'lba',
  werror: 'stop',
  wwn: '0x5000c500a1b2c3d4',
}

/** The options of a slot in any bundled release. */
function optionsOf(type: GuestType, slot: string): string[] {
  const names = PVE_VERSIONS.flatMap((version) => {
    const schema = loadSchema(version)
    const {format = {}} = schema.find('POST', `/nodes/{node}/${type}`)!.parameters.properties![slot]!
    return Object.keys(typeof format === 'string' ? schema.formats[format]! : format)
  })
  return [...new Set(names)].filter((name) => !SOURCES.has(name))
}

function accepts(type: GuestType, slot: string, name: string): boolean {
  const value = SAMPLES[name] ?? '1'
  const key = slot.replace('[n]', '0')
  if (key === 'rootfs' && name !== 'size') return withDiskOptions(type, key, 'local:disk', [{key: name, value}]).isOk()
  return parseDiskSpec(`local:disk,${name}=${value}${type === 'qemu' ? `,slot=${key}` : ''}`, type).isOk()
}

describe('disk options and the bundled schemas', () => {
  for (const type of ['qemu', 'lxc'] as const) {
    for (const slot of SLOTS[type]) {
      it(`${slot} accepts exactly the disk options that its schema has`, () => {
        const all = new Set(SLOTS[type].flatMap((other) => optionsOf(type, other)))
        expect(all).to.include('replicate')
        expect([...all].filter((name) => accepts(type, slot, name))).to.have.members(optionsOf(type, slot))
      })
    }
  }
})
