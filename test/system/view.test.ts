import {execFileSync, spawn} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import {setTimeout as sleep} from 'node:timers/promises'
import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import {query} from '../../src/autopilot/core/programs/paths.js'
import type {Programs} from '../../src/autopilot/core/programs/program.js'
import type {UpdateSettings} from '../../src/autopilot/core/settings/update.js'
import {confined} from '../../src/autopilot/platforms/files/confinement/confinement.js'
import {withHooks} from '../../src/autopilot/platforms/files/hooks.js'
import {disksOf} from '../../src/autopilot/platforms/files/mounts.js'
import {resolvePaths} from '../../src/autopilot/platforms/files/redirection.js'
import {Updaters} from '../../src/autopilot/platforms/updaters.js'
import {FileLab} from '../helpers/autopilot/file-lab.js'
import {describeAsRoot} from '../helpers/programs/docker.js'
import {expectErr, expectOk} from '../helpers/result.js'

const FOLLOWED = 'Too many levels of symbolic links'

describeAsRoot('the view of a Docker service', () => {
  let lab: FileLab
  let mountPoints: string[]
  let opened: Programs[]

  /** Returns the runner of a service that has only been told its files, as in a backup. */
  async function plan(paths = [lab.source], exclude: readonly string[] = []) {
    const {programs} = confined(lab.open(), {...lab.service, type: 'docker', paths: [], container: 'gallery'})
    opened.push(programs)
    const remedies = expectOk(await programs.view!.coverTree({paths, exclude, excludedPaths: []}, programs))
    return {programs, remedies}
  }

  /** Runs a script in the lab's folder, and returns its output and errors. */
  async function read(programs: Programs, script: string): Promise<string> {
    const args = ['-c', `cd "$0"; { ${script}; } 2>&1; true`, lab.home]
    return expectOk(await programs.run({command: 'sh', args}))
  }

  const namespaceOf = (programs: Programs): Promise<string> => read(programs, 'readlink /proc/self/ns/mnt')

  /** Returns the processes that see the source folder as a mount. */
  function processesInView(): number[] {
    const script = 'grep -lsF " $0 " /proc/[0-9]*/mountinfo | cut -d / -f 3'
    return execFileSync('sh', ['-c', script, lab.source], {encoding: 'utf8'}).split('\n').filter(Boolean).map(Number)
  }

  async function untilNoneIsInView(): Promise<void> {
    while (processesInView().length > 0) await sleep(20)
  }

  /** Mounts a new filesystem with a file, and a link to the host's secret. */
  function mount(name: string, text: string): string {
    const point = lab.at(name)
    fs.mkdirSync(point, {recursive: true})
    execFileSync('mount', ['-t', 'tmpfs', 'none', point])
    mountPoints.unshift(point)
    fs.writeFileSync(`${point}/file`, text)
    fs.symlinkSync(lab.at('host'), `${point}/link`)
    return point
  }

  beforeEach(async () => {
    lab = await FileLab.create()
    mountPoints = []
    opened = []
    fs.mkdirSync(lab.at('host'))
    fs.writeFileSync(lab.at('host/secret'), 'secret')
    lab.runContainer(lab.source)
  })
  afterEach(async () => {
    for (const {view} of opened) await view!.close()

    for (const point of mountPoints) execFileSync('umount', ['--lazy', point])

    lab.remove()
  })

  it('sees the mounts below a folder, and follows no link in them @smoke', async () => {
    mount(String.raw`source/a b\c`, 'outer')
    mount(String.raw`source/a b\c/inner`, 'inner')
    const {programs, remedies} = await plan()

    expect(remedies).to.be.empty
    expect(await read(programs, 'cat source/*/file source/*/inner/file')).to.equal('outerinner')
    expect(await read(programs, 'readlink source/*/link')).to.equal(`${lab.at('host')}\n`)
    for (const folder of ['source/*', 'source/*/inner']) {
      expect(await read(programs, `cd ${folder}; cat link/secret`)).to.contain(FOLLOWED)
    }

    expect(fs.readFileSync('/proc/self/mountinfo', 'utf8')).not.to.contain(`${lab.source} `)
    expect(await read(lab.programs, 'cat source/*/link/secret')).to.equal('secret')
  })

  it('protects the visible one of mounts that hide each other, and keeps it read-only', async () => {
    mount('source/disk/hidden', 'hidden')
    mount('source/disk', 'covered')
    execFileSync('mount', ['-o', 'remount,bind,ro', mount('source/disk', 'visible')])
    const {programs} = await plan()

    expect(await read(programs, 'cat source/disk/file')).to.equal('visible')
    expect(await read(programs, 'cat source/disk/link/secret')).to.contain(FOLLOWED)
    expect(await read(programs, 'touch source/disk/new')).to.contain('Read-only')
  })

  it("follows no link that a neighbor puts in the place of a service's folder", async () => {
    lab.write('media/secret', 'film')
    const {programs} = await plan([lab.at('source/media')])
    fs.rmSync(lab.at('source/media'), {recursive: true})
    fs.symlinkSync(lab.at('host'), lab.at('source/media'))

    expect(await read(programs, 'cat source/media/secret')).to.contain(FOLLOWED)
  })

  it('knows a container that reaches a folder through a bind mount of the host', async () => {
    const alias = lab.at('alias')
    fs.mkdirSync(alias)
    execFileSync('mount', ['--bind', lab.source, alias])
    mountPoints.unshift(alias)
    lab.runContainer(alias)
    const media = lab.at('source/media')
    const {programs} = await plan([media])
    fs.symlinkSync(lab.at('host'), `${alias}/media`)

    expect(await read(programs, 'cat source/media/secret')).to.contain(FOLLOWED)
    expect(expectOk(await resolvePaths([media], {}, lab.programs)).redirected).to.have.length(1)
  })

  it("keeps the links among the host's libraries", async () => {
    const libraries = execFileSync('sh', ['-c', 'ls -d /usr/lib/*-linux-gnu'], {encoding: 'utf8'}).trim().split('\n')
    lab.runContainer(...libraries)

    expect(await read((await plan(libraries)).programs, 'tar --version')).to.contain('GNU tar')
  })

  // Not every kernel has autofs, so this only looks for the listing that would trigger it.
  it('lists an automount before it leaves the namespace of the host, unless it is excluded', async () => {
    const point = mount('source/share', 'shared')
    lab.wrap('cat', `$real "$@"; echo "systemd-1 ${point} autofs rw 0 0"`)
    lab.wrap('unshare', `stat -c %X ${point} >${lab.at('listed-at')}; exec $real "$@"`)
    async function isListed(exclude: readonly string[]): Promise<boolean> {
      fs.utimesSync(point, 0, 0)
      await plan([lab.source], exclude)
      return Number(fs.readFileSync(lab.at('listed-at'), 'utf8')) > 0
    }

    expect(await isListed([])).to.equal(true)
    expect(await isListed([point])).to.equal(false)
  })

  it('reads nothing if one mount below the folder cannot be protected', async () => {
    const point = mount('source/disk', 'text')
    lab.wrap('mount', `case "$*" in *${point}) exit 0 ;; esac; exec $real "$@"`)
    const {programs} = confined(lab.open(), {...lab.service, type: 'docker', container: 'gallery'})
    programs.view!.cover([lab.source])

    const failed = expectErr(await programs.run({command: 'touch', args: [lab.at('ran')]}, {accepted: [0, 1]}))
    expect(failed.message).to.contain(`cannot set nosymfollow and nodev on the mount at ${point}`)
    expect(fs.existsSync(lab.at('ran'))).to.equal(false)
  })

  it('opens no device', async () => {
    execFileSync('mknod', [lab.at('source/zero'), 'c', '1', '5'])
    const {programs} = await plan()

    expect(await read(lab.programs, 'head -c 3 source/zero | wc -c')).to.equal('3\n')
    expect(await read(programs, 'head -c 3 source/zero')).to.contain('Permission denied')
  })

  it('is made once for all programs, and ends when it is closed @smoke', async () => {
    const {programs} = await plan()
    const namespaces = await Promise.all([programs, programs.uninterruptible()].map((runner) => namespaceOf(runner)))
    namespaces.push(await programs.within(600_000, (limited) => namespaceOf(limited)))

    expect(namespaces).to.deep.equal(Array(3).fill(`${fs.readlinkSync(`/proc/${processesInView()[0]}/ns/mnt`)}\n`))
    await programs.view!.close()
    expect(processesInView()).to.be.empty
  })

  it('ends when its run is killed', async () => {
    const script = `
      import {confined} from './src/autopilot/platforms/files/confinement/confinement.js'
      import {StubAutopilot} from './test/helpers/autopilot/stub-autopilot.js'
      import {Programs} from './src/autopilot/core/programs/program.js'
      const autopilot = new StubAutopilot({programs: new Programs(process.env)})
      const {programs} = confined(autopilot, {name: 'app', type: 'docker', exclude: []})
      await programs.view.coverTree({paths: [process.argv[1]], exclude: [], excludedPaths: []}, programs)
      console.log('ready')
      process.stdin.resume()`
    const options = ['--import', './scripts/sources.mjs', '--input-type=module']
    const run = spawn(process.execPath, [...options, '--eval', script, lab.source])
    await once(run.stdout, 'data')
    expect(processesInView()).not.to.be.empty

    run.kill('SIGKILL')
    await untilNoneIsInView()
  })

  it('is made again after it was lost, also for a program that starts before anyone has noticed', async () => {
    fs.symlinkSync(lab.at('host'), lab.at('source/link'))
    const {programs} = await plan()
    for (const pid of processesInView()) process.kill(pid, 'SIGKILL')

    expect(await read(programs, 'cat source/link/secret')).to.contain(FOLLOWED)
    expect(await read(programs, 'cat source/link/secret')).to.contain(FOLLOWED)
    expect(processesInView()).not.to.be.empty
  })

  for (const [title, remove] of [
    ['renamed', () => fs.renameSync(lab.source, lab.at('former'))],
    ['deleted', () => fs.rmSync(lab.source, {recursive: true})],
  ] as const) {
    it(`protects a folder that takes the place of a ${title} one`, async () => {
      const {programs} = await plan()
      remove()
      fs.mkdirSync(lab.source)
      fs.symlinkSync(lab.at('host'), lab.at('source/link'))

      expect(await read(programs, 'cat source/link/secret')).to.contain(FOLLOWED)
    })
  }

  it('protects a folder that did not exist at first', async () => {
    const {programs} = await plan([lab.source, lab.at('later')])
    fs.mkdirSync(lab.at('later'))
    fs.symlinkSync(lab.at('host'), lab.at('later/link'))

    expect(await read(programs, 'cat later/link/secret')).to.contain(FOLLOWED)
  })

  it('shows a share that was mounted later to the next program, without its links', async () => {
    fs.mkdirSync(lab.at('source/share'))
    const {programs} = await plan()
    mount('source/share', 'shared')

    expect(await read(programs, 'cat source/share/file')).to.equal('shared')
    expect(await read(programs, 'cat source/share/link/secret')).to.contain(FOLLOWED)
  })

  it('keeps a later mount from a running program, and releases an unrelated disk', async () => {
    const shared = mount('shared', '')
    execFileSync('mount', ['--make-shared', shared])
    const usb = mount('shared/usb', 'letter')
    fs.mkdirSync(lab.at('shared/app/share'), {recursive: true})
    const {programs} = await plan([lab.at('shared/app')])
    const script = 'echo ready; read -r _; ls -A "$0/usb" "$0/app/share" | grep -cx file'
    const {ended, process: child} = await programs.start({command: 'sh', args: ['-c', script, shared]})
    await once(child.stdout, 'data')

    mount('shared/app/share', 'shared')
    execFileSync('umount', [usb])
    mountPoints = mountPoints.filter((point) => point !== usb)
    child.stdin.end('\n')

    expect(String(await once(child.stdout, 'data'))).to.equal('0\n')
    await ended
  })

  it("does not hold another project's folder", async () => {
    const other = mount('other', 'text')
    lab.runContainer(lab.source, other)
    const {programs} = await plan()

    expect(await read(programs, 'cat other/link/secret')).to.equal('secret')
    programs.view!.coverTarget(lab.at('other/restored'))
    expect(await read(programs, 'cat other/link/secret')).to.contain(FOLLOWED)
  })

  it('protects all folders of the service if Docker does not answer', async () => {
    lab.wrap('docker', 'exit 1')
    fs.symlinkSync(lab.at('host'), lab.at('source/link'))
    const {programs} = confined(lab.open(), {...lab.service, type: 'docker', paths: [], compose: lab.source})
    opened.push(programs)

    expect(await read(programs, 'cat source/link/secret')).to.contain(FOLLOWED)
  })

  it('protects each program by itself on a host without nsenter', async () => {
    lab.wrap('nsenter', 'exit 127')
    fs.symlinkSync(lab.at('host'), lab.at('source/link'))

    expect(await read((await plan()).programs, 'cat source/link/secret')).to.contain(FOLLOWED)
  })

  it('does not take its own mounts for disks', async () => {
    const {programs} = await plan()

    expect(expectOk(await disksOf(undefined, [], programs)).mounted).not.to.include(lab.source)
    expect(expectOk(await query('cat /proc/self/mounts; printf "\\0"', [], undefined, programs))[0]).to.contain(
      lab.source,
    )
  })

  it('starts a program in its working directory, and reports a missing one', async () => {
    const {programs} = await plan()

    expect(expectOk(await programs.run({command: 'pwd', args: [], cwd: lab.source}))).to.equal(`${lab.source}\n`)
    expect(expectErr(await programs.run({command: 'no-such-program', args: []})).kind).to.equal('not-supported')
  })

  it("leaves the owner's hooks outside, and is closed while they run", async () => {
    fs.symlinkSync(lab.at('host'), lab.at('source/link'))
    const {programs} = await plan()
    const post = `cd ${lab.home}; { cat source/link/secret; grep -lsF " $PWD/source " /proc/[0-9]*/mountinfo || :; } >out`

    expectOk(await withHooks({...lab.service, post}, {}, programs, () => okAsync()))
    expect(fs.readFileSync(lab.at('out'), 'utf8')).to.equal('secret')
  })

  it("leaves the owner's update script outside", async () => {
    fs.symlinkSync(lab.at('host'), lab.at('source/link'))
    const command = ['cp', lab.at('source/link/secret'), lab.at('out')]
    const update: UpdateSettings = {
      strategy: 'script',
      command,
      undo: command,
      snapshot: false,
      restart: false,
      watchMs: 0,
    }
    const autopilot = lab.open()
    const service = {...lab.service, type: 'docker', paths: [], container: 'gallery', update}
    const {programs} = confined(autopilot, service)
    opened.push(programs)
    programs.view!.cover([lab.source])
    expect(await read(programs, 'cat source/link/secret')).to.contain(FOLLOWED)

    const updater = expectOk(await new Updaters(autopilot).of(service))
    expectOk(await updater.rollBack({id: 'undo', run: 'earlier', time: 0}))
    expect(fs.readFileSync(lab.at('out'), 'utf8')).to.equal('secret')
  })

  for (const [program, script] of [
    ['unshare', 'exit 1'],
    ['mount', 'case "$*" in *nosymfollow*) exit 0 ;; esac; exec $real "$@"'],
  ] as const) {
    it(`warns only about a container's folders if ${program} cannot protect them`, async () => {
      lab.wrap(program, script)
      const {programs, remedies} = await plan()

      expect(await namespaceOf(programs)).to.equal(await namespaceOf(lab.programs))
      expect([...remedies.keys()].join()).to.contain(`links in ${lab.source}: the host cannot make a private mount`)
      expect((await plan([lab.at('host')])).remedies).to.be.empty
    })
  }

  it('keeps the links in a folder that our programs run from, and warns', async () => {
    lab.runContainer(lab.home)
    fs.symlinkSync('/bin/echo', lab.at('bin/linked'))
    fs.symlinkSync(lab.at('host'), lab.at('source/link'))
    const {programs, remedies} = await plan()

    expect(await read(programs, 'linked works')).to.equal('works\n')
    expect(await read(programs, 'cat source/link/secret')).to.contain(FOLLOWED)
    expect([...remedies.keys()].join()).to.contain(`links in ${lab.home}: the programs of the backup use that folder`)
  })
})
