import {spawnSync} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {fileURLToPath} from 'node:url'
import {expect} from 'chai'

const root = fileURLToPath(new URL('../..', import.meta.url))

/** What an installed copy sees: no variables of this project or of npm, and a home of its own. */
function cleanEnvironment(home: string): NodeJS.ProcessEnv {
  const inherited = Object.entries(process.env).filter(
    ([name]) => !/^(npm_|HOMELAB|XDG_|NODE_|NO_COLOR|FORCE_COLOR)/i.test(name),
  )
  return {...Object.fromEntries(inherited), HOME: home, NO_COLOR: '1', npm_config_update_notifier: 'false'}
}

describe('the npm package', () => {
  let folder: string
  let prefix: string
  let files: string[]

  function run(program: string, args: readonly string[], cwd = folder) {
    const env = {...cleanEnvironment(folder), REPOSITORY_URL: 'https://git.example/ann/homelab'}
    const {status, stderr, stdout} = spawnSync(program, args, {cwd, encoding: 'utf8', env})
    return {status, stderr, stdout}
  }

  const installed = (...args: string[]) => run(path.join(prefix, 'bin/homelab'), args)

  before(() => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-package-'))
    prefix = path.join(folder, 'prefix')

    const packed = run(process.execPath, ['scripts/release/pack.mjs', folder], root)
    expect(packed.status, packed.stderr).to.equal(0)
    const tarball = fs.readdirSync(folder).find((name) => name.endsWith('.tgz'))
    expect(tarball, packed.stdout).to.be.a('string')
    const list = run('tar', ['-tzf', tarball!])
    files = list.stdout.trim().split('\n')

    // Offline: everything it needs to run is inside.
    const install = run('npm', [
      'install',
      '--global',
      '--prefix',
      prefix,
      '--offline',
      '--no-audit',
      '--no-fund',
      tarball!,
    ])
    expect(install.status, install.stderr).to.equal(0)
  })

  after(() => fs.rmSync(folder, {recursive: true, force: true, maxRetries: 10}))

  it('the package contains only the program and its documents', () => {
    const tops = new Set(files.map((file) => file.split('/')[1]))
    expect([...tops].sort()).to.deep.equal(
      [
        'CHANGELOG.md',
        'LICENSE',
        'README.md',
        'bin',
        'dist',
        'docs',
        'oclif.manifest.json',
        'package.json',
        'skills',
      ].sort(),
    )
    expect(files.filter((file) => file.startsWith('package/bin/')).sort()).to.deep.equal([
      'package/bin/check-node.js',
      'package/bin/package.json',
      'package/bin/run.js',
    ])
    expect(files).to.include.members(['package/dist/completion.json', 'package/dist/reference.html'])
    expect(files.filter((file) => /\.map$|\.test\.|node_modules|meta\.json/.test(file))).to.deep.equal([])
  })

  it('installs none of the bundled libraries', () => {
    const file = path.join(prefix, 'lib/node_modules/homelab/package.json')
    expect(JSON.parse(fs.readFileSync(file, 'utf8'))).not.to.have.property('dependencies')
  })

  it('the package names the repository of the release, which provenance requires', () => {
    const {repository} = JSON.parse(fs.readFileSync(path.join(prefix, 'lib/node_modules/homelab/package.json'), 'utf8'))
    expect(repository).to.deep.equal({type: 'git', url: 'git+https://git.example/ann/homelab.git'})
  })

  it('installs the man pages', () => {
    const pages = files.filter((file) => file.startsWith('package/dist/man/')).map((file) => path.basename(file))
    expect(pages).to.include.members(['homelab.1', 'homelab-proxmox-vm.1'])
    expect(fs.readdirSync(path.join(prefix, 'share/man/man1')).sort()).to.deep.equal(pages.sort())
  })

  it('the package contains no path of the build machine', () => {
    const home = path.join(prefix, 'lib/node_modules/homelab')
    const telling = fs
      .readdirSync(home, {recursive: true, encoding: 'utf8'})
      .filter((file) => /\.(c?js|json|ts|txt)$/.test(file))
      .filter((file) => fs.readFileSync(path.join(home, file), 'utf8').includes(root))
    expect(telling).to.deep.equal([])
  })

  it('the start-up manifest contains little more than the command names', () => {
    const file = path.join(prefix, 'lib/node_modules/homelab/oclif.manifest.json')
    const {commands} = JSON.parse(fs.readFileSync(file, 'utf8'))
    expect(fs.statSync(file).size / Object.keys(commands).length).to.be.at.most(300)
  })

  it('a second start uses the compile cache of the first', () => {
    const cache = path.join(folder, 'compiled')
    const list = () => {
      const env = {...cleanEnvironment(folder), HOMELAB_CACHE_DIR: cache}
      const {status} = spawnSync(path.join(prefix, 'bin/homelab'), ['context', 'list'], {cwd: folder, env})
      expect(status).to.equal(0)
      return fs.readdirSync(path.join(cache, 'code')).map((name) => fs.statSync(path.join(cache, 'code', name)).ino)
    }

    const first = list()
    expect(first).to.not.be.empty
    // Files that V8 does not take are replaced.
    expect(list()).to.deep.equal(first)
  })

  it('the installed program prints its name and version', () => {
    const {version} = JSON.parse(fs.readFileSync(path.join(root, 'package.json'), 'utf8'))
    const {status, stdout} = installed('--version')
    expect(status).to.equal(0)
    expect(stdout).to.match(new RegExp(`^homelab/${RegExp.escape(version)} `))
  })

  it('the installed program lists its topics', () => {
    const {status, stdout} = installed('help')
    expect(status).to.equal(0)
    expect(stdout).to.contain('USAGE').and.to.contain('Manage VMs, containers, storage and nodes')
  })

  it('a successful command prints nothing on stderr', () => {
    const {status, stderr, stdout} = installed('help', 'exit-codes', '--json')
    expect({status, stderr}).to.deep.equal({status: 0, stderr: ''})
    expect(JSON.parse(stdout)).to.be.an('array').that.is.not.empty
  })

  it('--jq works with the bundled jq', () => {
    const {status, stdout} = installed('help', 'exit-codes', '--jq', '.[0].code')
    expect(status).to.equal(0)
    expect(stdout.trim()).to.equal('0')
  })

  it('NODE_ENV=development does not change the output', () => {
    const {status, stderr, stdout} = spawnSync(path.join(prefix, 'bin/homelab'), ['help', 'exit-codes'], {
      cwd: folder,
      encoding: 'utf8',
      env: {...cleanEnvironment(folder), CONTENT_TYPE: 'json', HOMELAB_CONTENT_TYPE: 'json', NODE_ENV: 'development'},
    })
    expect({status, stderr}).to.deep.equal({status: 0, stderr: ''})
    expect(stdout).to.match(/^CODE/)
  })

  it('runs a simulated cluster and lists its guests', () => {
    const started = installed('simulator', 'start', '--name', 'packaged', '--speed', 'instant', '--json')
    expect(started.status, started.stdout + started.stderr).to.equal(0)
    try {
      const list = installed('proxmox', 'vm', 'list', '--json')
      expect({status: list.status, stderr: list.stderr}).to.deep.equal({status: 0, stderr: ''})
      expect(JSON.parse(list.stdout).map((guest: {name: string}) => guest.name)).to.include('ubuntu-22.04')
    } finally {
      expect(installed('simulator', 'stop', '--name', 'packaged').status).to.equal(0)
    }
  })

  describe('as a library', () => {
    let project: string

    before(() => {
      project = path.join(folder, 'project')
      fs.mkdirSync(path.join(project, 'node_modules'), {recursive: true})
      fs.symlinkSync(path.join(prefix, 'lib/node_modules/homelab'), path.join(project, 'node_modules/homelab'))
      fs.writeFileSync(path.join(project, 'package.json'), JSON.stringify({type: 'module'}))
    })

    it('starts the simulator in the process of a test', () => {
      const program = `
        import https from 'node:https'
        import {startSimulator} from 'homelab/simulator'
        const simulator = await startSimulator({fixture: 'demo', speed: 'instant'})
        const headers = {Authorization: 'PVEAPIToken=' + simulator.tokenId + '=' + simulator.tokenSecret}
        https.get(simulator.url + '/api2/json/version', {agent: false, headers, rejectUnauthorized: false}, async (response) => {
          console.log(response.statusCode, JSON.parse((await response.toArray()).join('')).data.release)
          await simulator.stop()
        })`
      fs.writeFileSync(path.join(project, 'main.js'), program)
      const {status, stderr, stdout} = run(process.execPath, ['main.js'], project)
      expect({status, stderr, stdout}).to.deep.equal({status: 0, stderr: '', stdout: '200 9.3\n'})
    })

    it('the package includes type declarations', () => {
      const program = `
        import {startSimulator, type Simulator} from 'homelab/simulator'
        const simulator: Simulator = await startSimulator({fixture: 'demo', pveVersion: '9.2'})
        const url: string = simulator.url
        // @ts-expect-error there is no such release
        await startSimulator({pveVersion: '1.0'})
        await simulator.stop()
        console.log(url)`
      fs.writeFileSync(path.join(project, 'main.ts'), program)
      const options = [
        '--noEmit',
        '--strict',
        '--skipLibCheck',
        '--target',
        'es2023',
        '--module',
        'nodenext',
        '--ignoreConfig',
      ]
      const types = ['--types', 'node', '--typeRoots', path.join(root, 'node_modules/@types')]
      const tsc = path.join(root, 'node_modules/typescript/bin/tsc')
      const {status, stdout} = run(process.execPath, [tsc, ...options, ...types, 'main.ts'], project)
      expect({status, stdout}).to.deep.equal({status: 0, stdout: ''})
    })
  })
})
