import fs from 'node:fs'
import {expect} from 'chai'
import {runRestore} from '../../../../../src/autopilot/backup/restore.js'
import {FileLab} from '../../../../helpers/autopilot/file-lab.js'
import {expectErr, expectOk} from '../../../../helpers/result.js'

describe('restores into a source whose disk is not mounted', () => {
  let lab: FileLab
  let id: string

  function mount(...mountPoints: string[]): void {
    const table = ['/', ...mountPoints].map((mountPoint) => `/dev/sda ${mountPoint} ext4 rw 0 0`).join('\n')
    lab.wrap('cat', `if [ "$1" = /proc/self/mounts ]; then echo '${table}'; else exec $real "$@"; fi`)
  }

  beforeEach(async () => {
    lab = await FileLab.create()
    lab.backup = {compression: 'gzip'}
    lab.write('cat', 'cat')
    mount(lab.source)
    id = expectOk(await lab.backUp()).backup
    fs.renameSync(lab.source, lab.at('disk'))
    fs.mkdirSync(lab.source)
    mount()
  })
  afterEach(() => lab.remove())

  it('nothing is written below the mount point, also after another backup', async () => {
    expect(expectErr(await lab.putBack()).message).to.contain(`not mounted on ${lab.source}`)
    await lab.backUp()
    expect(String(expectErr(await lab.restore(id)).hint)).to.contain(`--backup ${id} --in-place --allow-other-disk`)
    expect(fs.readdirSync(lab.source)).to.deep.equal([])
  })

  it('the files come back to a new disk on the same mount point', async () => {
    mount(lab.source)
    expect(expectOk(await lab.putBack()).files).to.equal(1)
  })

  it('the files come back if the user allows another disk', async () => {
    const [from] = expectOk(await lab.list())
    await runRestore(lab.open(), lab.service, {from: from!, inPlace: true, allowsOtherDisk: true})
    expect(fs.readdirSync(lab.source)).to.deep.equal(['cat'])
  })
})
