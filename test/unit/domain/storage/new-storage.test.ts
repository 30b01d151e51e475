import {expect} from 'chai'
import type {StorageDefinition} from '../../../../src/domain/storage/definition.js'
import {
  checkNewStorage,
  matchesDefinition,
  matchesStorageValue,
  type StorageValues,
} from '../../../../src/domain/storage/new-storage.js'
import {STORAGE_TYPES, storageTypeOf, type StorageTypeName} from '../../../../src/domain/storage/types.js'
import {optionKind} from '../../../../src/simulator/storage/options.js'
import {expectOk} from '../../../helpers/result.js'

const problem = (type: StorageTypeName, values: StorageValues, storage = 'new') =>
  checkNewStorage({storage, type, values}).match(
    () => 'fine',
    ({message}) => message,
  )

describe('a new storage', () => {
  it('a storage name must be a valid volume ID prefix', () => {
    for (const name of ['a1', 'local-lvm', 'nas.2', 'a_b']) {
      expect(problem('dir', {path: '/srv'}, name), name).to.equal('fine')
    }

    for (const name of ['a', '1a', 'a-', 'a b', 'ä1', 'a:b', '']) {
      expect(problem('dir', {path: '/srv'}, name), name).to.contain('invalid storage name')
    }
  })

  it('a new storage needs the settings of its type', () => {
    expect(problem('lvmthin', {vgname: 'pve'})).to.equal('missing --thinpool')
    expect(problem('pbs', {})).to.equal('missing --server and --datastore')
    expect(problem('rbd', {})).to.equal('fine')
  })

  it('a storage accepts only the content types of its type', () => {
    expect(problem('dir', {path: '/srv', content: 'iso,vztmpl,import'})).to.equal('fine')
    expect(problem('zfspool', {pool: 'tank', content: 'images,backup'})).to.contain('invalid content type "backup"')
    expect(problem('cephfs', {content: 'images'})).to.contain('invalid content type "images"')
    expect(problem('iscsi', {portal: 'nas', target: 'iqn.x', content: 'none'})).to.equal('fine')
    expect(problem('nfs', {server: 'nas', export: '/x', content: 'none'})).to.contain('invalid content type "none"')
    expect(problem('dir', {path: '/srv', content: 'none,iso'})).to.equal(
      '"none" cannot be combined with other content types',
    )
    expect(problem('dir', {path: '/srv', content: ''})).to.equal('missing content type')
  })

  it("a new storage is sent in Proxmox VE's format", () => {
    const wrong: [StorageTypeName, StorageValues, string][] = [
      ['dir', {path: 'srv'}, 'path'],
      ['dir', {path: '/srv/a b'}, 'path'],
      ['nfs', {server: 'nas:/x', export: '/x'}, 'server'],
      ['nfs', {server: 'nas', export: 'x'}, 'export'],
      ['lvm', {vgname: 'a/b'}, 'vgname'],
      ['lvm', {vgname: 'vg', base: 'lun'}, 'base'],
      ['zfspool', {pool: 'tank', blocksize: '16 KiB'}, 'blocksize'],
      ['iscsi', {portal: 'nas:port', target: 'iqn.x'}, 'portal'],
      ['pbs', {server: 'pbs', datastore: 'main', fingerprint: 'AA:BB'}, 'fingerprint'],
      ['dir', {path: '/srv', bwlimit: 'backup=1'}, 'bwlimit'],
    ]
    for (const [type, values, option] of wrong) {
      expect(problem(type, values), option).to.match(new RegExp(`^invalid ${option} `))
    }

    const addresses = ['nas', 'nas.lan', '192.0.2.20', '2001:db8::20']
    for (const server of addresses) expect(problem('nfs', {server, export: '/x'}), server).to.equal('fine')

    expect(problem('dir', {path: '/srv', bwlimit: 'restore=102400,move=0.5'})).to.equal('fine')
  })

  it('a storage fingerprint is normalized for Proxmox VE', () => {
    const {values} = expectOk(
      checkNewStorage({
        storage: 'pbs',
        type: 'pbs',
        values: {server: 'pbs', datastore: 'main', fingerprint: 'ab'.repeat(32)},
      }),
    )
    expect(values['fingerprint']).to.equal(Array.from({length: 32}, () => 'AB').join(':'))
  })

  it('backup retention is refused on a storage without backups', () => {
    expect(problem('dir', {path: '/srv', 'prune-backups': 'keep-last=1'})).to.contain('needs the content type backup')
    expect(problem('pbs', {server: 'a1', datastore: 'main', 'prune-backups': 'keep-last=1'})).to.equal('fine')
  })

  it('a storage with an equivalent definition counts as existing', () => {
    const definition: StorageDefinition = {
      storage: 'nas',
      type: 'nfs',
      content: ['iso', 'backup'],
      shared: true,
      enabled: true,
      nodes: ['pve1', 'pve2'],
      options: {server: 'nas', export: '/x', path: '/mnt/pve/nas'},
    }
    const values = {server: 'nas', export: '/x', content: 'backup,iso', nodes: 'pve2,pve1'}
    expect(matchesDefinition(definition, {type: 'nfs', values})).to.equal(true)
    for (const other of [{export: '/y'}, {content: 'iso'}, {nodes: 'pve1'}, {disable: true}, {options: 'soft'}]) {
      expect(matchesDefinition(definition, {type: 'nfs', values: {...values, ...other} as StorageValues})).to.equal(
        false,
      )
    }

    expect(matchesDefinition(definition, {type: 'cifs', values: {}})).to.equal(false)
  })

  it('storage options with default values may be omitted', () => {
    const definition: StorageDefinition = {
      storage: 'disk',
      type: 'dir',
      content: [],
      shared: false,
      enabled: true,
      options: {path: '/x', is_mountpoint: 1, preallocation: 'off'},
    }
    for (const [option, value, same] of [
      ['is_mountpoint', true, true],
      ['is_mountpoint', '1', true],
      ['is_mountpoint', false, false],
      ['mkdir', false, true],
      ['sparse', '0', true],
      ['sparse', '1', false],
      ['bwlimit', '0', false],
      ['shared', 0, true],
      ['shared', 1, false],
      ['shared', '1', false],
      ['disable', '0', true],
      ['disable', 1, false],
      ['content', 'none', true],
      ['nodes', '', true],
      ['nodes', 'pve1', false],
    ] as const) {
      expect(matchesStorageValue(definition, option, value), `${option} ${value}`).to.equal(same)
    }
  })
})

describe('types of storages', () => {
  for (const name of STORAGE_TYPES) {
    it(`${name} has the options that a server takes, fixed and changeable`, () => {
      const type = storageTypeOf(name)!
      for (const option of type.required) expect(optionKind(name, option), option).to.be.oneOf(['fixed', 'required'])

      for (const option of type.fixed) expect(optionKind(name, option), option).to.be.oneOf(['fixed', 'optional'])

      for (const option of [...type.changeable, ...type.secret].filter((key) => !type.required.includes(key))) {
        expect(optionKind(name, option), option).to.be.oneOf(['optional', 'fixed'])
      }

      expect(type.content).to.include.members([...type.defaultContent])
    })
  }
})
