import {Readable} from 'node:stream'
import {expect} from 'chai'
import {ResultAsync} from 'neverthrow'
import {sinkFailure, type Payload} from '../../../../src/autopilot/core/drivers/payload.js'
import {drain} from '../../../../src/autopilot/core/programs/streams.js'
import {ARCHIVE_END} from '../../../../src/autopilot/core/programs/tar-entries.js'
import {resolvePath} from '../../../../src/autopilot/platforms/esxi/api/datastores.js'
import {esxiProblems} from '../../../../src/autopilot/platforms/esxi/config.js'
import {readArchive, type SavedVm} from '../../../../src/autopilot/platforms/esxi/format/archive.js'
import {formatDescriptor, parseDescriptor} from '../../../../src/autopilot/platforms/esxi/format/descriptor.js'
import {restoredVmx} from '../../../../src/autopilot/platforms/esxi/format/restored-vmx.js'
import {Vmx} from '../../../../src/autopilot/platforms/esxi/format/vmx.js'
import {encodeFile} from '../../../../src/autopilot/platforms/esxi/format/windows.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const descriptor = (extent: string, ...more: readonly string[]): string =>
  ['version=3', 'CID=0badcafe', 'parentCID=ffffffff', extent, ...more].join('\r\n')

describe('the .vmx file of a restored ESXi VM', () => {
  const restore = (...lines: readonly string[]) => {
    const saved = Vmx.parse(Buffer.from(lines.join('\n')))
    const {dropped, vmx} = restoredVmx(saved, new Map([['scsi0:0', 'scsi0-0.vmdk']]), {
      name: 'web',
      network: 'original',
    })
    return {dropped, text: vmx.toBuffer().toString()}
  }

  it('keeps the settings that stay inside the VM, byte for byte', () => {
    const lines = [
      'firmware = "efi"',
      'hypervisor.cpuid.v0 = "FALSE"',
      'annotation = "Größe: see /etc|0Aand |22more|22"',
      'ethernet0.networkName = "LAN/20"',
      'sched.scsi0:0.shares = "normal"',
    ]
    const {dropped, text} = restore(...lines, 'floppy0.present = "FALSE"', 'sched.swap.derivedName = "/vmfs/x.vswp"')
    expect(text.split('\n')).to.include.members(lines)
    expect(dropped).to.deep.equal([])
  })

  for (const hostile of [
    'scsi0:0.fileName = "/vmfs/volumes/other/victim.vmdk"',
    'SCSI0:0.FILENAME = "../victim/victim.vmdk"',
    'scsi0:1.present = "TRUE"\nscsi0:1.fileName = "victim.vmdk"',
    'scsi00:02.present = "TRUE"\nscsi00:02.deviceType = "victim-passthru"',
    'sata0:0.present = "TRUE"\nsata0:0.deviceType = "cdrom-image"\nsata0:0.fileName = "/victim.iso"',
    'serial0.present = "TRUE"\nserial0.fileName = "victim"',
    'pciPassthru0.id = "victim"',
    'usb.autoConnect.device0 = "victim"',
    'RemoteDisplay.vnc.password = "victim"',
    'nvram = "/etc/victim"',
    'log.fileName = "|2Fetc|2Fvictim"',
    'future.option = /etc/victim',
    'workingDir = "victim"',
    'suspend.directory = "[other] victim"',
    'memSize = "64"\rserial1.fileName = "victim"',
  ]) {
    it(`the .vmx filter drops ${JSON.stringify(hostile)}`, () => expect(restore(hostile).text).not.to.contain('victim'))
  }

  it('an escaped value cannot add a line to the .vmx file', () => {
    expect(restore('annotation = "|22|0Aserial0.present = |22TRUE"').text).not.to.match(/^serial0/m)
  })
})

