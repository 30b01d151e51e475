import {execFileSync, spawnSync} from 'node:child_process'
import {expect} from 'chai'
import {FileLab} from '../helpers/autopilot/file-lab.js'
import {describeAsRoot} from '../helpers/programs/docker.js'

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
    const {backup} = (await lab.backUp())._unsafeUnwrap()
    lab.wrap('tar', `case " $* " in *' --create '* | *' -c'*) umount '${lab.source}' ;; esac; exec "$real" "$@"`)
    expect((await lab.backUp())._unsafeUnwrapErr().message).to.contain(`${lab.source} was unmounted or replaced`)
    expect((await lab.list())._unsafeUnwrap().map(({id}) => id)).to.deep.equal([backup])
  })
})
