import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {defaultScheduleZone} from '../../../../../src/autopilot/cli/remote/command-line.js'
import {ConfigFolder} from '../../../../helpers/cli/config-folder.js'

describe('the default time zone of schedules', () => {
  let folder: ConfigFolder
  beforeEach(() => {
    folder = new ConfigFolder()
  })
  afterEach(() => folder.remove())

  it("a forwarded command keeps the container's zone for schedules and retention", () => {
    const link = path.join(folder.path, 'localtime')
    const forwarded = {HOMELAB_FORWARDED_TZ: '1'}
    expect(defaultScheduleZone(forwarded, link)).to.equal('UTC')

    fs.symlinkSync('/usr/share/zoneinfo/Asia/Tokyo', link)
    expect(defaultScheduleZone(forwarded, link)).to.equal('Asia/Tokyo')
    expect(defaultScheduleZone({}, link)).to.equal('America/Los_Angeles')
  })
})
