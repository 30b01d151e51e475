import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import sinon from 'sinon'
import {sourceQuestions} from '../../../../../src/autopilot/setup/recover/questions.js'
import type {AppEnvironment} from '../../../../../src/config/locations.js'
import {ConfigFolder} from '../../../../helpers/cli/config-folder.js'

describe('the backup folders that recover offers', () => {
  let folder: ConfigFolder
  const at = (name: string): string => path.join(folder.path, name)
  beforeEach(() => (folder = new ConfigFolder()))
  afterEach(() => {
    sinon.restore()
    folder.remove()
  })

  async function offered(...disks: string[]): Promise<string[]> {
    const [list] = sourceQuestions(disks.map(at), {} as AppEnvironment)
    return (await list!.choices!({})).map(({value}) => value).filter((value) => path.isAbsolute(value))
  }

  it('offers only the disks that have a backup folder, at the top or directly below it', async () => {
    for (const file of ['top/.homelab-backups', 'usb/copies/.homelab-backups', 'music/song']) folder.write(file, '')

    expect(await offered('top', 'music', 'usb')).to.deep.equal([at('top'), at('usb/copies')])
  })

  it("offers another user's private backup folder, but no other private folder", async () => {
    for (const name of ['homelab-backups', 'lost+found']) folder.write(`usb/${name}/file`, '')

    sinon.stub(fs, 'accessSync').throws(Object.assign(new Error('permission denied'), {code: 'EACCES'}))
    expect(await offered('usb')).to.deep.equal([at('usb/homelab-backups')])
  })
})
