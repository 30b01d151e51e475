import {execFile} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import http from 'node:http'
import type {AddressInfo} from 'node:net'
import os from 'node:os'
import path from 'node:path'
import {fileURLToPath} from 'node:url'
import {promisify} from 'node:util'
import {expect} from 'chai'

const root = fileURLToPath(new URL('../..', import.meta.url))
const read = (file: string): string => fs.readFileSync(path.join(root, file), 'utf8')

interface Locked {
  readonly name?: string
  readonly version: string
  readonly integrity: string
}

/** Returns the file in which the cache of npm keeps the tarball with this checksum. `npm ci` has filled that cache. */
function cachedTarball(integrity: string): string {
  const cache = process.env.npm_config_cache ?? path.join(os.homedir(), '.npm')
  const [algorithm = '', digest = ''] = integrity.split('-')
  const hex = Buffer.from(digest, 'base64').toString('hex')
  return path.join(cache, '_cacache/content-v2', algorithm, hex.slice(0, 2), hex.slice(2, 4), hex.slice(4))
}

/** A registry with the versions of the lock file. */
function lockedRegistry(): http.Server {
  const {packages} = JSON.parse(read('package-lock.json')) as {packages: Record<string, Locked>}
  return http.createServer(({headers, url = ''}, response) => {
    const [name = '', checksum] = url.slice(1).split('/-/').map(decodeURIComponent)
    if (checksum !== undefined) {
      const file = cachedTarball(checksum)
      return fs.existsSync(file) ? response.end(fs.readFileSync(file)) : response.writeHead(404).end()
    }

    const versions = Object.entries(packages)
      .filter(([folder, locked]) => (locked.name ?? folder.split('node_modules/').at(-1)) === name)
      .map(([, {integrity, ...manifest}]) => {
        const tarball = `http://${headers.host}/${name}/-/${encodeURIComponent(integrity)}`
        return [manifest.version, {...manifest, name, dist: {integrity, tarball}}] as const
      })
    response.writeHead(versions.length > 0 ? 200 : 404, {
      'cache-control': 'no-store',
      'content-type': 'application/json',
    })
    return response.end(JSON.stringify({name, 'dist-tags': {}, versions: Object.fromEntries(versions)}))
  })
}

describe('the installation from a Git address', function () {
  this.timeout(1_200_000)
  const registry = lockedRegistry()
  let home: string
  let env: NodeJS.ProcessEnv
  let installOutput: string

  const shell = async (line: string) => (await promisify(execFile)('sh', ['-c', line], {cwd: home, env})).stdout

  before(async () => {
    await once(registry.listen(0, '127.0.0.1'), 'listening')
    home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-git-'))
    env = {
      HOME: home,
      PATH: `${home}/.local/bin:${process.env.PATH}`,
      SOURCE: root,
      // The default of npm 12.
      npm_config_allow_git: 'none',
      npm_config_audit: 'false',
      npm_config_registry: `http://127.0.0.1:${(registry.address() as AddressInfo).port}`,
      npm_config_update_notifier: 'false',
    }
    // The repository has the files as they are now, also those that are not committed yet.
    await shell(`
      git init --quiet --bare repository && export GIT_DIR="$HOME/repository" GIT_WORK_TREE="$SOURCE" &&
      git add --all && git -c user.name=Test -c user.email=test@example.org commit --quiet --message Sources`)

    const [lines = ''] = /^repo=git\+.*\nnpm install .*$/m.exec(read('docs/getting-started/install.md')) ?? []
    const install = lines.replace(/git\+\S+/, `git+file://${home}/repository`)
    installOutput = await shell(`${install} 2>&1`)
    await shell(`${install.replace('~/.local', '~/unbuilt')} --ignore-scripts`)
    fs.rmSync(path.join(home, 'repository'), {recursive: true})
    await shell('homelab simulator start --speed instant')
  })

  after(async () => {
    registry.close()
    await shell('if command -v homelab; then homelab simulator stop --purge; fi')
    fs.rmSync(home, {recursive: true, force: true, maxRetries: 10})
  })

  it('the documented command installs a homelab that creates a VM', async () => {
    expect(fs.realpathSync((await shell('command -v homelab')).trim())).to.contain(`${home}/.local/lib/`)
    const created = JSON.parse(await shell('homelab proxmox vm create web ubuntu-22.04 --json'))
    expect(created).to.include({name: 'web'})
    expect(await shell('homelab proxmox vm list')).to.contain('web')
  })

  it('the documented command prints no warning', () => {
    expect(installOutput.split('\n').filter((line) => /warn/i.test(line))).to.deep.equal([])
  })

  it('a homelab whose build npm has skipped says how to get one', async () => {
    const output = await shell('! unbuilt/bin/homelab --version 2>&1')
    expect(output).to.match(/^error: homelab is not built.*\nhint: .*--ignore-scripts=false/)
  })

  it('deploy names the step that builds the binary for the container', async () => {
    await shell('homelab autopilot init --yes')
    const output = await shell('! homelab autopilot deploy --yes 2>&1')
    expect(output).to.match(/missing --program.*standalone\.mjs linux-amd64/s)
  })
})
