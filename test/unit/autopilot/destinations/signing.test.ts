import {expect} from 'chai'
import {contentsOf, isSnapshotOf, receiptOf, trustOf} from '../../../../src/autopilot/destinations/restic/snapshots.js'
import {SigningKey} from '../../../../src/autopilot/destinations/signing.js'
import {runIn, serviceIn} from '../../../../src/domain/backup/autopilot-mark.js'

const KEY = new SigningKey(Buffer.alloc(32, 1))
const RUN = '20261228-033000-k3v9'
const SNAPSHOT = {id: 'ab12', tree: 'cd34', time: '2026-12-28T03:30:00Z', hostname: 'old-machine'}

// Users have backups with these tags and notes. If a test fails, fix the code and leave the literals as they are.
describe('the stored formats of version 0.1.0', () => {
  it('the restic tags of a file backup are read, and their signature is valid', () => {
    const tags = [
      'homelab',
      'service=photos',
      'run=20261228-033000-k3v9',
      'host=localhost',
      'size=13',
      'added=6',
      'format=files',
      'config=U9IvLirTTywtyS_IzMkv0atMzM1RAgA',
      'summary=q1ZKzs8tyM9LzSspVrKKrlbKS8xNVbJS0i8uKtMvyMgvyS9W0lFKy8xJLVayMqqNrQUA',
      'signature=iojj3XQJ8ZX9UtstPLpdcspnCb8dlBIb83SIAbQPb1w.o0FrVvQdHXSvuTTJCxt8AF2YwC9y2Nz-qnIyTKCXgNpfbnS2Leg6Ll853q1RM33NYu_TArs8S2TCfEuUgP4HBQ',
    ]
    const snapshot = {...SNAPSHOT, paths: ['/srv/photos'], tags}
    expect(isSnapshotOf(snapshot, 'photos')).to.equal(true)
    expect(trustOf(snapshot, KEY)).to.equal('signed')
    expect(contentsOf(snapshot)).to.deep.equal({format: 'files'})
    expect(receiptOf(snapshot)).to.deep.include({
      run: RUN,
      host: 'localhost',
      sizeBytes: 13,
      addedBytes: 6,
      configFile: '/srv/autopilot.yaml',
      components: [{name: '/srv/photos', files: 2}],
    })
  })

  it('the restic tags of a guest backup at an immutable destination are read, and their signature is valid', () => {
    const tags = [
      'homelab',
      'service=db',
      'run=20261228-033000-k3v9',
      'volume=vzdump-qemu-100-2026_12_28-03_30_00.vma.zst',
      'size=13',
      'format=vma',
      'opaque=true',
      'notes=U8rLTM8oyalUAgA',
      'summary=q64FAA',
      'presigned=c2b330ba-4aa7-4b93-bac8-151027f069c7',
      'signature=iojj3XQJ8ZX9UtstPLpdcspnCb8dlBIb83SIAbQPb1w.qPvoT_usSGgDp0vVBsqSWTQRRNSewQ9GKv1sFH_85bMfOm3oKKtFHo-ywBTVqM4lFDoPKkPraNQIS-jPYcmnAg',
    ]
    const snapshot = {...SNAPSHOT, paths: ['/db.tar'], tags}
    expect(trustOf(snapshot, KEY)).to.equal('signed')
    expect(contentsOf(snapshot)).to.deep.equal({format: 'vma', isOpaque: true})
    expect(receiptOf(snapshot)).to.include({volume: 'vzdump-qemu-100-2026_12_28-03_30_00.vma.zst', notes: 'nightly'})
  })

  it('the notes of a Proxmox backup and of its copy name the run and the service', () => {
    for (const notes of [
      'postgres (homelab 20261228-033000-k3v9 db)',
      'postgres (homelab 20261228-033000-k3v9 db) copy on nas',
    ]) {
      expect(runIn(notes, 'db')).to.equal(RUN)
      expect(serviceIn(notes)).to.equal('db')
    }
  })
})
