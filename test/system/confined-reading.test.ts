import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import {expect} from 'chai'
import {planConfinement} from '../../src/autopilot/platforms/files/confinement/confinement.js'
import {resolvePaths} from '../../src/autopilot/platforms/files/redirection.js'
import {FileLab} from '../helpers/autopilot/file-lab.js'
import {describeAsRoot} from '../helpers/programs/docker.js'
import {expectErr, expectOk} from '../helpers/result.js'

const FOLLOWED = 'Too many levels of symbolic links'

describeAsRoot('reading the folders that a container can write to', () => {
  let lab: FileLab
  let mountPoints: string[]

  async function plan(paths = [lab.source], exclude: readonly string[] = []) {
    return expectOk(
      await planConfinement({paths, exclude, excludedPaths: []}, {host: undefined, programs: lab.programs}),
    )
  }

  /** Runs a script in the lab's folder, and returns its output and errors. */
  async function read(wrapper: readonly string[], script: string): Promise<string> {
    const args = ['-c', `cd "$0"; { ${script}; } 2>&1; true`, lab.home]
    return expectOk(await lab.programs.run({command: 'sh', args, wrapper}))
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
    fs.mkdirSync(lab.at('host'))
    fs.writeFileSync(lab.at('host/secret'), 'secret')
    lab.runContainer(lab.source)
  })
  afterEach(() => {
    for (const point of mountPoints) execFileSync('umount', ['--lazy', point])

    lab.remove()
  })

  it('sees the mounts below a folder, and follows no link in them @smoke', async () => {
    mount(String.raw`source/a b\c`, 'outer')
    mount(String.raw`source/a b\c/inner`, 'inner')
    const {remedies, wrapper} = await plan()

    expect(remedies).to.be.empty
    expect(await read(wrapper, 'cat source/*/file source/*/inner/file')).to.equal('outerinner')
    expect(await read(wrapper, 'readlink source/*/link')).to.equal(`${lab.at('host')}\n`)
    for (const folder of ['source/*', 'source/*/inner']) {
      expect(await read(wrapper, `cd ${folder}; cat link/secret`)).to.contain(FOLLOWED)
    }

    expect(fs.readFileSync('/proc/self/mountinfo', 'utf8')).not.to.contain(`${lab.source} `)
    expect(await read([], 'cat source/*/link/secret')).to.equal('secret')
  })

  it('protects the visible one of mounts that hide each other, and keeps it read-only', async () => {
    mount('source/disk/hidden', 'hidden')
    mount('source/disk', 'covered')
    execFileSync('mount', ['-o', 'remount,bind,ro', mount('source/disk', 'visible')])
    const {wrapper} = await plan()

    expect(await read(wrapper, 'cat source/disk/file')).to.equal('visible')
    expect(await read(wrapper, 'cat source/disk/link/secret')).to.contain(FOLLOWED)
    expect(await read(wrapper, 'touch source/disk/new')).to.contain('Read-only')
  })

  it("follows no link that a neighbor puts in the place of a service's folder", async () => {
    lab.write('media/secret', 'film')
    const {wrapper} = await plan([lab.at('source/media')])
    fs.rmSync(lab.at('source/media'), {recursive: true})
    fs.symlinkSync(lab.at('host'), lab.at('source/media'))

    expect(await read(wrapper, 'cat source/media/secret')).to.contain(FOLLOWED)
  })

  it('knows a container that reaches a folder through a bind mount of the host', async () => {
    const alias = lab.at('alias')
    fs.mkdirSync(alias)
    execFileSync('mount', ['--bind', lab.source, alias])
    mountPoints.unshift(alias)
    lab.runContainer(alias)
    const media = lab.at('source/media')
    const {wrapper} = await plan([media])
    fs.symlinkSync(lab.at('host'), `${alias}/media`)

    expect(await read(wrapper, 'cat source/media/secret')).to.contain(FOLLOWED)
    expect(expectOk(await resolvePaths([media], {}, lab.programs)).redirected).to.have.length(1)
  })

  it("keeps the links among the host's libraries", async () => {
    const libraries = execFileSync('sh', ['-c', 'ls -d /usr/lib/*-linux-gnu'], {encoding: 'utf8'}).trim().split('\n')
    lab.runContainer(...libraries)

    expect(await read((await plan(libraries)).wrapper, 'tar --version')).to.contain('GNU tar')
  })

  // Not every kernel has autofs, so this only looks for the listing that would trigger it.
  it('lists an automount before each program leaves the namespace of the host, unless it is excluded', async () => {
    const point = mount('source/share', 'shared')
    lab.wrap('cat', `$real "$@"; echo "systemd-1 ${point} autofs rw 0 0"`)
    lab.wrap('unshare', `stat -c %X ${point} >${lab.at('listed-at')}; exec $real "$@"`)
    async function isListed(exclude: readonly string[]): Promise<boolean> {
      const {wrapper} = await plan([lab.source], exclude)
      fs.utimesSync(point, 0, 0)
      await read(wrapper, 'true')
      return Number(fs.readFileSync(lab.at('listed-at'), 'utf8')) > 0
    }

    expect(await isListed([])).to.equal(true)
    expect(await isListed([point])).to.equal(false)
  })

  it('reads nothing if one mount below the folder cannot be protected', async () => {
    const point = mount('source/disk', 'text')
    lab.wrap('mount', `case "$*" in *${point}) exit 0 ;; esac; exec $real "$@"`)
    const {wrapper} = await plan()

    const failed = expectErr(await lab.programs.run({command: 'true', args: [], wrapper}, {accepted: [0, 1]}))
    expect(failed.message).to.contain(`cannot set nosymfollow and nodev on the mount at ${point}`)
  })

  for (const [program, script] of [
    ['unshare', 'exit 1'],
    ['mount', 'case "$*" in *nosymfollow*) exit 0 ;; esac; exec $real "$@"'],
  ] as const) {
    it(`warns only about a container's folders if ${program} cannot protect them`, async () => {
      lab.wrap(program, script)
      const {remedies, wrapper} = await plan()

      expect(wrapper).to.be.empty
      expect([...remedies.keys()].join()).to.contain(`links in ${lab.source}: the host cannot make a private mount`)
      expect((await plan([lab.at('host')])).remedies).to.be.empty
    })
  }

  it('keeps the links in a folder that our programs run from, and warns', async () => {
    lab.runContainer(lab.home)
    fs.symlinkSync('/bin/echo', lab.at('bin/linked'))
    fs.symlinkSync(lab.at('host'), lab.at('source/link'))
    const {remedies, wrapper} = await plan()

    expect(await read(wrapper, 'linked works')).to.equal('works\n')
    expect(await read(wrapper, 'cat source/link/secret')).to.contain(FOLLOWED)
    expect([...remedies.keys()].join()).to.contain(`links in ${lab.home}: the programs of the backup use that folder`)
  })
})
