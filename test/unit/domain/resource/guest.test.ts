import fs from 'node:fs'
import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import type {Guest, GuestType} from '../../../../src/domain/guest.js'
import {numbersAsText} from '../../../../src/domain/resource/fields.js'
import {desiredFrom, mistakesIn, schemaOf, toDocument} from '../../../../src/domain/resource/format.js'
import {diskToFile, isSlot} from '../../../../src/domain/resource/guest/disks.js'
import {parseNet} from '../../../../src/domain/resource/guest/nets.js'
import type {Document} from '../../../../src/domain/resource/resource.js'
import {applyPatch, type Settings} from '../../../../src/domain/resource/settings.js'
import type {Pve} from '../../../../src/repositories/pve.js'
import {ReleaseSchema, ClusterReader} from '../../../../src/repositories/resource/reader.js'
import {guestComparer, readState} from '../../../../src/services/resource/guest/read.js'
import {resourceKindOf} from '../../../../src/services/resource/stages.js'
import {expectOk} from '../../../helpers/result.js'

interface Recorded {
  readonly type: GuestType
  readonly config: Record<string, unknown>
}

const kindFor = (type: GuestType) => resourceKindOf({kind: type === 'qemu' ? 'vm' : 'lxc'})

function patchOf(type: GuestType, document: Document, present: Settings) {
  return desiredFrom(kindFor(type), {vmid: '100', ...document})[0]!.patch(present)
}

describe('the file format of guests', () => {
  it('describes configurations recorded on real servers without loss', async () => {
    const lines = fs.readFileSync('test/fixtures/recorded-guest-configs.jsonl', 'utf8').trim().split('\n')
    const odd = JSON.parse(fs.readFileSync('test/fixtures/odd-guests.json', 'utf8')) as {guests: Recorded[]}
    const api = new ReleaseSchema('9.2')
    for (const {config, type} of [...lines.map((line) => JSON.parse(line) as Recorded), ...odd.guests]) {
      const request = (_method: string, path: string) => okAsync({data: path.endsWith('/config') ? config : {}})
      const reader = new ClusterReader({connection: {request}} as unknown as Pve, api)
      const guest: Guest = {vmid: 100, type, node: 'pve1', status: 'stopped', template: false, tags: []}
      const {settings} = expectOk(await readState(reader, guest))
      const canonical = expectOk(await guestComparer(reader, type))
      const kind = kindFor(type)
      const text = JSON.stringify({kind: kind.kind, vmid: 100, ...toDocument(kind, settings)}, numbersAsText)
      const document = JSON.parse(text) as Document
      expect(text).not.to.match(/-disk-\d|\*{10}|vmgenid|digest|homelab:/)
      expect(schemaOf(kind).safeParse(document).error, text).to.equal(undefined)
      expect(mistakesIn(kind, document), text).to.deep.equal([])

      const adopted = applyPatch(settings, patchOf(type, document, settings))
      const created = applyPatch({}, patchOf(type, document, {}))
      expect(created).to.have.keys(Object.keys(settings))
      for (const [key, value] of Object.entries(settings)) {
        expect(canonical(key, adopted[key]), key).to.equal(canonical(key, value))
        if (isSlot(type, key)) {
          expect(diskToFile(type, key, created[key]!)).to.deep.equal(diskToFile(type, key, value))
        } else if (key.startsWith('net')) {
          expect(parseNet(created[key]).set('type', '')).to.deep.equal(parseNet(value).set('type', ''))
        } else {
          expect(created[key], key).to.deep.equal(value)
        }
      }
    }
  })

  const merges: [string, GuestType, Document, Settings, Record<string, string | null>][] = [
    [
      'a size that the storage has rounded up',
      'qemu',
      {disks: {scsi0: {size: '10MiB'}}},
      {scsi0: 's:vm-1-disk-0,size=12M'},
      {scsi0: 's:vm-1-disk-0,size=12M'},
    ],
    [
      'another ISO image',
      'qemu',
      {disks: {ide2: {volume: 's:iso/b.iso'}}},
      {ide2: 's:iso/a.iso,media=cdrom,size=1M'},
      {ide2: 's:iso/b.iso,media=cdrom'},
    ],
    [
      'a machine type whose version is pinned',
      'qemu',
      {machine: 'q35'},
      {machine: 'pc-q35-9.0'},
      {machine: 'pc-q35-9.0'},
    ],
    ['the agent with options', 'qemu', {agent: false}, {agent: 'enabled=1,type=isa'}, {agent: '0,type=isa'}],
    [
      'a removed cloud-init address',
      'qemu',
      {cloudInit: {ip: null}},
      {ipconfig0: 'ip=192.0.2.5/24,gw=192.0.2.1,ip6=auto'},
      {ipconfig0: 'ip6=auto'},
    ],
    [
      'a default bridge next to a list of interfaces',
      'qemu',
      {bridge: 'vmbr1', nets: ['vmbr2']},
      {net0: 'virtio=BC:24:11:00:00:01,bridge=vmbr2'},
      {},
    ],
    [
      'DHCP instead of a static address',
      'lxc',
      {ip: 'dhcp'},
      {net0: 'name=eth0,gw=192.0.2.1,ip=192.0.2.5/24'},
      {net0: 'name=eth0,ip=dhcp'},
    ],
    [
      'features next to nesting',
      'lxc',
      {features: ['fuse']},
      {features: 'keyctl=1,nesting=1'},
      {features: 'fuse=1,nesting=1'},
    ],
  ]
  for (const [title, type, document, present, expected] of merges) {
    it(`merges ${title} into the present value`, () => {
      expect(patchOf(type, document, present)).to.deep.equal(expected)
    })
  }

  it('reports keys that would bypass the rules for disks and interfaces', () => {
    const document = {
      name: '101',
      options: {scsi0: 's:8', unused0: null, delete: 'scsi0', cipassword: '**********', vmgenid: '1'},
      disks: {unused1: null, scsi1: {serial: 'a,file=/dev/sda'}, scsi2: {volume: 's:8'}, scsi3: {size: null}},
      nets: {net0: {mac: null}},
    }
    expect(mistakesIn(kindFor('qemu'), document).map(({path}) => path.join('.'))).to.have.members([
      'name',
      ...Object.keys(document.options).map((key) => `options.${key}`),
      'disks.unused1',
      'disks.scsi1.serial',
      'disks.scsi2.volume',
      'disks.scsi3.size',
      'nets.net0.mac',
    ])
  })
})
