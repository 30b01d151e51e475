import {expect} from 'chai'
import type {Backup} from '../../../../../src/autopilot/core/state/catalog-records.js'
import {storedPaths, unsavedPaths} from '../../../../../src/autopilot/restore/recover/paths.js'
import {fileService} from '../../../../helpers/autopilot/file-capture.js'

describe('the paths of a service in a recovery', () => {
  const mounts = ['/mnt/media1', '/mnt/photos'].map((path) => ({service: 'web', path, destination: '/data'}))
  const backup = {components: [{name: '/mnt', mounts}]} as unknown as Backup
  const subjectWith = (pattern: string) => ({backup, service: fileService([], {exclude: [pattern]})})

  it('a mount that an absolute pattern excludes is unsaved, and not stored', () => {
    expect(storedPaths(subjectWith('/mnt/media*'))).to.deep.equal(['/mnt', '/mnt/photos'])
    expect(unsavedPaths(subjectWith('/mnt/media*'))).to.deep.equal(['/mnt/media1'])
  })

  it('an excluded path with escaped brackets is unsaved', () => {
    expect(unsavedPaths(subjectWith(String.raw`/mnt/films \[4k]`))).to.deep.equal(['/mnt/films [4k]'])
  })
})
