import {execFile, execFileSync, spawn} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {promisify} from 'node:util'
import {expect} from 'chai'
import {ok} from 'neverthrow'
import type {AvailableUpdate, Sighting} from '../../src/autopilot/core/settings/update.js'
import {ProgramInstaller, type Execute} from '../../src/autopilot/updates/installer.js'
import {expectOk} from '../helpers/result.js'
import {FakeClock} from '../helpers/time/fake-clock.js'

const run = promisify(execFile)

/** The real apt and dpkg with private packages. This machine's packages are neither read nor changed. */
class Packages {
  readonly folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-apt-'))
  readonly env = {
    PATH: process.env['PATH'],
    LC_ALL: 'C',
    APT_CONFIG: this.file('apt.conf'),
    DPKG_ADMINDIR: this.file('dpkg'),
  }
  #runs = 0

  constructor() {
    for (const folder of ['repo', 'lists/partial', 'cache/archives/partial', 'dpkg/updates', 'dpkg/info', 'run']) {
      fs.mkdirSync(this.file(folder), {recursive: true})
    }

    for (const file of ['dpkg/status', 'dpkg/available']) fs.writeFileSync(this.file(file), '')

    fs.writeFileSync(this.file('sources.list'), `deb [trusted=yes] file:${this.file('repo')} ./\n`)
    fs.writeFileSync(
      this.file('apt.conf'),
      `Dir::Etc::sourcelist "${this.file('sources.list')}"; Dir::Etc::sourceparts "/dev/null"; Dir::Etc::parts "/dev/null";
Dir::Etc::main "/dev/null"; Dir::State "${this.folder}"; Dir::State::lists "${this.file('lists')}";
Dir::State::status "${this.file('dpkg/status')}"; Dir::Cache "${this.file('cache')}"; Dir::Log "${this.folder}";
APT::Architecture "amd64"; APT::Sandbox::User "root"; Acquire::Languages "none";\n`,
    )
  }

  file(name: string): string {
    return path.join(this.folder, name)
  }

  /** Puts a package into the repository. @param scripts `postinst` and others, in `sh` */
  offer(name: string, version: number, fields = '', scripts: Readonly<Record<string, string>> = {}): void {
    const control = this.file(`build/${name}/DEBIAN`)
    fs.rmSync(this.file('build'), {recursive: true, force: true})
    fs.mkdirSync(control, {recursive: true})
    const about = `Package: ${name}\nVersion: ${version}\nArchitecture: all\nMaintainer: x <x@example.org>\n${fields && `${fields}\n`}Description: x\n`
    fs.writeFileSync(path.join(control, 'control'), about)
    for (const [script, text] of Object.entries(scripts)) {
      fs.writeFileSync(path.join(control, script), `#!/bin/sh\n${text}\n`, {mode: 0o755})
    }

    const archive = this.file(`repo/${name}_${version}.deb`)
    execFileSync('dpkg-deb', ['-b', this.file(`build/${name}`), archive], {stdio: 'ignore'})
    const sum = execFileSync('sha256sum', [archive], {encoding: 'utf8'}).split(' ')[0]
    const size = fs.statSync(archive).size
    const entry = `${about}Filename: ./${path.basename(archive)}\nSize: ${size}\nSHA256: ${sum}\n\n`
    fs.appendFileSync(this.file('repo/Packages'), entry)
  }

  async sh(script: string, args: readonly string[] = []): Promise<string> {
    return (await run('sh', ['-c', script, ...args], {env: this.env})).stdout
  }

  async install(...names: readonly string[]): Promise<void> {
    await this.sh(`apt-get -q update && apt-get -q -y install ${names.join(' ')}`)
  }

  /** What is installed: `ii app 2`. */
  async installed(): Promise<string[]> {
    const text = await this.sh("dpkg-query -W -f '${db:Status-Abbrev} ${Package} ${Version}\\n'")
    return text
      .trim()
      .split('\n')
      .map((line) => line.replace(/ +/g, ' '))
  }

  get installer(): ProgramInstaller {
    const execute: Execute = async (script, args = []) => {
      const words = [script, ...args].map((word) => word.replaceAll('/run/homelab', this.file('run/homelab')))
      return ok(await this.sh(words[0]!, words.slice(1)).catch(() => ''))
    }

    const clock = Object.assign(new FakeClock(0), {
      sleep: async () => new Promise((resolve) => setTimeout(resolve, 50)),
    })
    return new ProgramInstaller(execute, {strategy: 'apt'}, 'box', clock as FakeClock, undefined)
  }

  /** Installs the updates as the autopilot does; returns their names, or the problem. */
  async update(only?: readonly AvailableUpdate[]): Promise<string> {
    return (await this.installer.apply(`r${++this.#runs}`, false, only)).match(
      ({updates = [], warnings}) =>
        [...updates.map(({available, name}) => `${name} ${available ?? ''}`.trimEnd()), ...warnings].join(', '),
      ({message}) => message,
    )
  }
}

