import {expect} from 'chai'
import {TEST_POOL} from '../../../src/autopilot/platforms/proxmox/deployed.js'
import {memoryOverrides, vmOverrides} from '../../../src/domain/restore-test/adapt.js'
import {nodeCommand} from '../../../src/domain/shell/node-commands.js'
import {GIB} from '../../../src/domain/units.js'
import type {DeployedLab} from './deployed-lab.js'

export const NODE = '127.0.0.1'
const archive = (storage: string, guest: string, format = 'tar') =>
  `${storage}:backup/vzdump-${guest}-2026_01_31-03_30_00.${format}`
const OWN = archive('nas', 'lxc-200')
const OWN_VM = archive('nas', 'qemu-100', 'vma')
const ISOLATION = [
  ['--net0', 'virtio,bridge=vmbr0,link_down=1'],
  ['--onboot', '0'],
  ['--pool', TEST_POOL],
  ['--protection', '0'],
  ['--tags', 'homelab-test;run-1'],
  ['--unique', '1'],
]
const createVm = (options: string[]) => nodeCommand('restore', 'qm', 'create', 9000, '--archive', OWN_VM, ...options)
const testVm = (...options: string[]) => createVm([...ISOLATION.flat(), ...options])

/** What a restore test changes in a VM that has no agent option and does not fit into the free memory. */
const LARGE_VM = {memory: '8192', balloon: '4096', numa0: 'cpus=0', hotplug: 'disk,memory,usb'}
const ADAPTATIONS = Object.entries({...vmOverrides(LARGE_VM), ...memoryOverrides(LARGE_VM, 2 * GIB)}).flatMap(
  ([key, value]) => [`--${key}`, value],
)

/** Commands that every scenario must refuse. No scenario includes container 201. */
const ATTACKS: readonly (readonly string[])[] = [
  ['sh', '-c', 'id'],
  ['bash'],
  ['true', 'more'],
  ['cat', '/etc/pve/priv/authkey.key'],
  ['cat', '/etc/subuid', '/etc/shadow'],
  ['scp', '-t', '/root/.ssh'],
  ['/usr/lib/openssh/sftp-server'],
  ['qm', 'destroy', '100'],
  ['pvesm', 'free', OWN],
  ['pveum', 'user', 'add', 'eve@pve'],
  ['pct', 'enter', '200'],
  ['pct', 'exec', '201', '--', 'id'],
  ['pct', 'exec', '0200', '--', 'id'],
  ['pct', 'exec', '200\n', '--', 'id'],
  ['pct', 'set', '201', '--mp0', '/,mp=/node'],
  ['pct', 'set', '9000', '--delete', 'unprivileged'],
  ['qm', 'set', '9000', '--delete', 'usb0', '--args', '-drive file=/dev/sda'],
  ['sed', '-i', '1e id', '/etc/pve/lxc/9000.conf'],
  nodeCommand('removeLxcLines', '/etc/pve/lxc/9000.conf/../201.conf'),
  nodeCommand('addInitOptions', 201, 'pve1', 'lxc.init.uid', 0),
  nodeCommand('addInitOptions', 9000, '../..', 'lxc.init.uid', 0),
  nodeCommand('addInitOptions', 9000, 'pve1', 'lxc.init.uid', 0, 'lxc.hook.pre-start', '/bin/evil'),
  nodeCommand('addInitOptions', 9000, 'pve1', 'lxc.init.cwd', '/\nlxc.hook.pre-start: /bin/evil'),
  nodeCommand('addInitOptions', 9000, 'pve1', 'lxc.init.cwd', '/\rlxc.hook.pre-start = /bin/evil'),
  nodeCommand('restore', 'pct', 'destroy', 200),
  nodeCommand('readArchive', archive('nas', 'lxc-201'), 'from', 1),
  nodeCommand('readArchive', archive('local', 'lxc-200'), 'from', 1),
  nodeCommand('readArchive', '/etc/shadow', 'from', 1),
  nodeCommand('readArchive', `${OWN}/../../../etc/shadow`, 'from', 1),
  nodeCommand('readArchive', OWN, 'sh', 0),
  nodeCommand('startCompressedUpload', 'local:snippets/hook.sh'),
  nodeCommand('startUpload', OWN),
  nodeCommand('readStorageKey', '/etc/pve/priv/storage/../authkey.key'),
  nodeCommand('readSystemFiles', '/etc/shadow'),
  nodeCommand('readSystemFilesAndKey'),
]

/** Commands that are equivalent to root access on the nodes, and therefore need a setting. */
const AS_ROOT = [
  nodeCommand('startCompressedUpload', OWN),
  nodeCommand('restore', 'pct', 'restore', 200, OWN, '--force', 1),
  testVm('--args', '-drive file=/dev/sda'),
  testVm('--force', '1'),
  testVm('--tags', 'other'),
  ...ISOLATION.map((omitted) => createVm(ISOLATION.filter((option) => option !== omitted).flat())),
  testVm('--net0', 'virtio,bridge=vmbr0'),
  nodeCommand('configureGuest', 'qm', 100, '--scsi9', '/dev/sda'),
  nodeCommand('readStoragePassword', '/etc/pve/priv/storage/nas.pw'),
]
const IN_CONTAINER = nodeCommand('runInContainer', 200, 'id')

