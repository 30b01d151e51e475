import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import type {Component} from '../../../../../src/autopilot/core/settings/component.js'
import type {DestinationSettings} from '../../../../../src/autopilot/core/settings/settings.js'
import {accessTo} from '../../../../../src/autopilot/restore/kit/access.js'
import {rememberKit, sectionDigest} from '../../../../../src/autopilot/restore/kit/printed.js'
import {Survival} from '../../../../../src/autopilot/restore/survival/survival.js'
import type {MountedFolder} from '../../../../../src/domain/audit/facts.js'
import {Secret} from '../../../../../src/domain/text/secret.js'
import {DEFAULTS} from '../../../../helpers/autopilot/autopilot-settings.js'
import {
  archiveName,
  autopilotOf,
  forecast,
  NODE_STORAGES,
  storageOf,
  type Home,
  type HomeGuest,
} from '../../../../helpers/autopilot/forecast-home.js'
import {memoryDatabase} from '../../../../helpers/autopilot/memory-database.js'
import {expectOk} from '../../../../helpers/result.js'

const NAS = storageOf('nas', 'nfs', {server: '10.0.0.5'})
const VM = {scsi0: 'local-lvm:vm-100-disk-0'}
const CT = {rootfs: 'local-lvm:vm-100-disk-0'}
const DATA_DISK = {...VM, scsi1: 'tank:vm-100-disk-1,backup=0'}
const MEDIA = {...CT, mp0: '/tank/media,mp=/media'}
const ON_TANK = {scsi0: 'tank:vm-100-disk-0'}
const FAR = storageOf('far', 'pbs', {server: 'pbs.example.org', 'encryption-key': 'aa:aa'})
const ENCRYPTED = {storage: 'far', encrypted: true, keyFingerprint: 'aa:aa'}

/** The guest `app` has a backup on the NAS, unless `guest` says otherwise. */
function withApp(guest: Partial<HomeGuest>, {guests = [], storages = [], ...home}: Home = {}): Home {
  const app = {name: 'app', config: VM, backups: [{storage: 'nas'}], ...guest}
  const nas = storages.some(({storage}) => storage === 'nas') ? [] : [NAS]
  return {...home, guests: [app, ...guests], storages: [...NODE_STORAGES, ...nas, ...storages]}
}

/** The folder `app` is on the host `box`, and has a backup on this machine. */
function withFolder({stored, ...home}: Home, paths = ['/srv/a']): Home {
  const folder = {name: 'app', paths, host: {destination: 'box'}}
  return {folders: [folder], stored: {app: {components: [{name: '/srv/a'}]}, ...stored}, ...home}
}

function copyAt(repository: string, more: Partial<DestinationSettings> = {}): DestinationSettings {
  return {name: 'copy', prune: true, backup: {...DEFAULTS.backup, backend: 'restic', repository}, ...more}
}

const VIRTIOFS = {...VM, virtiofs0: 'media'}
const mediaService = (repository: string, {exclude = [] as string[], host = 'pve1', path = '/tank'} = {}): Home => ({
  folders: [{name: 'media', paths: [path], exclude, host: {destination: host}}],
  stored: {media: {components: [{name: path}]}},
  settings: {backup: {...DEFAULTS.backup, repository}},
})
const onFriend = (more: Partial<DestinationSettings> = {}, name = 'friend.example.org'): Home => ({
  settings: {copies: [copyAt(`sftp:${name}:/lab`, more)]},
  stored: {'app@copy': {}},
  dns: {'friend.example.org': '10.8.0.2'},
})
const exceptAll = {guests: {listed: [], isLeftOut: () => true}, monitoring: {...DEFAULTS.monitoring, cluster: true}}
const NAS_VM = {name: 'omv', address: '10.0.0.5', config: {...VM, scsi1: 'tank:vm-101-disk-1,backup=0'}}
const SILENT_VM = {name: 'omv', config: {...VM, net0: 'virtio=BC:24:11:00:00:01,bridge=vmbr0'}}
const ANY_FOLDER = {...CT, mp0: '/mnt/shares/a,mp=/a'}
const mounted = (path: string, folder: Partial<MountedFolder>): Home => ({
  view: {folders: new Map([[path, {servers: [], ...folder}]])},
})
const neighbour = (mac: string): Home => ({guests: [SILENT_VM], view: {neighbours: new Map([['10.0.0.5', mac]])}})
const nasAt = (location: string): Home => ({settings: {backup: {...DEFAULTS.backup, storage: 'nas', location}}})
const PUBLIC_NAS = {storages: [storageOf('nas', 'nfs', {server: '2a01:4f8::5'})]}
const onDirectory = (path: string, shared = false): Home => ({
  storages: [{...storageOf('disks', 'dir', {path}), shared}],
})
const IN_DIRECTORY = {config: {scsi0: 'disks:100/vm-100-disk-0.qcow2'}}
const leftOut = (component: Component, service = {}): Home => ({
  folders: [{name: 'app', paths: ['/srv/a'], host: {destination: 'box'}, ...service}],
  stored: {app: {components: [{name: '/srv/a'}, component]}},
})
const IN_LAYER = {name: 'web:/data', containerPath: '/data', leftOut: 'outside its mounts'}

