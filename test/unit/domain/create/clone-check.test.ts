import {expect} from 'chai'
import type {ClusterResources} from '../../../../src/domain/cluster/resources.js'
import {cloneObstacle, type CloneFacts} from '../../../../src/domain/create/clone-check.js'
import type {Guest} from '../../../../src/domain/guest.js'

const storage = (name: string, node: string, more = {}) => ({
  storage: name,
  node,
  available: true,
  shared: name === 'nas',
  content: ['images', 'rootdir'],
  ...more,
})
const resources: ClusterResources = {
  guests: [],
  nodes: [
    {node: 'a', status: 'online'},
    {node: 'b', status: 'online'},
    {node: 'off', status: 'offline'},
  ],
  storages: [
    ...['a', 'b'].flatMap((node) => [storage('fast', node), storage('nas', node)]),
    storage('only-a', 'a', {shared: true}),
    storage('iso', 'a', {content: ['iso', 'images']}),
    storage('off', 'a', {available: false}),
  ],
}
const vm: Guest = {vmid: 100, name: 'web', type: 'qemu', node: 'a', status: 'stopped', template: false, tags: []}
const container: Guest = {...vm, vmid: 200, name: 'dns', type: 'lxc'}

describe('a clone', () => {
  const cases: readonly [
    title: string,
    why: string | undefined,
    question: Partial<CloneFacts>,
    guest?: Partial<Guest>,
  ][] = [
    ['of a stopped VM', undefined, {}],
    ['of a running VM', undefined, {}, {status: 'running'}],
    ['linked to a template', undefined, {linked: true}, {template: true}],
    ['linked to no template', 'not-a-template', {linked: true}],
    ['linked, and on another storage', 'usage', {linked: true, storage: 'nas'}, {template: true}],
    ['of a running VM with a TPM', 'is-running', {config: {tpmstate0: 'nas:v'}}, {status: 'running'}],
    ['of a stopped VM with a TPM', undefined, {config: {tpmstate0: 'nas:v'}}],
    ['of a snapshot with a TPM', undefined, {config: {tpmstate0: 'nas:v'}, snapshot: 'one'}, {status: 'running'}],
    ['of a running container', 'is-running', {source: container}, {status: 'running'}],
    ['of a snapshot of a running container', undefined, {source: container, snapshot: 'one'}, {status: 'running'}],
    ['of a guest on a node that is off', 'node-offline', {}, {node: 'off'}],
    ['of a locked VM', 'guest-locked', {config: {lock: 'disk'}}],
    ['of a container that is cloned already', undefined, {source: container, config: {lock: 'disk'}}],
    ['of a container that is backed up', 'guest-locked', {source: container, config: {lock: 'backup'}}],
    ['of a disk of the node', 'not-on-storage', {config: {scsi0: '/dev/sda'}}],
    ['of a VM without a CD', undefined, {config: {ide2: 'none,media=cdrom', unused0: '/dev/sda'}}],
    ['to an unknown node', 'not-found', {target: 'c'}],
    ['to a node that is off', 'node-offline', {target: 'off'}],
    ['on a storage of its node', undefined, {storage: 'fast'}],
    ['on an unknown storage', 'storage-not-on-node', {storage: 'none'}],
    ['on a storage that is off', 'storage-inactive', {storage: 'off'}],
    ['on a storage without container disks', 'storage-content', {source: container, storage: 'iso'}],
    ['to another node with shared disks', undefined, {target: 'b'}],
    ['to another node with a local disk', 'local-storage', {target: 'b', config: {scsi0: 'nas:v', scsi1: 'fast:v'}}],
    ['to another node without its storage', 'storage-not-on-node', {target: 'b', config: {scsi0: 'only-a:v'}}],
    ['to another node on shared storage', undefined, {target: 'b', storage: 'nas'}],
    ['to another node on local storage', 'local-storage', {target: 'b', storage: 'fast'}],
    // The disks of a container are copied on the way, those of a VM are not.
    [
      'of a local VM to shared storage elsewhere',
      'local-storage',
      {target: 'b', storage: 'nas', config: {scsi0: 'fast:v'}},
    ],
    [
      'of a local container to shared storage elsewhere',
      undefined,
      {source: container, target: 'b', storage: 'nas', config: {rootfs: 'fast:v'}},
    ],
    ['of a local container elsewhere', 'local-storage', {source: container, target: 'b', config: {rootfs: 'fast:v'}}],
  ]
  for (const [title, why, question, guest] of cases) {
    it(`${title} is ${why === undefined ? 'possible' : `refused: ${why}`}`, () => {
      const {source = vm, ...more} = question
      const asked = {config: {scsi0: 'nas:v'}, linked: false, ...more, source: {...source, ...guest}}
      const obstacle = cloneObstacle(asked, resources)
      expect(obstacle?.details?.['reason'] ?? obstacle?.kind).to.equal(why)
    })
  }
})
