import {expect} from 'chai'
import {strandedPaths, type StrandedVolume} from '../../../../../../src/autopilot/platforms/docker/updates/volumes.js'

describe('the volumes of a new image', () => {
  const moved = [{path: '/db/data', replacement: '/db'}]
  const rows: [string, before: string[], after: string[], mounted: string[], StrandedVolume[]][] = [
    ['moves a mounted volume', ['/db/data'], ['/db'], ['/db/data'], moved],
    ['moves an anonymous volume', ['/db/data'], ['/db'], [], moved],
    ['moves an anonymous volume to a mount', ['/db/data'], ['/db'], ['/db'], [{path: '/db/data'}]],
    ['hides a folder of a mount', [], ['/db/data'], ['/db'], [{path: '/db/data', replacement: '/db/data'}]],
    ['keeps its volumes', ['/db'], ['/db'], [], []],
    ['adds a volume', ['/db'], ['/db', '/logs'], ['/db'], []],
    ['drops a volume that stays mounted', ['/db'], [], ['/db'], []],
    ['moves a volume, and both are mounted', ['/db/data'], ['/db'], ['/db', '/db/data'], []],
    ['moves its cache', ['/cache'], ['/var/cache'], [], []],
  ]
  for (const [title, declaredBefore, declaredAfter, mounted, expected] of rows) {
    it(`an image that ${title} ${expected.length > 0 ? 'strands' : 'keeps'} the data`, () => {
      expect(strandedPaths({declaredBefore, declaredAfter, mounted})).to.deep.equal(expected)
    })
  }
})