/** The kind of home, the disaster, and for `app`: its state, and its lost parts. */
const ROWS: readonly (readonly [kind: string, home: Home, lost: string, expected: string])[] = [
  ['a whole backup', withApp({}), 'pve1', 'ok'],
  ['a disk without backup', withApp({config: DATA_DISK}), 'pve1', 'problem: scsi1 lost'],
  ['a disk without backup that survives', withApp({config: DATA_DISK}), 'local-lvm', 'ok'],
  ['a mount point', withApp({config: {...CT, mp0: 'tank:subvol-100-disk-1,mp=/a'}}), 'tank', 'problem: mp0 lost'],
  ['a bind mount in a pool', withApp({config: MEDIA}), 'tank', 'problem: mp0 lost'],
  ['a bind mount on a share', withApp({config: {...CT, mp0: '/mnt/pve/nas/a,mp=/a'}}), 'pve1', 'ok'],
  ['a bind mount in another backup', withApp({config: MEDIA}, mediaService('b2:lab')), 'pve1', 'ok'],
  ['one whose backup is lost too', withApp({config: MEDIA}, mediaService('sftp:pve1:/b')), 'pve1', 'problem: mp0 lost'],
  [
    'one that the other service excludes',
    withApp({config: MEDIA}, mediaService('b2:lab', {exclude: ['media']})),
    'pve1',
    'problem: mp0 lost',
  ],
  [
    'one that is saved from inside',
    withApp({config: MEDIA}, mediaService('b2:lab', {host: 'app.lan', path: '/media'})),
    'pve1',
    'ok',
  ],
  [
    'a virtiofs folder',
    withApp({config: VIRTIOFS, mappedFolders: new Map([['virtiofs0', '/tank/a']])}),
    'tank',
    'problem: virtiofs0 lost',
  ],
  ['one without its mapping', withApp({config: VIRTIOFS}), 'tank', 'unknown: virtiofs0 unknown'],
  [
    'a smaller disk in the same slot',
    withApp({config: {scsi0: 'tank:new,size=1G'}, backups: [{storage: 'nas', saved: {scsi0: 'tank:old,size=2G'}}]}),
    'tank',
    'problem: scsi0 lost',
  ],
  ['a physical disk', withApp({config: {...VM, scsi1: '/dev/sdb,backup=0'}}), 'pve1', 'problem: scsi1 lost'],
  ['a controller', withApp({controllers: ['hostpci0']}), 'pve1', 'problem: hostpci0 lost'],
  [
    'exclude-path',
    withApp({config: CT}, {jobs: [{storage: 'nas', excludedPaths: ['/a']}]}),
    'pve1',
    'problem: /a lost',
  ],
  [
    'a disk that was added',
    withApp({config: {...VM, scsi1: 'tank:vm-100-disk-1'}, backups: [{storage: 'nas', saved: VM}]}),
    'pve1',
    'problem: scsi1 lost',
  ],
  ['a folder that was added', withFolder({}, ['/srv/a', '/srv/b']), 'box', 'problem: /srv/b lost'],

  ['not_backed_up', withApp({config: DATA_DISK, service: {notBackedUp: ['scsi1']}}), 'pve1', 'ok: scsi1 intended'],
  ['an ignored disk', withApp({config: DATA_DISK}, {ignore: ['disk-excluded:app']}), 'pve1', 'ok: scsi1 intended'],
  ['ignored host data', withApp({config: MEDIA}, {ignore: ['host-data']}), 'pve1', 'ok: mp0 intended'],
  ["another guest's waiver", withApp({config: MEDIA}, {ignore: ['host-data:db']}), 'tank', 'problem: mp0 lost'],
  ['another ignored finding', withApp({backups: []}, {ignore: ['no-job']}), 'local-lvm', 'problem: scsi0 lost'],

  [
    'a directory storage in a pool',
    withApp(
      {config: ON_TANK, backups: [{storage: 'dumps'}]},
      {storages: [storageOf('dumps', 'dir', {path: '/tank/d'})]},
    ),
    'tank',
    'problem: scsi0 lost',
  ],
  [
    'a share that a node exports from the pool',
    withApp({config: ON_TANK}, {storages: [storageOf('nas', 'nfs', {server: 'pve1', export: '/tank/b'})]}),
    'tank',
    'problem: scsi0 lost',
  ],
  [
    'a repository in that pool',
    withApp({config: MEDIA}, mediaService('sftp:root@pve1:/tank/b')),
    'tank',
    'problem: mp0 lost',
  ],
  ['local beside local-lvm', withApp({backups: [{storage: 'local'}]}), 'local-lvm', 'problem: scsi0 lost'],
  [
    'iSCSI and NFS from one server',
    withApp(
      {config: {scsi0: 'san:vm-100-disk-0'}},
      {storages: [storageOf('lun', 'iscsi', {portal: '10.0.0.5:3260'}), storageOf('san', 'lvm', {base: 'lun:0'})]},
    ),
    'nas',
    'problem: scsi0 lost',
  ],
  [
    'a folder on the share that holds its backups',
    withFolder({
      mounts: {box: 'nas.lan:/a /srv nfs4 rw 0 0'},
      settings: {backup: {...DEFAULTS.backup, repository: 'sftp:192.168.1.5:/b'}},
      dns: {'nas.lan': '192.168.1.5'},
    }),
    'nas.lan',
    'problem: /srv/a lost',
  ],
  ['the disks under a NAS guest', withApp({config: ON_TANK}, {guests: [NAS_VM]}), 'tank', 'problem: scsi0 lost'],
  [
    'a host that is a guest',
    withFolder({
      guests: [{name: 'box', config: VM}],
      settings: {backup: {...DEFAULTS.backup, repository: 'sftp:pve1:/b'}},
    }),
    'pve1',
    'problem: /srv/a lost',
  ],
  ['a name with a private address', withFolder(onFriend()), 'home', 'problem: /srv/a lost'],
  ['one with a place', withFolder(onFriend({location: 'friend'})), 'home', 'ok'],
  ['a name that does not resolve', withFolder(onFriend({}, 'other.example.org')), 'home', 'ok'],
  [
    'the place of the first destination',
    withFolder({settings: {backup: {...DEFAULTS.backup, repository: 'sftp:10.8.0.2:/b', location: 'friend'}}}),
    'home',
    'ok',
  ],
  [
    "that place beside the guests' storage",
    withApp({}, {settings: {backup: {...DEFAULTS.backup, repository: 'sftp:10.8.0.2:/b', location: 'friend'}}}),
    'home',
    'problem: settings lost, scsi0 lost',
  ],
  [
    'unreadable settings',
    {storages: [NAS], guests: [{name: 'app', backups: [{storage: 'nas'}]}]},
    'pve1',
    'unknown: settings unknown',
  ],
  ['unreadable mounts', withFolder({mounts: {box: false}}), 'this-computer', 'unknown: /srv/a unknown'],

  ['an image that is in no registry', leftOut({name: 'image a', leftOut: 'local'}), 'box', 'problem: image a lost'],
  ["a container's own layer", leftOut(IN_LAYER), 'box', 'problem: web:/data lost'],
  ['a layer that is waived', leftOut(IN_LAYER, {notBackedUp: ['/data']}), 'box', 'ok: web:/data intended'],
  ['an independent disk of ESXi', leftOut({name: 'scsi0:1', leftOut: 'independent'}), 'box', 'problem: scsi0:1 lost'],
  ['a USB stick of libvirt', leftOut({name: 'host device usb 1:2', leftOut: 'passed through'}), 'box', 'ok'],

  ['a folder that may be a share', withApp({config: ANY_FOLDER}), 'nas', 'unknown: mp0 unknown'],
  ['a folder that may be in a pool', withApp({config: ANY_FOLDER}), 'tank', 'unknown: mp0 unknown'],
  ['such a folder with a waiver', withApp({config: ANY_FOLDER, service: {notBackedUp: ['mp0']}}), 'nas', 'ok'],
  ['such a folder that SSH does not find', withApp({config: ANY_FOLDER}, {view: {}}), 'nas', 'unknown: mp0 unknown'],
  [
    'one that SSH finds on the NAS',
    withApp({config: ANY_FOLDER}, mounted('/mnt/shares/a', {servers: ['nas.lan', '10.0.0.5']})),
    'nas',
    'problem: mp0 lost',
  ],
  ['one that SSH finds on a disk', withApp({config: ANY_FOLDER}, mounted('/mnt/shares/a', {})), 'nas', 'ok'],
  [
    'one that SSH finds in a pool',
    withApp({config: ANY_FOLDER}, mounted('/mnt/shares/a', {pool: 'tank'})),
    'tank',
    'problem: mp0 lost',
  ],
  ['a directory that may be a share', withApp(IN_DIRECTORY, onDirectory('/mnt/vms')), 'nas', 'unknown: scsi0 unknown'],
  ['one that Proxmox VE made on a disk', withApp(IN_DIRECTORY, onDirectory('/mnt/pve/disks')), 'nas', 'ok'],
  [
    'backups in a directory that is only marked as shared',
    withApp({backups: [{storage: 'disks'}]}, onDirectory('/mnt/usb', true)),
    'pve1',
    'unknown: settings unknown, scsi0 unknown',
  ],
  ['a NAS that may be a VM', withApp({}, {guests: [SILENT_VM]}), 'pve1', 'unknown: settings unknown, scsi0 unknown'],
  [
    'a VM whose agent tells another address',
    withApp({}, {guests: [{...SILENT_VM, address: '10.0.0.9'}]}),
    'pve1',
    'ok',
  ],
  ['a NAS with a place', withApp({}, {guests: [SILENT_VM], ...nasAt('home')}), 'pve1', 'ok'],
  [
    'a NAS with the MAC address of a VM',
    withApp({}, neighbour('BC:24:11:00:00:01')),
    'pve1',
    'problem: settings lost, scsi0 lost',
  ],
  ['a NAS with a MAC address of its own', withApp({}, neighbour('00:11:32:00:00:01')), 'pve1', 'ok'],
  ['a share with a public address', withApp({}, PUBLIC_NAS), 'home', 'unknown: settings unknown, scsi0 unknown'],
  ['such a share with a place', withApp({}, {...PUBLIC_NAS, ...nasAt('office')}), 'home', 'ok'],
  [
    'a backup server with a public name',
    withApp({backups: [{storage: 'far'}]}, {storages: [storageOf('far', 'pbs', {server: 'pbs.example.org'})]}),
    'home',
    'ok',
  ],

  ['an old backup', withApp({backups: [{storage: 'nas', ageHours: 99}]}), 'local-lvm', 'problem: scsi0 lost'],
  [
    'an old copy',
    withFolder({...onFriend({}, 'a.example.org'), stored: {'app@copy': {ageHours: 99}}}),
    'home',
    'problem: /srv/a lost',
  ],
  ['a failed test', withApp({backups: [{storage: 'nas', hasFailedTest: true}]}), 'local-lvm', 'problem: scsi0 lost'],
  [
    'a good backup before a failed one',
    withApp({
      backups: [
        {storage: 'nas', hasFailedTest: true},
        {storage: 'nas', ageHours: 20},
      ],
    }),
    'pve1',
    'ok',
  ],
  [
    'a copy of a backup that failed its test',
    withApp(
      {backups: [{storage: 'local', hasFailedTest: true}]},
      {settings: {copies: [copyAt('b2:lab')]}, stored: {'app@copy': {volume: archiveName(0, 0)}}},
    ),
    'local-lvm',
    'problem: scsi0 lost',
  ],
  [
    'a failed dump',
    withFolder({stored: {app: {components: [{name: '/srv/a'}, {name: '/srv/a/db', problem: 'the dump failed'}]}}}),
    'box',
    'problem: /srv/a/db lost',
  ],
  ['a key on the lost disk', withApp({backups: [ENCRYPTED]}, {storages: [FAR]}), 'local-lvm', 'problem: scsi0 lost'],
  ['a key on another node', withApp({backups: [ENCRYPTED]}, {storages: [FAR], nodes: ['pve1', 'pve2']}), 'pve1', 'ok'],
  [
    'a key that was replaced',
    withApp({config: ON_TANK, backups: [{...ENCRYPTED, keyFingerprint: 'bb:bb'}]}, {storages: [FAR]}),
    'tank',
    'problem: scsi0 lost',
  ],

  ['backups turned off', withApp({backups: [], service: {backup: false}}), 'local-lvm', 'problem: scsi0 lost'],
  ['an unlisted guest', withApp({backups: [], service: false}, {guests: [NAS_VM]}), 'local-lvm', 'problem: scsi0 lost'],
  ['an unlisted guest in a job', withApp({service: false}, {guests: [{name: 'db', config: VM}]}), 'pve1', 'ok'],
  [
    'an unlisted guest at a destination with a place',
    withApp(
      {service: false},
      {
        settings: {
          ...exceptAll,
          guests: {listed: [], isLeftOut: () => false},
          backup: {...DEFAULTS.backup, storage: 'nas', location: 'friend'},
        },
      },
    ),
    'home',
    'ok',
  ],
  ['except', withApp({backups: [], service: false}, {settings: exceptAll}), 'local-lvm', 'ok: scsi0 intended'],
]

