import {expect} from 'chai'
import type {VolumeFile} from '../../../../src/domain/file/file.js'
import {pulledFileName, pulledFiles} from '../../../../src/domain/file/oci-reference.js'
import {chooseVersion, versionOf} from '../../../../src/domain/file/stored-download.js'

const TAG = 'url-0123456789abcdef'
const NAME = `disk-${TAG}.raw`
const file = (name: string, sizeBytes = 10): VolumeFile => ({
  name,
  sizeBytes,
  volume: `local:import/${name}`,
  storage: 'local',
  shared: false,
  nodes: ['pve1'],
})

describe('versions of a download', () => {
  it('takes no file of another source or name for a version', () => {
    expect(versionOf(NAME, {name: `disk-25-${TAG}.qcow2`})).to.equal(25)
    for (const name of ['disk.raw', 'disk-25-url-fedcba9876543210.raw', `disk-mine-${TAG}.raw`, `disk2-${TAG}.raw`]) {
      expect(versionOf(NAME, {name}), name).to.equal(undefined)
    }
  })

  it('compares an unpacked file by the size in its name, and any other by its own', () => {
    const choose = (isCompressed: boolean, sizeBytes: number, name: string) =>
      chooseVersion({url: 'https://example.org/disk', name: NAME, isCompressed, sizeBytes}, [file(name)])

    expect(choose(false, 10, NAME)).to.have.property('current')
    expect(choose(true, 4, `disk-4-${TAG}.raw`)).to.have.property('current')
    expect(choose(true, 10, NAME)).to.deep.equal({name: `disk-10-${TAG}.raw`})
    expect(choose(false, 11, NAME)).to.deep.equal({name: `disk-11-${TAG}.raw`})
    expect(choose(false, 0, NAME)).to.have.keys('current', 'name', 'warning')
  })

  it('names a pull after the stored ones, even if the clock is behind', () => {
    const image = {repository: 'nginx', tag: 'latest'}
    const first = file(pulledFileName(image, Date.UTC(2026, 0, 2), []))
    const second = file(pulledFileName(image, Date.UTC(2026, 0, 1), [first]))
    const stranger = file(pulledFileName({...image, repository: 'ghcr.io/eve/nginx'}, 0, []))
    expect(pulledFiles(image, [first, second, stranger, file('nginx_latest.tar')])).to.deep.equal([second, first])
  })
})
