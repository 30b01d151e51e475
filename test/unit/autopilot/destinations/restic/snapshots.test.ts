import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {signedInAdvance, snapshotSchema, trustOf} from '../../../../../src/autopilot/destinations/restic/snapshots.js'
import {SigningKey} from '../../../../../src/autopilot/destinations/signing.js'

describe('snapshots that were signed before their upload', () => {
  let folder: string
  beforeEach(() => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-presigned-'))
  })
  afterEach(() => fs.rmSync(folder, {recursive: true}))

  it('a snapshot loses its signature when restic repair cuts data out of it', () => {
    const key = SigningKey.read(path.join(folder, 'key'), true)
    const planned = {hostname: 'nas', paths: ['/photos.tar'], time: '2026-01-31T02:00:00Z'}
    const stored = {
      ...planned,
      id: 'aa',
      tree: 'complete',
      tags: signedInAdvance(planned, ['homelab', 'sha256=00'], key),
    }
    expect(trustOf(snapshotSchema.parse(stored), key)).to.equal('signed')
    const repaired = {...stored, id: 'bb', tree: 'truncated', original: 'aa'}
    expect(trustOf(snapshotSchema.parse(repaired), key)).to.equal('unsigned')
  })

  it('a signature without a checksum of the contents does not count for files', () => {
    const key = SigningKey.read(path.join(folder, 'key'), true)
    const planned = {hostname: 'nas', paths: ['/_cluster.tar'], time: '2026-01-31T02:00:00Z'}
    const stored = {...planned, id: 'aa', tree: 'any', tags: signedInAdvance(planned, ['homelab', 'format=tar'], key)}
    expect(trustOf(snapshotSchema.parse(stored), key)).to.equal('unsigned')
  })
})
