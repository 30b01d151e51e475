import {execFileSync, spawn} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {fileURLToPath} from 'node:url'
import {gzipSync} from 'node:zlib'
import {expect} from 'chai'
import {startCluster, type TestCluster} from '../helpers/proxmox/cluster.js'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const NODE = process.env['WINDOWS_NODE'] || path.join(ROOT, 'node_modules/.cache/windows-node/node.exe')
const USER = 'Zoë Müller'

describe('the program on Windows, under Wine', () => {
  let cluster: TestCluster
  let home: string
  let profile: string

  /** Runs a program with files as its streams, because Node.js for Windows crashes on a Linux pipe. */
  async function run(command: readonly string[], input = '', cwd = profile) {
    const variables = [
      `PATH=${process.env['PATH']}`,
      `HOME=${home}`,
      `USER=${USER}`,
      'LANG=C.UTF-8',
      `TZ=${process.env['TZ']}`,
      `WINEPREFIX=${home}/wine`,
      'WINEDEBUG=-all',
      // Wine would offer to download .NET and a browser engine.
      'WINEDLLOVERRIDES=mscoree,mshtml=',
    ]
    const at = (stream: string) => path.join(home, stream)
    fs.writeFileSync(at('in'), input)
    const stdio = [fs.openSync(at('in'), 'r'), fs.openSync(at('out'), 'w'), fs.openSync(at('err'), 'w')]
    // Wine passes on variables that Windows does not have, such as SHELL.
    const child = spawn('env', ['-i', ...variables, ...command], {cwd, stdio})
    for (const descriptor of stdio) fs.closeSync(descriptor)

    await once(child, 'close')
    return {
      status: child.exitCode,
      stdout: fs.readFileSync(at('out'), 'utf8'),
      stderr: fs.readFileSync(at('err'), 'utf8'),
    }
  }

  const attempt = (line: string, input?: string) =>
    run(['wine', NODE, `Z:${path.join(ROOT, 'bin/run.js')}`, ...line.split(' ')], input)

  async function homelab(line: string, input?: string): Promise<string> {
    const {status, stderr, stdout} = await attempt(line, input)
    expect(status, `${line}: ${stderr}${stdout}`).to.equal(0)
    return stdout.trim()
  }

  /** Asks the cluster from Linux, so that the answer does not depend on the program under test. */
  const onLinux = async (line: string) => (await cluster.run([...line.split(' '), '--json'])).json()

  before(async () => {
    home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-wine-'))
    profile = path.join(home, 'wine/drive_c/users', USER)
    cluster = await startCluster()
    const {status, stderr} = await run(['wine', 'winecfg', '-v', 'win10'], '', home)
    expect(status, stderr).to.equal(0)

    const {fingerprint, tokenId, tokenSecret, url} = cluster.simulator
    await homelab(
      `auth login ${url} --name lab --fingerprint ${fingerprint} --token-id ${tokenId} --secret-stdin --use`,
      tokenSecret,
    )
  })

  after(async () => {
    for (const option of ['--kill', '--wait']) await run(['wineserver', option], '', home)

    await cluster.stop()
    fs.rmSync(home, {recursive: true, force: true, maxRetries: 10})
  })

  it('a login is saved in a profile whose name has a space and accents', () => {
    const config = fs.readFileSync(path.join(profile, 'AppData/Local/homelab/config.yaml'), 'utf8')
    expect(config).to.contain(cluster.simulator.url)
  })

  it('the six main commands change the cluster', async () => {
    expect(await homelab('cluster status')).to.match(/pve1 .*online/)
    await homelab('vm create web ubuntu-22.04 --no-ssh-key --start')
    await homelab('lxc create cache debian-12 --no-ssh-key')
    await homelab('snapshot create web clean')
    const task = await homelab('backup run web --storage nas --no-wait')
    await homelab(`task wait ${task}`)

    expect(await onLinux('vm show web')).to.include({status: 'running'})
    expect(await onLinux('lxc show cache')).to.include({type: 'lxc'})
    expect(JSON.stringify(await onLinux('snapshot list web'))).to.contain('"clean"')
    expect(await onLinux('backup list web')).to.have.length(1)
  })

  const image = Buffer.concat([Buffer.from('QFI\u00FB\0\0\0\u0003', 'latin1'), Buffer.alloc(65_536)])
  for (const [format, compress] of Object.entries({
    gz: () => gzipSync(image),
    xz: () => execFileSync('xz', {input: image}),
  })) {
    it(`vm create unpacks a local .${format} image without other programs`, async () => {
      fs.writeFileSync(path.join(profile, `${format}.qcow2.${format}`), compress())
      await homelab(`vm create from-${format} --image .\\${format}.qcow2.${format} --no-ssh-key --yes`)
      expect(await onLinux(`vm show from-${format}`)).to.include({name: `from-${format}`})
    })
  }

  it('apply makes the change in an exported file that was saved with Windows line ends', async () => {
    await homelab('export vm scratch --to .\\cluster')
    const folder = path.join(profile, 'cluster')
    const name = fs.readdirSync(folder, {recursive: true, encoding: 'utf8'}).find((file) => file.includes('scratch'))!
    const edited = fs.readFileSync(path.join(folder, name), 'utf8').replace(/cores: \d+/, 'cores: 3')
    fs.writeFileSync(path.join(folder, name), edited.replaceAll('\n', '\r\n'))
    await homelab('apply -f .\\cluster --yes')
    expect((await onLinux('vm config show scratch')).config).to.include({cores: 3})
  })

  it('a backup is downloaded, continued and uploaded with its notes', async () => {
    await onLinux('backup run dns --storage nas --notes Zoë')
    const download = async () => JSON.parse(await homelab('backup download dns --to .\\archives --json'))
    const {path: written, sha256} = await download()
    const name = path.win32.basename(written)
    const file = path.join(profile, 'archives', name)
    fs.truncateSync(file, 100)
    fs.renameSync(file, `${file}.part`)
    expect(await download()).to.include({resumedBytes: 100, sha256})

    const volume = await homelab(`backup upload .\\archives\\${name} --storage local --node pve1 -o name`)
    expect((await onLinux(`backup show ${volume}`)).notes).to.contain('Zoë')
  })

  it('autopilot recover says that it needs Linux, and writes no config file', async () => {
    const {status, stderr} = await attempt('autopilot recover --from .\\usb --yes')
    expect(stderr).to.contain('runs only on Linux')
    expect(status).not.to.equal(0)
    expect(fs.readdirSync(path.join(profile, 'AppData/Local/homelab'))).not.to.include('homelab-autopilot.yaml')
  })
})