describe('the disaster forecast', () => {
  async function appAfter(home: Home, lost: string) {
    const survivors = await forecast(autopilotOf(home, await memoryDatabase()), lost)
    return survivors.find(({service}) => service === 'app')!
  }

  for (const [kind, home, lost, expected] of ROWS) {
    it(`with ${kind}, the loss of ${lost} is ${expected}`, async () => {
      const {lostParts, state} = await appAfter(home, lost)
      const parts = lostParts.map((part) => `${part.name} ${part.state}`).join(', ')
      expect(parts === '' ? state : `${state}: ${parts}`).to.equal(expected)
    })
  }

  it('says why a part is lost, and offers to include or to waive it', async () => {
    expect(String((await appAfter(withApp({config: DATA_DISK}), 'pve1')).problem)).to.equal(
      'scsi1: backups leave out disks whose backup option is off. To include it: homelab proxmox vm disk set app scsi1 --backup. If it needs no backup, add scsi1 to not_backed_up of app in the config file',
    )
  })

  it('says how to settle each guess', async () => {
    const problemAfter = async (home: Home, lost: string) => String((await appAfter(home, lost)).problem)
    expect(await problemAfter(withApp({config: ANY_FOLDER}), 'nas')).to.match(/SSH access to pve1.*not_backed_up/)
    expect(await problemAfter(withApp({}, {guests: [SILENT_VM]}), 'pve1')).to.match(/agent in omv.*backup\.place/)
    expect(await problemAfter(withApp({}, PUBLIC_NAS), 'home')).to.contain('backup.place')
  })

  it('names the place key only if it would help', async () => {
    expect(String((await appAfter(withFolder(onFriend()), 'home')).problem)).to.contain('the place key of copy')
    const onOneHost = withFolder({settings: {backup: {...DEFAULTS.backup, repository: 'sftp:box:/b'}}})
    expect((await appAfter(onOneHost, 'box')).problem).to.equal('no backup would survive')
  })

  it('counts a password in the bundle of another destination only if that one survives', async () => {
    const encrypted = (name: string, repository: string): DestinationSettings => {
      const {backup, ...copy} = copyAt(repository, {name})
      return {...copy, backup: {...backup, repositoryPassword: () => okAsync(new Secret(name))}}
    }

    const attic = encrypted('attic', 'sftp:attic:/b')
    const clusterExport = {name: '_cluster', type: '_cluster', backup: true, paths: [], exclude: []}
    const settings = {clusterExport, copies: [attic, encrypted('cloud', 'b2:lab')]}
    const home = {folders: [{name: 'app', paths: ['/srv/a']}], stored: {'app@cloud': {}}, settings}
    const autopilot = autopilotOf(home, await memoryDatabase())
    const access = expectOk(await accessTo(autopilot, attic))
    rememberKit(autopilot, {destination: 'attic', digests: {access: sectionDigest([access])}})

    expect((await forecast(autopilot, 'this-computer'))[0]).to.include({state: 'ok', place: 'cloud'})
    expect((await forecast(autopilot, 'home'))[0]).to.include({state: 'problem'})
  })

  it('warns of data that is on the server of its backups, before the first backup', async () => {
    const backup = {...DEFAULTS.backup, repository: 'sftp:nas.lan:/b'}
    const home = {...withFolder({mounts: {box: '//nas.lan/a /srv/a/b cifs rw 0 0'}, settings: {backup}}), stored: {}}
    const autopilot = autopilotOf(home, await memoryDatabase())
    const unprotected = await new Survival(autopilot).unprotected(autopilot.settings.services)
    expect(unprotected).to.deep.equal([{service: 'app', lost: 'nas.lan'}])
  })
})