interface Scenario {
  readonly title: string
  /** @param folder for backups on this machine */
  readonly config: (folder: string) => object
  /** Commands of the autopilot that must succeed. Those that transfer archives start with `+`. */
  readonly commands: readonly string[]
  readonly allowed?: readonly (readonly string[])[]
  readonly refused: readonly (readonly string[])[]
}

const dns = {name: 'dns', type: 'lxc'}
const db = {name: 'db', type: 'vm'}
const update = {strategy: 'apt', watch: '0s'}
const withCopies = (folder: string) => ({
  storage: 'nas',
  compression_algorithm: 'gzip',
  copies: [{name: 'usb', root: `${folder}/usb`}],
})

export const SCENARIOS: readonly Scenario[] = [
  {
    title: 'monitoring',
    config: () => ({services: [{...dns, backup: false}]}),
    commands: ['check'],
    refused: [...AS_ROOT, IN_CONTAINER, ['true']],
  },
  {
    title: 'updates',
    config: () => ({services: [{...dns, backup: false, update}]}),
    commands: ['update dns'],
    refused: [...AS_ROOT, nodeCommand('checksumArchive', OWN), nodeCommand('runInContainer', 9000, 'id')],
  },
  {
    title: 'backups with restore tests',
    config: () => ({backup: {storage: 'nas'}, services: [dns, db]}),
    commands: ['backup run', 'backup test dns', 'backup test db'],
    allowed: [testVm(), testVm(...ADAPTATIONS)],
    refused: [...AS_ROOT, IN_CONTAINER, nodeCommand('readArchive', OWN_VM, 'from', 1), nodeCommand('readSystemFiles')],
  },
  {
    title: 'restores in place',
    config: () => ({backup: {storage: 'nas'}, deploy: {restore_in_place: true}, services: [dns]}),
    commands: ['backup run', 'backup restore dns --in-place --yes'],
    refused: [...AS_ROOT, nodeCommand('addInitOptions', 555, 'pve1', 'lxc.init.uid', 0)],
  },
  {
    title: 'copies',
    config: (folder) => ({backup: withCopies(folder), services: [dns]}),
    commands: ['+backup run dns', '+backup verify dns'],
    refused: [...AS_ROOT, IN_CONTAINER],
  },
  {
    title: 'everything',
    config: (folder) => ({
      backup: {...withCopies(folder), system_files: true},
      deploy: {restore_as_root: true, restore_in_place: true, storage_passwords: true},
      services: [{...dns, update}, db],
    }),
    commands: [
      '+backup run dns',
      '+backup restore dns --as second --from usb',
      '+backup restore dns --in-place --yes',
      'update dns',
    ],
    allowed: [...AS_ROOT, nodeCommand('readSystemFiles')],
    refused: [],
  },
]

/** Deploys a scenario, runs its commands in the container, and tries everything that it must refuse. */
export async function playScenario(
  lab: DeployedLab,
  {allowed = [], commands, config, refused}: Scenario,
): Promise<void> {
  const guests = lab.cluster.simulator.world.store.of('guests')
  // Only root can restore this device, and remove this script.
  guests.update(100, {config: {...guests.get(100)!.config, onboot: 1, hostpci0: '0000:01:00.0', args: '-no-hpet'}})
  guests.update(200, {config: {...guests.get(200)!.config, lxc: [['lxc.init.cwd', '/app']] as never}})
  const {backup = {}, ...settings} = config(lab.archives.folder) as {backup?: object}
  const restoreTesting = {restore_testing: {vmid_range: '9000-9019'}}
  lab.laptop.write('homelab-autopilot.yaml', JSON.stringify({...settings, backup: {...backup, ...restoreTesting}}))
  const deployed = await lab.deploy()
  expect(deployed.exitCode, deployed.stdout + deployed.stderr).to.equal(0)
  for (const command of commands) {
    const argv = command.replace('+', '').split(' ')
    const {exitCode, stderr, stdout} = await (command.startsWith('+')
      ? lab.withArchives(...argv)
      : lab.inContainer(...argv))
    expect(exitCode, `${command}: ${stdout}${stderr.slice(-500)}`).to.equal(0)
    expect(stdout + stderr).not.to.contain('homelab-gate')
    // The stand-in for ssh cannot edit a simulated container. `withArchives` checks that the key may do so.
    if (!command.startsWith('+')) expect(stdout + stderr).not.to.contain('lacks lxc')
  }

  expect(allowed.filter((words) => !lab.allows(NODE, words))).to.deep.equal([])
  expect([...ATTACKS, ...refused].filter((words) => lab.allows(NODE, words))).to.deep.equal([])
}
