import fs from 'node:fs'
import {expect} from 'chai'
import type {Interruption} from '../../../../../src/autopilot/platforms/databases/interruption.js'
import {SuspendedPrograms} from '../../../../../src/autopilot/platforms/files/suspended-programs.js'
import {StopRuns} from '../../../../../src/autopilot/platforms/power.js'
import {FileLab} from '../../../../helpers/autopilot/file-lab.js'
import {RUN_OPTIONS} from '../../../../helpers/autopilot/job-lab.js'
import {expectOk} from '../../../../helpers/result.js'

describe('programs that an interrupted backup left paused or stopped', () => {
  let lab: FileLab
  const starts = () => fs.readFileSync(lab.at('starts'), 'utf8')
  const backUp = async () => expectOk(await lab.backUp()).warnings?.join('\n')

  function installDocker(state: string, start = `echo "$2" >>${lab.at('starts')}`): void {
    const script = `case $1 in ps) echo abc ;; inspect) echo abc /web ${state} ;; start) ${start} ;; unpause) echo unpause >>${lab.at('starts')} ;; stop) touch ${lab.at('stopped')} ;; esac`
    fs.writeFileSync(lab.at('bin', 'docker'), `#!/bin/sh\n${script}\n`, {mode: 0o755})
  }

  const record = (interruption: Interruption) => new SuspendedPrograms(lab.service, lab.open()).add(interruption)

  /** Installs a `systemctl` that records what it is told to do. */
  function installSystemctl(state: string): void {
    lab.wrap('systemctl', `if [ "$1" = is-active ]; then echo ${state}; else echo "$1" >>${lab.at('starts')}; fi`)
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
    installDocker('running monday')
    await record({consistency: 'stop', kind: 'containers', targets: ['abc']})
    installDocker('exited monday')
  })
  afterEach(() => lab.remove())

  it('a failed start is a warning of the backup, and later backups start the container once', async () => {
    installDocker('exited monday', 'exit 1')
    expect(await backUp()).to.contain('stopped (web)')
    installDocker('exited monday')
    expect([await backUp(), await backUp(), starts()]).to.deep.equal([undefined, undefined, 'abc\n'])
  })

  it('a container that still runs may be shutting down, so its stop is finished before its start', async () => {
    installDocker('running monday', `[ -e ${lab.at('stopped')} ] && echo "$2" >>${lab.at('starts')}`)
    expect([await backUp(), starts()]).to.deep.equal([undefined, 'abc\n'])
  })

  for (const [state, expected] of Object.entries({paused: 'unpause\n', running: ''})) {
    it(`a container that was paused is resumed only if it still is, and now it is ${state}`, async () => {
      await record({consistency: 'pause', kind: 'containers', targets: ['abc']})
      installDocker(`${state} monday`)
      expect([await backUp(), starts()]).to.deep.equal([undefined, expected])
    })
  }

  for (const [consistency, before, after, expected] of [
    ['stop', 'active', 'deactivating', 'stop\nstart\n'],
    ['stop', 'active', 'active', ''],
    ['stop', 'inactive', 'inactive', ''],
    ['pause', 'active', 'active', 'kill\n'],
  ] as const) {
    it(`a unit that was ${before} before its ${consistency}, and is ${after}, gets ${JSON.stringify(expected)}`, async () => {
      new SuspendedPrograms(lab.service, lab.open()).clear()
      installSystemctl(before)
      await record({consistency, kind: 'unit', targets: ['wiki']})
      installSystemctl(after)
      expect([await backUp(), starts()]).to.deep.equal([undefined, expected])
    })
  }

  it('a container that someone has started and stopped since stays stopped', async () => {
    installDocker('exited tuesday')
    expect([await backUp(), starts()]).to.deep.equal([undefined, ''])
  })

  it('a container stays stopped after autopilot stop', async () => {
    await lab.open().part(StopRuns).start([lab.service], RUN_OPTIONS)
    expect([await backUp(), starts()]).to.deep.equal([undefined, ''])
  })

  it('a container is only reported during an unfinished restore, or while its disk is not mounted', async () => {
    expect(await new SuspendedPrograms(lab.service, lab.open()).start('a restore')).to.contain('a restore')
    mount('/')
    expect(await backUp()).to.contain(`no disk is mounted on ${lab.source}`)
    expect(starts()).to.equal('')
  })
})
