import fs from 'node:fs'
import {expect} from 'chai'
import {StoppedContainers} from '../../../../../src/autopilot/platforms/files/stopped-containers.js'
import {StopRuns} from '../../../../../src/autopilot/platforms/power.js'
import {FileLab} from '../../../../helpers/autopilot/file-lab.js'
import {RUN_OPTIONS} from '../../../../helpers/autopilot/job-lab.js'
import {expectOk} from '../../../../helpers/result.js'

describe('containers that an interrupted backup left stopped', () => {
  let lab: FileLab
  const starts = () => fs.readFileSync(lab.at('starts'), 'utf8')
  const backUp = async () => expectOk(await lab.backUp()).warnings?.join('\n')

  function installDocker(state: string, start = `echo "$2" >>${lab.at('starts')}`): void {
    const script = `case $1 in ps) echo abc ;; inspect) echo abc /web ${state} ;; start) ${start} ;; esac`
    fs.writeFileSync(lab.at('bin', 'docker'), `#!/bin/sh\n${script}\n`, {mode: 0o755})
  }

  function mount(mountPoint: string): void {
    lab.wrap('cat', `if [ "$1" = /proc/self/mounts ]; then echo /dev/sda ${mountPoint} ext4; else exec $real "$@"; fi`)
  }

  beforeEach(async () => {
    lab = await FileLab.create()
    lab.backup = {compression: 'gzip'}
    lab.write('cat', 'cat')
    fs.writeFileSync(lab.at('starts'), '')
    mount(lab.source)
    await backUp()
    installDocker('monday true')
    await new StoppedContainers(lab.service, lab.open()).add(['abc'])
    installDocker('monday false')
  })
  afterEach(() => lab.remove())

  it('a failed start is a warning of the backup, and later backups start the container once', async () => {
    installDocker('monday false', 'exit 1')
    expect(await backUp()).to.contain('stopped (web)')
    installDocker('monday false')
    expect([await backUp(), await backUp(), starts()]).to.deep.equal([undefined, undefined, 'abc\n'])
  })

  it('a container that someone has started and stopped since stays stopped', async () => {
    installDocker('tuesday false')
    expect([await backUp(), starts()]).to.deep.equal([undefined, ''])
  })

  it('a container stays stopped after autopilot stop', async () => {
    await lab.open().part(StopRuns).start([lab.service], RUN_OPTIONS)
    expect([await backUp(), starts()]).to.deep.equal([undefined, ''])
  })

  it('a container is only reported during an unfinished restore, or while its disk is not mounted', async () => {
    expect(await new StoppedContainers(lab.service, lab.open()).start('a restore')).to.contain('a restore')
    mount('/')
    expect(await backUp()).to.contain(`no disk is mounted on ${lab.source}`)
    expect(starts()).to.equal('')
  })
})
