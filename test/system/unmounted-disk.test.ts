import {execFileSync, spawnSync} from 'node:child_process'
import {expect} from 'chai'
import {FileLab} from '../helpers/autopilot/file-lab.js'
import {describeAsRoot} from '../helpers/programs/docker.js'
import {expectErr, expectOk} from '../helpers/result.js'

describeAsRoot('a source disk that is unmounted during a backup', () => {
  let lab: FileLab
  beforeEach(async () => {
    lab = await FileLab.create()
    lab.backup = {backend: 'files', compression: 'none', retention: {last: 1}}
    execFileSync('mount', ['-t', 'tmpfs', 'tmpfs', lab.source])
  })
  afterEach(() => {
    spawnSync('umount', [lab.source])
    lab.remove()
  })

  it('fails the backup, and the previous backup remains @smoke', async () => {
    lab.write('cat.jpg', 'purr')
    const {backup} = expectOk(await lab.backUp())
    lab.wrap('tar', `case " $* " in *' --create '* | *' -c'*) umount '${lab.source}' ;; esac; exec "$real" "$@"`)
    expect(expectErr(await lab.backUp()).message).to.contain(`${lab.source} was unmounted or replaced`)
    expect(expectOk(await lab.list()).map(({id}) => id)).to.deep.equal([backup])
  })
})