describe('ESXi disk descriptors', () => {
  it('a descriptor keeps its SEsparse settings, and loses references to other files', () => {
    const text = descriptor(
      'RW 2048 SESPARSE "a b-000001-sesparse.vmdk"',
      'parentFileNameHint="a b.vmdk"',
      'changeTrackPath="a b-ctk.vmdk"',
      'ddb.grain = "8"',
      'ddb.sidecars = "filter,x.vmfd"',
    )
    const written = formatDescriptor(expectOk(parseDescriptor(text))).toString()
    expect(written)
      .to.contain('createType="seSparse"')
      .and.contain('ddb.grain = "8"')
      .and.not.match(/ctk|vmfd/)
  })

  for (const [text, reason] of [
    [descriptor('RW 8 VMFSRDM "lun-rdm.vmdk"'), 'not a file'],
    [descriptor('RW 8 VMFS "vsan://52a1/0b3c"'), 'not a file'],
    [descriptor('RW 8 VMFS "a-flat.vmdk"', 'RW 8 VMFS "/dev/disks/boot"'), '2 extents'],
    [descriptor('RW 8 VMFS "a-flat.vmdk"', 'encryptionKeys="vmware:key/list"'), 'encrypted'],
    [descriptor('RW 8 VMFSSPARSE "a-delta.vmdk"'), 'does not match its parent'],
  ] as const) {
    it(`a descriptor with ${JSON.stringify(text.split('\r\n').at(-1))} is refused`, () =>
      expect(expectErr(parseDescriptor(text))).to.contain(reason))
  }

  it('a long run of spaces in a descriptor cannot block the process', () => {
    const text = descriptor('RW 8 VMFS "a-flat.vmdk"', `ddb.uuid =${' '.repeat(2 ** 20)}a"b`)
    expect(expectOk(parseDescriptor(text)).database).to.deep.equal([])
  })

  it('a descriptor never refers to a path outside the datastores', () => {
    const from = {datastore: 'ssd', path: 'web/web.vmdk'}
    const datastores = [
      {name: 'hdd', browser: undefined, freeBytes: 0, isAccessible: true, mounts: ['/vmfs/volumes/5e']},
    ]
    const resolve = (name: string) => resolvePath(name, from, datastores)
    expect(resolve('../base/a.vmdk')).to.deep.equal({datastore: 'ssd', path: 'base/a.vmdk'})
    for (const name of ['../../a', '/etc/shadow', '/vmfs/volumes/5e/../../../a', '/vmfs/volumes/5e2/a']) {
      expect(resolve(name), name).to.equal(undefined)
    }
  })
})

describe('the archive of an ESXi VM', () => {
  const disk = {slot: 'scsi0:0', datastore: 'ssd', layerBytes: [512]}
  const manifest = {version: 1, datastore: 'ssd', consistency: 'crash', hadTools: false, hasNvram: false, disks: [disk]}
  const files = {
    'homelab-esxi.json': JSON.stringify(manifest),
    'vm.vmx': '',
    'scsi0-0.vmdk': descriptor('RW 1 VMFS "/vmfs/volumes/other/victim-flat.vmdk"'),
    'scsi0-0-flat.vmdk.0000000': 'x'.repeat(512),
  }

  function read(changes: Readonly<Record<string, string | undefined>> = {}, end = ARCHIVE_END) {
    const entries = Object.entries<string | undefined>({...files, ...changes}).flatMap(([name, text]) =>
      text === undefined ? [] : encodeFile(name, Buffer.from(text)),
    )
    const chunks = Readable.from([...entries, end])
    const stream: Payload['stream'] = {
      format: 'tar',
      read: (sink) => ResultAsync.fromPromise(sink(chunks), sinkFailure).map(() => []),
    }
    return readArchive<SavedVm>({stream}, (saved, next) =>
      ResultAsync.fromPromise(drain(next(saved.disks[0]!.layers[0]!)), sinkFailure).map(() => saved),
    )
  }

  it('restored ESXi files are named after their slots, regardless of the descriptors', async () => {
    const [layer] = expectOk(await read()).disks[0]!.layers
    const written = formatDescriptor(layer!.descriptor)
    expect(written.toString()).to.contain('"scsi0-0-flat.vmdk"').and.not.contain('victim')
  })

  for (const [title, changes, reason] of [
    [
      'a path as a slot',
      {'homelab-esxi.json': JSON.stringify({...manifest, disks: [{...disk, slot: '../x'}]})},
      'invalid',
    ],
    ['a newer version', {'homelab-esxi.json': JSON.stringify({...manifest, version: 2})}, 'newer version'],
    ['a missing window', {'scsi0-0-flat.vmdk.0000000': undefined}, 'is missing'],
    ['a short window', {'scsi0-0-flat.vmdk.0000000': 'x'}, 'is incomplete'],
    ['an additional file', {'../victim': 'x'}, 'unknown files'],
    ['a base with a parent', {'scsi0-0.vmdk': descriptor('RW 1 SESPARSE "a"', 'parentFileNameHint="/x"')}, 'chain'],
  ] as const) {
    it(`an ESXi archive with ${title} is refused`, async () =>
      expect(expectErr(await read(changes)).message).to.contain(reason))
  }

  it('a truncated ESXi archive is refused', async () => {
    expect(expectErr(await read({}, Buffer.alloc(0))).kind).to.equal('check-failed')
  })
})

describe('the ESXi hosts of a config file', () => {
  it('each ESXi host needs a password and a unique name, and each service must name a host', () => {
    const hosts = [
      {name: 'esx1', address: 'a', password_env: 'A'},
      {name: 'esx1', address: 'b'},
    ]
    const services = [
      {name: 'web', type: 'esxi'},
      {name: 'db', type: 'esxi', esxi_host: 'esx3'},
    ]
    expect(esxiProblems(hosts, services).map(({message}) => message)).to.deep.equal([
      'there are two ESXi hosts named esx1',
      'the ESXi host esx1 has no password',
      'the esxi_host setting of web is missing',
      'the esxi_host setting of db is esx3, which is not in esxi_hosts',
    ])
  })
})
