import {expect} from 'chai'
import {withoutMounts, type MeasuredService} from '../../../../../src/autopilot/setup/init/large-mounts.js'

describe('init --exclude-mount', () => {
  it('a nested mount is excluded by a pattern that matches only its path', () => {
    const path = '/srv/app/films [4k]'
    const mounts = [{path, realPath: path, sizeBytes: 1, isNested: true}]
    const service = {name: 'app', size: {mounts, pathCount: 2, sizeBytes: 2}} as unknown as MeasuredService
    expect(withoutMounts([service], [path])[0]!.options).to.deep.equal({
      exclude_mounts: [path],
      exclude: [String.raw`/srv/app/films \[4k]`],
    })
  })
})
