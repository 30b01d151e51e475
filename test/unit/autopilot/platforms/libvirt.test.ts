import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {Programs} from '../../../../src/autopilot/core/programs/program.js'
import {drain, type Chunks} from '../../../../src/autopilot/core/programs/streams.js'
import {ARCHIVE_END, encodeHeader, padding} from '../../../../src/autopilot/core/programs/tar-entries.js'
import {privateFile} from '../../../../src/autopilot/platforms/files/in-place/contents.js'
import {GuestAgent} from '../../../../src/autopilot/platforms/libvirt/agent.js'
import {DomainArchive} from '../../../../src/autopilot/platforms/libvirt/archive.js'
import {leftOutOf} from '../../../../src/autopilot/platforms/libvirt/definition.js'
import {convertDefinition} from '../../../../src/autopilot/platforms/libvirt/new-definition.js'
import {allowsInternalSnapshot, rollbackLimitation} from '../../../../src/autopilot/platforms/libvirt/snapshots.js'
import {LibvirtHost} from '../../../../src/autopilot/platforms/libvirt/virsh.js'
import {parseDomain} from '../../../../src/autopilot/platforms/libvirt/xml.js'
import {systemClock} from '../../../../src/domain/time/clock.js'
import {isShellRefused} from '../../../../src/repositories/failure.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

/** The contents of files by their paths. A string is the target of a symbolic link. */
type Files = Record<string, Buffer | string>

const RAW = Buffer.alloc(512)
const GUEST = {name: 'new', uuid: 'new-id', folder: '/new', tpmFolder: '/tpm/new-id', firmware: [], emulator: undefined}

const domain = (devices: string, more = ''): string =>
  `<domain type="kvm"><name>old</name><uuid>old-id</uuid>${more}<devices>${devices}</devices></domain>`
const disk = (file: string, format = 'qcow2', more = ''): string =>
  `<disk type="file"><driver type="${format}"/><source file="${file}"/><target dev="vda"/>${more}</disk>`

function qcow2({backing = '', features = 0, encryption = 0} = {}): Buffer {
  const image = Buffer.alloc(1024)
  image.write('QFI\u00FB', 'latin1')
  image.writeUInt32BE(3, 4)
  image.writeUInt32BE(backing === '' ? 0 : 512, 12)
  image.writeUInt32BE(backing.length, 16)
  image.writeUInt32BE(encryption, 32)
  image.writeUInt32BE(features, 76)
  image.writeUInt32BE(104, 100)
  image.write(backing, 512)
  return image
}

async function convert(xml: string, files: Files = {}, isIsolated = true) {
  async function* tar(): Chunks {
    const all: Files = {'/etc/libvirt/qemu/old.homelab': Buffer.from(xml), ...files}
    for (const [name, data] of Object.entries(all)) {
      if (typeof data === 'string') yield encodeHeader({...privateFile(name, 0), type: 'symlink', link: data})
      else yield* [encodeHeader(privateFile(name, data.length)), data, padding(data.length)]
    }

    yield ARCHIVE_END
  }

  const archive = new DomainArchive()
  await drain(archive.through(tar(), (entry) => entry))
  return archive.definition().andThen((definition) =>
    convertDefinition(definition, archive, {...GUEST, isIsolated}).map((conversion) => ({
      ...conversion,
      xml: definition.toString(),
    })),
  )
}