describe('apt and dpkg', () => {
  let packages: Packages
  beforeEach(() => {
    packages = new Packages()
  })
  afterEach(() => fs.rmSync(packages.folder, {recursive: true, force: true}))

  it('apt recovers from a failed package once a fixed version exists', async () => {
    packages.offer('demo', 1)
    packages.offer('app', 1)
    await packages.install('demo', 'app')
    packages.offer('demo', 2, '', {postinst: 'echo no room >&2; exit 3'})
    packages.offer('app', 2, 'Depends: demo (>= 2)')
    expect(await packages.update()).to.equal('apt failed: demo: no room (log: /var/log/apt/term.log)')
    expect(await packages.installed()).to.deep.equal(['iU app 2', 'iF demo 2'])
    packages.offer('demo', 3)
    expect(await packages.update()).to.equal('demo 3, app')
    expect(await packages.installed()).to.deep.equal(['ii app 2', 'ii demo 3'])
    expect(await packages.update()).to.equal('')
  })

  it('apt completes a package whose dependency could not be unpacked', async () => {
    packages.offer('lib', 1)
    packages.offer('app', 1, 'Depends: lib')
    packages.offer('demo', 1)
    await packages.install('app', 'demo')
    packages.offer('demo', 2, '', {postinst: 'exit 3'})
    packages.offer('lib', 2, 'Breaks: app (<< 2)', {preinst: 'test "$1" != upgrade'})
    packages.offer('app', 2, 'Depends: lib (>= 2)')
    expect(await packages.update()).to.match(/^apt failed: lib: new lib package .* status 1 /)
    packages.offer('lib', 3, 'Breaks: app (<< 2)')
    packages.offer('demo', 3)
    expect(await packages.update()).to.equal('lib 3, demo 3, app')
    expect(await packages.installed()).to.deep.equal(['ii app 2', 'ii demo 3', 'ii lib 3'])
  })

  it('an update repairs the package state after a power failure', async () => {
    packages.offer('lib', 1)
    packages.offer('torn', 1)
    await packages.install('lib', 'torn')
    const status = packages.file('dpkg/status')
    const [lib = '', torn = ''] = fs.readFileSync(status, 'utf8').split('\n\n')
    fs.writeFileSync(
      status,
      `${lib}\n\n${torn.replace('install ok installed', 'install reinstreq half-installed')}\n\n`,
    )
    fs.writeFileSync(packages.file('dpkg/updates/0001'), `${lib.replace('ok installed', 'ok unpacked')}\n`)
    packages.offer('lib', 2)
    expect(await packages.update()).to.equal('lib 2, torn')
    expect(await packages.installed()).to.deep.equal(['ii lib 2', 'ii torn 1'])
  })

  it('an update waits while other programs hold the apt lock', async () => {
    packages.offer('demo', 1)
    await packages.install('demo')
    packages.offer('demo', 2)
    const files = ['lists/lock', 'dpkg/lock-frontend', 'dpkg/lock'].map((name) => `'${packages.file(name)}'`)
    const busy = spawn('python3', [
      '-c',
      `import fcntl,sys
files=[open(name,'w') for name in [${files.join()}]]
for one in files: fcntl.lockf(one,fcntl.LOCK_EX)
print('locked',flush=True)
sys.stdin.readline()`,
    ])
    await new Promise((resolve) => void busy.stdout.once('data', resolve))
    const updated = packages.update()
    // Until the lists are locked, nothing happens.
    const first = await Promise.race([updated, new Promise((resolve) => void setTimeout(resolve, 1000, 'waits'))])
    busy.stdin.end('\n')
    expect([first, await updated]).to.deep.equal(['waits', 'demo 2'])
  })

  it('an update installs only versions that are old enough, and no package that needs a newer one', async () => {
    for (const name of ['app', 'lib', 'tool', 'helper', 'late']) packages.offer(name, 1)

    await packages.install('app', 'lib', 'tool', 'helper', 'late')
    await packages.sh('apt-mark auto helper')
    packages.offer('app', 2, 'Depends: lib (>= 2)')
    packages.offer('lib', 2)
    packages.offer('tool', 2, 'Depends: extra, helper, late')
    for (const name of ['extra', 'helper', 'late']) packages.offer(name, 2)

    const {installer} = packages
    const check = async (now: number, sightings: readonly Sighting[]) => {
      const found = expectOk(await installer.available())
      return expectOk(await installer.applyAge(found, {now, sightings, minAgeMs: 10, securityMinAgeMs: 0}))
    }

    const {sightings} = await check(0, [])
    packages.offer('lib', 3)
    const {updates} = await check(10, sightings)
    const waiting = updates.filter(({state}) => state === 'waiting')
    expect(waiting.map(({name}) => name)).to.have.members(['app', 'lib'])

    // This version appears between the check and the installation.
    packages.offer('late', 3)
    await packages.sh('apt-get -q update')
    await packages.update(updates.filter((update) => !waiting.includes(update)))
    const installed = ['app 1', 'extra 2', 'helper 2', 'late 2', 'lib 1', 'tool 2']
    expect(await packages.installed()).to.deep.equal(installed.map((entry) => `ii ${entry}`))
    expect(await packages.sh('apt-mark showauto')).to.equal('extra\nhelper\n')
  })

  it('a preview does not change the package lists', async () => {
    packages.offer('demo', 1)
    await packages.install('demo')
    packages.offer('demo', 2)
    const seen = async () =>
      packages.sh(`cd '${packages.folder}' && find lists cache dpkg -type f -exec md5sum {} + | sort`)
    const before = await seen()
    const execute: Execute = async (script) => ok(await packages.sh(script))
    const installer = new ProgramInstaller(execute, {strategy: 'dist-upgrade'}, 'box', new FakeClock(0), undefined)
    expect(expectOk(await installer.available(true))).to.deep.equal([{name: 'demo', installed: '1', available: '2'}])
    expect(await seen()).to.equal(before)
    expect(
      fs.readdirSync('/var/tmp').filter((name) => name.startsWith('homelab-') && name.length === 14),
    ).to.deep.equal([])
  })
})
