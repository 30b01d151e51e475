import fs from 'node:fs'
import {expect} from 'chai'
import {destinationName} from '../../../../../src/autopilot/setup/add/copy.js'
import {diskChoices, storageChoices} from '../../../../../src/autopilot/setup/add/disks.js'
import type {NodeStorage} from '../../../../../src/domain/storage/storage.js'

describe('the destinations that the setup offers', () => {
  it('offers neither the system disk nor system mounts nor missing folders as a backup disk', async () => {
    const mounts = ['/', '/boot', '/dev/shm', '/no/such/disk'].map((point) => `/dev/sda1 ${point} ext4 rw 0 0`)
    expect((await diskChoices([], mounts.join('\n'))).map(({obstacle}) => obstacle)).to.deep.equal(['none is mounted'])
  })

  it('does not offer a disk that already holds backups, unless they are on a disk mounted inside it', async () => {
    // The link leads to another filesystem, as a mount point would. TMPDIR could be below a system mount.
    const parent = fs.mkdtempSync('/tmp/homelab-disks-')
    const disk = `${parent}/usb`
    fs.symlinkSync('/dev', disk)
    const mounts = [disk, `${disk}/inner`].map((point) => `/dev/sdb1 ${point} ext4 rw 0 0`).join('\n')
    const [used] = await diskChoices([`${disk}/backups`], mounts)
    const [unused] = await diskChoices([`${disk}/inner/backups`, 'sftp:nas:/copies'], mounts)
    fs.unlinkSync(disk)
    fs.rmdirSync(parent)
    expect(used?.obstacle).to.equal('mount point already used for backups')
    expect(unused).not.to.include({obstacle: 'mount point already used for backups'})
  })

  it('names a destination after its disk instead of the suggested folder', () => {
    expect(destinationName({key: 'root', address: '/media/ann/usb/homelab-backups'})).to.equal('usb')
  })

  it('offers each shared backup storage once with its free space, except the one with the backups', () => {
    const storage = (name: string, node: string, shared = true): NodeStorage => {
      return {storage: name, node, shared, available: true, content: ['backup'], totalBytes: 3072, usedBytes: 1024}
    }

    const storages = [storage('nas', 'pve1'), storage('attic', 'pve1'), storage('attic', 'pve2')]
    const choices = storageChoices([...storages, storage('local', 'pve1', false)], 'nas')
    expect(choices.map(({text}) => text)).to.deep.equal(['Proxmox storage attic  2 KiB free'])
  })
})