describe('a new libvirt VM from a backup', () => {
  const HOST_ACCESS = [
    '<emulator>/HOST</emulator>',
    '<disk type="block"><source dev="/HOST"/><target dev="vdb"/></disk>',
    '<disk type="network"><source protocol="nbd"><host name="HOST"/></source></disk>',
    '<disk type="file" device="cdrom"><source file="/HOST"/><source file="/HOST"/></disk>',
    disk('/a', 'raw', '<source file="/HOST"/><mirror file="/HOST"/>'),
    disk('/a', 'raw', '<backingStore type="block"><source dev="/HOST"/></backingStore>'),
    '<filesystem><source dir="/HOST"/></filesystem>',
    '<hostdev type="pci"><source><address bus="HOST"/></source></hostdev>',
    '<interface type="ethernet"><script path="/HOST"/></interface>',
    '<interface type="bridge"><script path="/HOST"/><rom file="/HOST"/></interface>',
    '<serial type="file"><source path="/HOST"/></serial>',
    '<parallel type="dev"><source path="/HOST"/></parallel>',
    '<channel type="unix"><source path="/HOST"/><target name="org.qemu.guest_agent.0"/></channel>',
    '<graphics type="vnc" listen="HOST"/>',
    '<input type="evdev"><source dev="/HOST"/></input>',
    '<input xmlns:x="x" x:type="HOST" type="tablet"/>',
    '<rng><backend model="random">/HOST</backend></rng>',
    '<tpm><backend type="passthrough"><device path="/HOST"/></backend></tpm>',
    '<tpm><backend type="emulator"><source type="dir" path="/HOST"/></backend></tpm>',
    '<video><model><acceleration rendernode="/HOST"/></model></video>',
    '<shmem name="HOST"/><vsock><cid address="HOST"/></vsock><future-device path="/HOST"/>',
    '</devices><devices><serial type="file"><source path="/new/../HOST"/></serial>',
    '</devices><q:commandline xmlns:q="http://libvirt.org/schemas/domain/qemu/1.0"><q:arg value="HOST"/></q:commandline><devices>',
    '</devices><seclabel type="static"><label>HOST</label></seclabel><sysinfo><entry file="/HOST"/></sysinfo><devices>',
    '</devices><os><kernel>/HOST</kernel><acpi><table>/HOST</table></acpi><nvram>/HOST</nvram></os><devices>',
  ]

  it('a restored libvirt test guest or clone loses every setting that reaches its host', async () => {
    for (const devices of HOST_ACCESS) {
      for (const isIsolated of [true, false]) {
        const converted = await convert(domain(devices), {'/a': RAW}, isIsolated)
        expect(expectOk(converted).xml, devices).not.to.match(/HOST|old/)
      }
    }
  })

  it('a libvirt restore is refused if the definition or an image could read a file on the host', async () => {
    const cases: [xml: string, files: Files, message: string][] = [
      [domain(disk('/etc/shadow', 'raw')), {}, 'refers to /etc/shadow'],
      [domain(disk('/a', 'raw')), {'/a': '/etc/shadow'}, 'refers to /a'],
      [domain(disk('/a')), {'/a': qcow2({backing: '../etc/shadow'})}, 'refers to /etc/shadow'],
      [domain(disk('/a')), {'/a': qcow2({backing: 'json:{}'})}, 'refers to /json:'],
      [domain(disk('/a')), {'/a': qcow2({backing: 'b'}), '/b': qcow2({backing: 'a'})}, 'its own backing image'],
      [domain(disk('/a')), {'/a': qcow2({backing: 'b'}), '/b': qcow2({features: 4})}, 'external data file'],
      [domain(disk('/a')), {'/a': qcow2({encryption: 2})}, 'is encrypted'],
      [domain(disk('/a')), {'/a': RAW}, 'not a qcow2 image'],
      [domain(disk('/a', 'vmdk')), {'/a': RAW}, 'format vmdk'],
      [
        domain(disk('/a') + disk('/a', 'raw')),
        {'/a': qcow2()},
        'shares an image with another disk, but specifies a different format or backing image for it',
      ],
      [domain('', '<os><nvram format="qcow2">/a</nvram></os>'), {'/a': qcow2({features: 4})}, 'external data file'],
      [
        domain('', '<os><loader>/usr/share/../../etc/shadow</loader></os>'),
        {},
        'loader setting refers to firmware that is not installed',
      ],
      [
        domain('', '<os><nvram template="/etc/shadow"/></os>'),
        {},
        'nvram setting refers to firmware that is not installed',
      ],
      [`<!DOCTYPE domain [<!ENTITY a "b">]>${domain('')}`, {}, 'DOCTYPE'],
      ['<domain type="lxc"/>', {}, 'type lxc'],
      ['<domain>', {}, 'is invalid'],
    ]
    for (const [xml, files, message] of cases) {
      expect(expectErr(await convert(xml, files)).message).to.contain(message)
    }
  })

  it('a restored libvirt VM gets its own backing chain, without the overridden backing files', async () => {
    const files = {'/a': 'real/a', '/real/a': qcow2({backing: 'b'}), '/b': RAW, '/c': qcow2({backing: '/etc/shadow'})}
    const {moves} = expectOk(await convert(domain(disk('/a') + disk('/c', 'qcow2', '<backingStore/>')), files))
    expect(moves).to.deep.equal([
      {number: 4, path: '/new/disk4.raw'},
      {number: 3, path: '/new/disk3.qcow2', rebase: {to: {path: '/new/disk4.raw', format: 'raw'}}},
      {number: 5, path: '/new/disk5.qcow2', rebase: {to: undefined}},
    ])
  })

  it('a restored libvirt VM gets only the TPM state files, wherever the definition keeps them', async () => {
    const tpm = (source: string): string => domain(`<tpm><backend type="emulator">${source}</backend></tpm>`)
    const targets = async (xml: string, files: Files) =>
      expectOk(await convert(xml, files)).moves.map((move) => move.path)
    const folder = {'/s': '/t', '/t/tpm2-00.permall': RAW, '/t/../tpm2-00.permall': RAW, '/t/other': RAW}
    expect(await targets(tpm('<source type="dir" path="/s"/>'), folder)).to.deep.equal(['/new/tpm/tpm2-00.permall'])
    expect(await targets(tpm('<source type="file" path="/s"/>'), {'/s': RAW})).to.deep.equal(['/new/tpm'])
  })
})

