import {expect} from 'chai'
import {METADATA_FOLDER} from '../../../../../../src/autopilot/core/drivers/metadata.js'
import {treeOfList} from '../../../../../../src/autopilot/platforms/files/in-place/listed.js'

describe('the files in the preview of a restore', () => {
  it('exclude unsafe paths, metadata and lossy names', () => {
    const unsafe = ['/srv/../etc/passwd', '/srv/./a', '/srv//a', 'srv/a', '/srv/a\0b']
    const paths = [...unsafe, `${METADATA_FOLDER}/record`, '/srv/caf\uFFFD', '/srv/..cat.jpg']
    const tree = treeOfList(paths.map((path) => ({path, type: 'file'})))
    expect([...tree.keys()]).to.deep.equal(['/srv/..cat.jpg'])
  })
})
