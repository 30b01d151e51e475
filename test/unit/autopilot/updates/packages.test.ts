import {spawnSync} from 'node:child_process'
import {expect} from 'chai'
import {readPackages} from '../../../../src/autopilot/updates/package-report.js'
import {PACKAGES, rebootTest} from '../../../../src/autopilot/updates/packages.js'
import {ConfigFolder} from '../../../helpers/cli/config-folder.js'
import {expectOk} from '../../../helpers/result.js'

describe('the scripts for package managers', () => {
  let root: ConfigFolder
  beforeEach(() => {
    root = new ConfigFolder()
  })
  afterEach(() => root.remove())

  function run(script: string, functions: string) {
    const moved = script.replaceAll(/(?<=[ "])\/(?=boot|etc|lib|run)/g, `${root.path}/`)
    return spawnSync('sh', ['-c', `${functions}\n${moved}`], {encoding: 'utf8'})
  }

  function needsReboot(running: string, installed: readonly string[], script = rebootTest('apt'), dnf = ':'): boolean {
    for (const name of installed) root.write(`boot/vmlinuz-${name}`, '')
    return run(script, `uname() { echo ${running}; }; dnf() { ${dnf}; }`).status === 0
  }

  for (const [running, others, expected] of [
    ['6.1.0-9-amd64', ['6.1.0-18-amd64'], true],
    ['6.1.0-18-amd64', ['6.1.0-9-amd64'], false],
    ['6.12.43+deb13-amd64', ['6.12.48+deb13-amd64'], true],
    ['6.8.12-4-pve', ['6.8.12-10-pve'], true],
    ['6.6.51+rpt-rpi-2712', ['6.6.51+rpt-rpi-v8'], false],
    ['5.14.0-427.13.1.el9_4.x86_64', ['5.14.0-427.el9.x86_64', '0-rescue-9f2c'], false],
    ['6.11.4-301.fc41.x86_64', ['6.11.10-300.fc41.x86_64'], true],
  ] as const) {
    it(`the kernel ${running} beside ${others[0]} needs ${expected ? 'a' : 'no'} reboot`, () => {
      expect(needsReboot(running, [running, ...others])).to.equal(expected)
    })
  }

  it('a kernel that comes from the host needs no reboot', () => {
    expect(needsReboot('6.8.12-4-pve', ['6.12.1-amd64'])).to.equal(false)
    expect(needsReboot('6.8.12-4-pve', ['6.8.12-4-pve'], rebootTest('apt', true))).to.equal(false)
  })

  it('a container needs a reboot if a package has asked for it', () => {
    root.write('run/reboot-required', '')
    expect(needsReboot('6.8.12-4-pve', [], rebootTest('apt', true))).to.equal(true)
  })

  it('a node needs a reboot only if it does not run its pinned kernel', () => {
    root.write('etc/kernel/proxmox-boot-pin', '6.5.1-1-pve\n')
    const installed = ['6.5.1-1-pve', '6.8.1-1-pve']
    const answers = installed.map((running) => needsReboot(running, installed, rebootTest('dist-upgrade')))
    expect(answers).to.deep.equal([false, true])
  })

  it('Alpine needs a reboot if the modules of its running kernel are gone', () => {
    root.write('lib/modules/6.6.60-0-virt/modules.dep', '')
    const answers = ['6.6.60-0-virt', '6.6.58-0-virt'].map((name) => needsReboot(name, ['virt'], rebootTest('apk')))
    expect(answers).to.deep.equal([false, true])
  })

  it('dnf without the plugin needs-restarting does not ask for a reboot', () => {
    const answers = ['No such command: needs-restarting.', 'Reboot is required to fully utilize these updates.'].map(
      (text) => needsReboot('6.1', [], rebootTest('dnf'), `echo '${text}'; return 1`),
    )
    expect(answers).to.deep.equal([false, true])
  })

  for (const [release, option] of [
    [4, '--disableexcludes=all'],
    [5, '--setopt=disable_excludes='],
  ] as const) {
    it(`the held packages of dnf ${release} are listed`, () => {
      const dnf = `dnf() { case "$*" in
        *upgrade) echo 'Nothing to do.' ;;
        *${option}*) echo 'held.noarch 2-1 updates'; return 100 ;;
        *) return 2 ;;
      esac; }`
      const {stdout} = run(`${PACKAGES.dnf.functions}\nlist_updates`, dnf)
      expect(expectOk(readPackages('dnf', stdout))).to.deep.equal([{name: 'held', available: '2-1', state: 'on hold'}])
    })
  }
})
