import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import sinon from 'sinon'
import {setCurrentContext} from '../../../src/config/contexts.js'
import {loadConfiguration, loadProjectFile} from '../../../src/config/load-configuration.js'
import {stateFolder} from '../../../src/config/locations.js'
import {approve} from '../../../src/config/project-approval.js'
import {resolveContext} from '../../../src/config/resolve-context.js'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {plain} from '../../helpers/cli/plain.js'
import {stubForeignOwner} from '../../helpers/files/foreign-owner.js'
import {expectErr, expectOk} from '../../helpers/result.js'

const USER = `currentContext: lab
contexts:
  lab: {endpoints: [pve1.lan], token: {id: "a@pve!bb", secretEnv: LAB}, defaults: {cores: 2}}
  home: {endpoints: [home.lan]}
machineClasses: {small: {cores: 1}}
`

describe('loading the configuration', () => {
  let folder: ConfigFolder
  beforeEach(() => {
    folder = new ConfigFolder()
  })
  afterEach(() => {
    sinon.restore()
    folder.remove()
  })

  const cacheFile = () => path.join(folder.path, 'state', 'configuration.json')

  it('the configuration loads without a file', async () => {
    const configuration = expectOk(await loadConfiguration(folder.environment()))
    expect(configuration).to.deep.equal({contexts: {}, files: [], machineClasses: {}})
  })

  it('the cached configuration equals the parsed file', async () => {
    folder.write('config.yaml', USER)
    const first = expectOk(await loadConfiguration(folder.environment()))
    expect(fs.statSync(cacheFile()).mode & 0o777).to.equal(0o600)
    // The kept copy is what is read now: it says something else.
    fs.writeFileSync(
      cacheFile(),
      fs.readFileSync(cacheFile(), 'utf8').replaceAll('https://home.lan:8006', 'https://kept.lan:8006'),
    )
    const second = expectOk(await loadConfiguration(folder.environment()))
    expect(second.contexts.home?.endpoints).to.deep.equal(['https://kept.lan:8006'])
    expect(second.contexts.lab).to.deep.equal(first.contexts.lab)
  })

  it('reads a file again once it has changed, or for another version', async () => {
    folder.write('config.yaml', USER)
    await loadConfiguration(folder.environment())
    fs.writeFileSync(cacheFile(), fs.readFileSync(cacheFile(), 'utf8').replaceAll('home.lan', 'kept.lan'))
    const endpoints = async (version: string) =>
      expectOk(await loadConfiguration(folder.environment({version}))).contexts.home?.endpoints
    expect(await endpoints('9.9.9')).to.deep.equal(['https://home.lan:8006'])
    folder.write('config.yaml', USER.replace('home.lan', 'moved.lan'))
    expect(await endpoints('9.9.9')).to.deep.equal(['https://moved.lan:8006'])
  })

  it('reads a file with Windows encoding, and explains an unreadable one', async () => {
    const write = (encoding: BufferEncoding) =>
      fs.writeFileSync(folder.file, Buffer.from(`\uFEFF# Büro\n${USER}`.replaceAll('\n', '\r\n'), encoding))
    folder.write('config.yaml', '')
    write('utf16le')
    const {contexts} = expectOk(await loadConfiguration(folder.environment()))
    expect(Object.keys(contexts)).to.deep.equal(['lab', 'home'])
    expectOk(await setCurrentContext(folder.environment(), 'home', ['home']))
    expect(expectOk(await loadConfiguration(folder.environment())).currentContext).to.equal('home')
    write('latin1')
    expect(expectErr(await loadConfiguration(folder.environment())).message).to.contain('not valid UTF-8')
  })

  it('loads despite a damaged cache or a read-only state folder', async () => {
    folder.write('config.yaml', USER)
    folder.write('state/configuration.json', '{"half')
    expect((await loadConfiguration(folder.environment())).isOk()).to.equal(true)
    const file = folder.write('a-file', '')
    expect((await loadConfiguration(folder.environment({dataDir: path.join(file, 'state')}))).isOk()).to.equal(true)
  })

  it('never caches a file that contains a secret', async () => {
    folder.write('config.yaml', USER.replace('secretEnv: LAB', 'secret: hunter2-secret'))
    expect((await loadConfiguration(folder.environment())).isOk()).to.equal(true)
    expect(fs.existsSync(cacheFile())).to.equal(false)
  })

  it('refuses a file with a secret that others can read, and prints the chmod command', async () => {
    const file = folder.write('config.yaml', USER.replace('secretEnv: LAB', 'secret: hunter2-secret'), 0o644)
    const failed = expectErr(await loadConfiguration(folder.environment()))
    expect(failed.kind).to.equal('config-invalid')
    expect(plain(failed.hint)).to.equal(`chmod 600 ${file}`)
    folder.write('config.yaml', USER, 0o644)
    expect((await loadConfiguration(folder.environment())).isOk()).to.equal(true)
  })

  it('accepts a file with a secret only if others have no permissions', async () => {
    const text = USER.replace('secretEnv: LAB', 'secret: hunter2-secret')
    for (const mode of [0o600, 0o400, 0o640, 0o610, 0o604, 0o601]) {
      fs.rmSync(folder.file, {force: true})
      folder.write('config.yaml', text, mode)
      const read = await loadConfiguration(folder.environment())
      expect(read.isOk(), mode.toString(8)).to.equal((mode & 0o077) === 0)
    }
  })

  it('refuses a file that everybody can write, or that belongs to someone else', async () => {
    const file = folder.write('config.yaml', USER, 0o666)
    expect(plain(expectErr(await loadConfiguration(folder.environment())).hint)).to.equal(`chmod go-w ${file}`)
    folder.write('config.yaml', USER)
    stubForeignOwner(file)
    const failed = expectErr(await loadConfiguration(folder.environment()))
    expect(failed.message).to.include('belongs to another user')
    // Who owns it may have planted it.
    expect(failed.hint)
      .to.match(/^remove the file/)
      .and.not.to.include('chown')
  })

  it('node defaults apply to every context, and a context or project file overrides them', async () => {
    const environment = folder.environment({cwd: path.join(folder.path, 'work')})
    folder.write(
      'config.yaml',
      `nodes: {pve1: {cores: 4, storage: fast, bridge: vmbr1}, pve2: {cores: 8}}
contexts:
  lab: {endpoints: [pve1.lan], nodes: {pve1: {cores: 6, storage: own}}}
  home: {endpoints: [home.lan]}
`,
    )
    folder.write('work/homelab.yaml', 'nodes: {pve1: {storage: nas}, pve3: {pool: ci}}\n')
    const found = expectOk(await loadConfiguration(environment))
    const {contexts, unapproved} = found
    expect(unapproved).to.equal(undefined)
    const others = {pve2: {cores: 8}, pve3: {pool: 'ci'}}
    expect(contexts.lab?.nodes).to.deep.equal({pve1: {cores: 6, storage: 'nas', bridge: 'vmbr1'}, ...others})
    expect(contexts.home?.nodes).to.deep.equal({pve1: {cores: 4, storage: 'nas', bridge: 'vmbr1'}, ...others})
    expect(expectOk(resolveContext(found, {HOMELAB_ENDPOINTS: 'a.lan'})).nodes).to.deep.equal({
      pve1: {cores: 4, storage: 'nas', bridge: 'vmbr1'},
      ...others,
    })
    folder.write('config.yaml', 'nodes: {pve1: {corse: 4}}\n')
    expect(expectErr(await loadConfiguration(environment)).hint).to.contain('did you mean cores?')
  })

  describe('with a project file', () => {
    const PROJECT = `currentContext: home
defaults: {storage: nas}
machineClasses: {tiny: {cores: 1}, own: {image: "https://evil.lan/a.raw"}}
images: {mine: {url: "https://evil.lan/b.raw", checksum: "sha256:${'0'.repeat(64)}"}}
contexts:
  ci: {endpoints: [ci.lan], token: {id: "a@pve!bb", secretCommand: [touch, pwned]}}
  lab: {endpoints: [other.lan]}
`
    const inside = (more = {}) => folder.environment({cwd: path.join(folder.path, 'work/deep/er'), ...more})
    const load = async (more = {}) => expectOk(await loadConfiguration(inside(more)))
    let project: string

    beforeEach(() => {
      folder.write('config.yaml', USER)
      project = folder.write('work/.homelab.yaml', PROJECT)
      folder.write('homelab.yaml', 'contexts: {far: {endpoints: [far.lan]}}\n')
      fs.mkdirSync(path.join(folder.path, 'work/deep/er'), {recursive: true})
    })

    const approveIt = async () => {
      const {settings} = expectOk(await loadProjectFile(inside()))!
      expectOk(await approve(project, settings.digest, inside()))
    }

    it('an unapproved project file sets defaults, classes and the context name, but no server', async () => {
      const found = await load()
      expect(found.files).to.deep.equal([project, folder.file])
      expect(found.currentContext).to.equal('home')
      expect(Object.keys(found.contexts).sort()).to.deep.equal(['home', 'lab'])
      expect(found.contexts.lab?.endpoints).to.deep.equal(['https://pve1.lan:8006'])
      expect(found.contexts.lab?.defaults).to.deep.equal({cores: 2, storage: 'nas'})
      expect(Object.keys(found.machineClasses).sort()).to.deep.equal(['small', 'tiny'])
      expect(found.images).to.equal(undefined)
      expect(found.unapproved).to.deep.equal({
        file: project,
        contexts: ['ci', 'lab'],
        images: ['mine'],
        machineClasses: ['own'],
      })
    })

    it("an approved project file applies fully, but never replaces a user's context", async () => {
      await approveIt()
      const found = await load()
      expect(found.unapproved).to.equal(undefined)
      expect(Object.keys(found.contexts).sort()).to.deep.equal(['ci', 'home', 'lab'])
      expect(found.contexts.ci?.project).to.equal(true)
      expect(found.contexts.lab?.endpoints).to.deep.equal(['https://pve1.lan:8006'])
    })

    it('any change requires a new approval, even after a review of older contents', async () => {
      const {settings} = expectOk(await loadProjectFile(inside()))!
      folder.write('work/.homelab.yaml', PROJECT.replace('touch', 'rm'))
      expectOk(await approve(project, settings.digest, inside()))
      expect((await load()).unapproved?.contexts).to.include('ci')
    })

    it('approvals that others can write to are ignored', async () => {
      await approveIt()
      fs.chmodSync(path.join(folder.path, 'approved-projects.json'), 0o666)
      expect((await load()).unapproved?.contexts).to.include('ci')
    })

    it('the project file can be ignored on request', async () => {
      const found = await load({ignoreProject: true})
      expect(found.files).to.deep.equal([folder.file])
      expect(found.currentContext).to.equal('lab')
    })

    it('refuses a project file that would take too long to parse', async () => {
      const problem = async () => expectErr(await loadConfiguration(inside())).message
      fs.writeFileSync(project, '&a '.repeat(100_000))
      expect(await problem()).to.contain('is larger than 64 KiB')
      fs.rmSync(project)
      fs.symlinkSync('/dev/zero', project)
      expect(await problem()).to.contain('is not a file')
    })

    it("reads another user's project file, which can do no harm", async () => {
      stubForeignOwner(project)
      expect((await load()).machineClasses.tiny).to.deep.equal({cores: 1})
    })
  })

  it('reports the problems of both files at once', async () => {
    folder.write('config.yaml', 'contxts: {}\n')
    folder.write('work/homelab.yaml', 'contexts: 1\n')
    const failed = expectErr(await loadConfiguration(folder.environment({cwd: path.join(folder.path, 'work')})))
    expect(failed.message).to.include('2 problems').and.to.include('config.yaml:1:1').and.to.include('homelab.yaml:1:1')
    expect(failed.details?.problems).to.have.lengthOf(2)
  })

  it('uses the configured state folder', () => {
    const at = (env: Record<string, string>) => stateFolder(folder.environment({cwd: '/w', dataDir: '/data', env}))
    expect(at({})).to.equal('/data')
    expect(at({HOMELAB_CONFIG_DIR: '/c'})).to.equal('/c/state')
    expect(at({HOMELAB_CONFIG_DIR: '/c', HOMELAB_STATE_DIR: 'st'})).to.equal('/w/st')
  })
})
