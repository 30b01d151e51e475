import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {ANSIBLE_GUESTS, buildWithAnsible} from '../helpers/programs/ansible.js'
import {startCluster, type TestCluster} from '../helpers/proxmox/cluster.js'

const VERSIONS = ['8.4', '9.2'] as const

describe("a cluster built by Ansible's Proxmox modules", () => {
  const clusters = new Map<string, TestCluster>()
  let folder: string

  // The modules sleep after each task, so both clusters are built at the same time.
  before(async () => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-ansible-cluster-'))
    for (const pveVersion of VERSIONS) clusters.set(pveVersion, await startCluster({pveVersion}))

    await Promise.all([...clusters.values()].map(({simulator}) => buildWithAnsible(simulator)))
  })

  after(async () => {
    for (const cluster of clusters.values()) await cluster.stop()

    fs.rmSync(folder, {recursive: true, force: true, maxRetries: 10})
  })

  for (const version of VERSIONS) {
    it(`Ansible creates, clones and changes guests on ${version}`, () => {
      const guests = clusters.get(version)!.simulator.world.store.of('guests')
      const vm = guests.get(ANSIBLE_GUESTS.vm)!.config
      expect(vm['net1']).to.contain('tag=20')
      expect(vm['scsi1']).to.contain('size=4G')
      const clone = guests.get(ANSIBLE_GUESTS.clone)!.config
      expect(clone['ciuser']).to.equal('deploy')
      expect(clone['scsi0']).to.contain('size=5632M')
      expect(guests.get(ANSIBLE_GUESTS.container)!.config['mp0']).to.contain('mp=/data')
    })

    it(`a fresh export of Ansible's guests has no differences and applies without a write on ${version}`, async () => {
      const cluster = clusters.get(version)!
      const files = path.join(folder, version)
      const succeeds = async (...argv: string[]) => {
        const {exitCode, stderr, stdout} = await cluster.run(['proxmox', ...argv])
        expect(exitCode, stdout + stderr).to.equal(0)
      }

      cluster.requests.length = 0
      await succeeds('export', '--to', files)
      const exported = fs.readdirSync(files, {recursive: true, encoding: 'utf8'}).map((file) => path.parse(file).name)
      expect(exported).to.include.members(['ansible-vm', 'ansible-clone', 'ansible-ct'])
      await succeeds('diff', '-f', files)
      await succeeds('apply', '-f', files, '--yes')
      expect(cluster.requests.filter(({method}) => method !== 'GET')).to.deep.equal([])
    })
  }
})
