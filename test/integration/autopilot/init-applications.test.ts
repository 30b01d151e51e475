import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {EXIT_CODES} from '../../../src/domain/failure.js'
import {DeployedLab} from '../../helpers/autopilot/deployed-lab.js'
import {mediaHost} from '../../helpers/autopilot/media-host.js'
import {runCommand} from '../../helpers/cli/run-command.js'
import {fakeSsh, type FakeSsh} from '../../helpers/network/fake-ssh.js'

const FILE = 'homelab-autopilot.yaml'

describe('autopilot init with a cluster and a Docker host', () => {
  let lab: DeployedLab
  let ssh: FakeSsh
  let env: Record<string, string>
  beforeEach(async () => {
    lab = await DeployedLab.start({})
    ssh = fakeSsh()
    env = {...ssh.env, PATH: `${mediaHost(lab.laptop)}:${ssh.env.PATH}`}
  })
  afterEach(async () => {
    ssh.remove()
    await lab.stop()
  })

  const at = (name: string): string => path.join(lab.laptop.path, name)
  const run = (line: string, platform: NodeJS.Platform = 'linux') =>
    runCommand(line.trim().split(' '), {configDir: lab.laptop.path, env, runtime: {platform}})
  const init = (flags = '', platform?: NodeJS.Platform) =>
    run(`autopilot init --yes --host root@apps ${flags}`, platform)

  it('init and deploy name the applications without a destination, and init leaves no mount out', async () => {
    const {stderr, stdout} = await init()
    expect(stdout, stderr).to.contain('guest backups go to storage')
    expect(stderr).to.contain('gallery, player cannot be backed up').and.to.contain('--root DIR')
    expect(stderr).to.contain(`--replace --exclude-mount ${at('films')}`)
    expect(lab.laptop.read(FILE)).not.to.contain('exclude')
    expect((await lab.deploy('--dry-run')).stderr).to.contain('gallery, player cannot be backed up')
  })

  it('the command printed for a disk that is too small leaves out only the largest mount', async () => {
    const refused = await init('--mount nas:100GiB')
    expect(refused.exitCode, refused.stderr).to.equal(EXIT_CODES['no-capacity'])
    expect(fs.existsSync(at(FILE))).to.equal(false)

    const {exitCode, stderr} = await run(/autopilot init .*/.exec(refused.stderr)![0])
    expect(exitCode, stderr).to.equal(0)
    expect(lab.laptop.read(FILE))
      .to.contain(`exclude_mounts: [${at('films')}]`)
      .and.not.to.contain('gallery/photos')
  })

  it('deploy creates the disk that was chosen on a Mac, and warns if another disk replaces it', async () => {
    const {stderr} = await init('--mount nas:2TiB', 'darwin')
    expect(stderr).to.contain('deletes the backups')
    const planned = await lab.deploy('--dry-run')
    expect(planned.json().steps[0]).to.contain('/mnt/backups')
    expect(planned.stderr).not.to.contain('root disk')
    expect((await lab.deploy('--dry-run', '--mount', 'nas:8GiB,mp=/data')).stderr).to.contain('root disk')
  })

  it('a second init excludes a mount inside another mount, and refuses a path that is no mount', async () => {
    await run('autopilot init --yes')
    expect((await init('--exclude-mount /flims')).exitCode).to.equal(EXIT_CODES.usage)
    await init(`--exclude-mount ${at('gallery/photos')}`)
    expect(lab.laptop.read(FILE)).to.contain(`exclude: [${at('gallery/photos')}]`)
  })

  it('init names the snapshot folders on a host, except those in an excluded mount', async () => {
    for (const name of ['films/.zfs/snapshot/a', 'gallery/photos/.snapshots/1/a']) lab.laptop.write(name, '')

    const {stderr} = await init(`--exclude-mount ${at('films')}`)
    expect(stderr)
      .to.contain(`snapshots in ${at('gallery/photos/.snapshots')}.`)
      .and.not.to.contain('.zfs')
  })

  it('init says that backups may pause containers', async () => {
    expect((await init()).stderr).to.contain('may pause containers for some seconds')
  })

  it('init shows progress while it searches a host', async () => {
    expect((await init('--verbose')).stderr).to.contain('search root@apps for services')
  })

  it('--mount is refused for files on this machine', async () => {
    expect((await init('--mount nas:2TiB --copy-to ./usb')).stderr).to.contain('cannot see the files of this machine')
  })
})
