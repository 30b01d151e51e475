import {expect} from 'chai'
import {fromIndexEntry, toIndexEntry} from '../../../../../../src/autopilot/destinations/restic/mirror/index-file.js'

/** Has every field of a fetched file. Existing backups have these names, so never rename one here. */
const LINE =
  '{"path":"/srv/a","type":"file","mode":420,"uid":1,"gid":2,"mtime":"3.5","size":4,"link":"b","device":[5,6],' +
  '"attributes":[["SCHILY.xattr.user.note","text"]],"extents":[[0,4]],"sha256":"abc"}'

describe('the index of a restic snapshot', () => {
  it('an index entry that is read and stored again has the same bytes', () => {
    const entry = fromIndexEntry(JSON.parse(LINE))
    expect(JSON.stringify(toIndexEntry(entry, 'abc'))).to.equal(LINE)
  })
})