describe('the definition of a libvirt VM', () => {
  it('every device that the files of a libvirt VM do not cover is listed as left out', async () => {
    const devices = `${disk('/a', 'raw', '<encryption/>')}
      <disk type="block"><source dev="/dev/sdb"/><target dev="vdb"/></disk>
      <disk type="network"><source protocol="rbd"/><target dev="vdc"/></disk>
      <disk type="file" device="cdrom"><source file="/setup.iso"/></disk>
      <tpm><backend type="passthrough"/></tpm><tpm><backend type="emulator"><encryption secret="id"/></backend></tpm>
      <filesystem><source dir="/srv"/><target dir="media"/></filesystem>
      <hostdev type="usb"><source><vendor id="0x10c4"/><product id="0xea60"/><address device="7"/></source></hostdev>`
    const definition = expectOk(await parseDomain(domain(devices)))
    expect(leftOutOf(definition).map(({name}) => name)).to.deep.equal([
      'key of disk vda',
      'disk vdb',
      'disk vdc',
      'TPM',
      'key of the TPM state',
      'shared folder media',
      'host device usb 10c4:ea60',
    ])
    expect(rollbackLimitation(definition)?.text).to.contain('disk vdb is not an image file')
  })

  it('a libvirt VM with a host device gets no memory snapshot', async () => {
    const allows = async (devices: string) =>
      allowsInternalSnapshot(expectOk(await parseDomain(domain(disk('/a') + devices))))
    expect(await allows('')).to.equal(true)
    expect(await allows('<hostdev type="pci"/>')).to.equal(false)
    expect(await allows('<filesystem/>')).to.equal(false)
  })
})

describe('the guest agent of a libvirt VM', () => {
  let folder: string
  beforeEach(() => (folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-agent-'))))
  afterEach(() => fs.rmSync(folder, {recursive: true}))

  /** Runs a script with a virsh that gives these answers to `guest-exec` and `guest-exec-status`. */
  function execute(started: string, status = '') {
    const virsh = `#!/bin/sh\nread -r line; echo "$*" >>${folder}/argv; echo "$line" >>${folder}/stdin; echo "virsh # $line"
      case $line in *guest-exec-status*) echo '${status}' ;; *) echo '${started}' ;; esac`
    fs.writeFileSync(path.join(folder, 'virsh'), virsh, {mode: 0o755})
    const host = new LibvirtHost(undefined, new Programs({PATH: `${folder}:${process.env['PATH']}`}))
    return new GuestAgent(host, 'id', systemClock, new AbortController().signal).execute('token')
  }

  it('the guest agent gets a script on stdin, and returns its output', async () => {
    const output = await execute('{"return":{"pid":7}}', '{"return":{"exited":true,"exitcode":0,"out-data":"b2s="}}')
    expect(expectOk(output)).to.equal('ok')
    expect(fs.readFileSync(path.join(folder, 'stdin'), 'utf8')).to.contain(btoa('token'))
    expect(fs.readFileSync(path.join(folder, 'argv'), 'utf8')).not.to.contain(btoa('token'))
  })

  it('a failed script is distinguished from a refused shell and from a malformed reply', async () => {
    const killed = await execute('{"return":{"pid":7}}', '{"return":{"exited":true,"signal":9}}')
    expect(isShellRefused(expectErr(killed))).to.equal(false)
    const disabled = await execute('error: internal error: Command guest-exec has been disabled')
    expect(isShellRefused(expectErr(disabled))).to.equal(true)
    expect(expectErr(await execute('{"return":{"pid":"; destroy"}}')).message).to.contain('invalid answer')
  })
})
