import fs from 'node:fs'
import {expect} from 'chai'
import {FolderSite} from '../helpers/autopilot/folder-site.js'
import {describeAsRoot, TestDocker} from '../helpers/programs/docker.js'

describeAsRoot('A container that can write above the mount of a Docker service', () => {
  const docker = new TestDocker()
  let site: FolderSite
  const autopilot = (line: string) => site.homelab('autopilot', ...line.split(' '))
  const running = (): string[] => docker.run('docker', 'ps', '--format', '{{.Names}}').split('\n')

  before(async () => {
    await docker.start()
    docker.publish('box', {
      version: '1',
      runs: 'until /busybox rm /data/crash 2>/dev/null; do /busybox sleep 1; done; exit 1',
    })
  })
  after(() => docker.stop())
  beforeEach(() => {
    site = new FolderSite()
    Object.assign(site.env, docker.environment)
    site.write('data/media/film', 'frames')
    site.write('app/settings', 'first')
    configure()
  })
  afterEach(() => {
    docker.run('sh', '-c', 'docker ps -aq | xargs -r docker rm --force')
    site.remove()
  })

  function configure(settings = {}): void {
    const app = {name: 'app', type: 'docker', compose: site.at('app'), health_checks: [], ...settings}
    const backup = {root: site.at('main'), restore_testing: {enabled: false}}
    site.write('homelab-autopilot.yaml', JSON.stringify({backup, services: [app]}))
  }

  function startPlayer(...volumes: readonly string[]): void {
    const player = {image: docker.image('box'), network_mode: 'none', stop_signal: 'SIGKILL', container_name: 'player'}
    const mounts = volumes.map((volume) => site.at(volume))
    site.write('app/compose.yaml', JSON.stringify({services: {player: {...player, volumes: mounts}}}))
    docker.compose(site.at('app'), 'up', '--detach')
  }

  /** Creates a stopped container of no project. */
  function createDownloader(volume = site.at('data')): void {
    docker.run('docker', 'create', '--name=downloader', `--volume=${volume}:/data`, docker.image('box'))
  }

  function moveMedia(target: string): void {
    fs.renameSync(site.at('data/media'), target)
    fs.symlinkSync(target, site.at('data/media'))
  }

  it('a mount behind the link of another project is left out until the owner allows its target', async () => {
    startPlayer('data/media:/media')
    docker.run(
      'docker',
      'volume',
      'create',
      '-o',
      'type=none',
      '-o',
      'o=bind',
      '-o',
      `device=${site.at('data')}`,
      'all',
    )
    createDownloader('all')
    expect((await autopilot('backup run')).exitCode).to.equal(0)

    moveMedia(site.at('disk'))
    const {exitCode, stderr, stdout} = await autopilot('backup run')
    expect(exitCode).to.equal(10)
    expect(stdout + stderr).to.contain(`add ${site.at('disk')} to allowed_link_targets`)
    expect(stdout + stderr).not.to.contain('missing')

    configure({allowed_link_targets: [site.at('disk')]})
    expect((await autopilot('backup run')).exitCode).to.equal(0)
    fs.rmSync(site.at('disk/film'))
    expect((await autopilot('restore app --in-place --yes')).exitCode).to.equal(0)
    expect(fs.readdirSync(site.at('disk'))).to.deep.equal(['film'])
  })

  it('a restore skips a root that another project has chosen, also after its container is gone', async () => {
    const planted = site.at(`vfs/dir/${'a'.repeat(64)}/planted`)
    fs.mkdirSync(planted, {recursive: true})
    moveMedia(planted)
    startPlayer('data/media:/media')
    // Without the downloader, the backup follows the link as earlier versions did.
    expect((await autopilot('backup run')).exitCode).to.equal(0)

    fs.rmSync(`${planted}/film`)
    fs.rmSync(site.at('data/media'))
    fs.mkdirSync(site.at('data/media'))
    for (const flags of ['--yes', '--in-place --yes']) {
      fs.rmSync(site.at('app/settings'))
      const {exitCode, stderr} = await autopilot(`restore app ${flags}`)
      expect(stderr).to.contain(`${planted} is left as it is`)
      expect(exitCode).to.equal(9)
      expect(running()).to.include('player')
      expect(fs.existsSync(site.at('app/settings'))).to.equal(true)
      expect(fs.readdirSync(planted)).to.deep.equal([])
    }
  })

  it("a restore follows the owner's link above both mounts to a new disk", async () => {
    fs.renameSync(site.at('data'), site.at('disk1'))
    fs.symlinkSync(site.at('disk1'), site.at('data'))
    startPlayer('data/media:/media')
    createDownloader()
    expect((await autopilot('backup run')).exitCode).to.equal(0)

    for (const name of ['data', 'disk1']) fs.rmSync(site.at(name), {recursive: true})

    fs.mkdirSync(site.at('disk2'))
    fs.symlinkSync(site.at('disk2'), site.at('data'))
    const {exitCode, stderr} = await autopilot('restore app --in-place --yes')
    expect(exitCode, stderr).to.equal(0)
    expect(fs.readdirSync(site.at('disk2/media'))).to.deep.equal(['film'])
    expect(fs.existsSync(site.at('disk1'))).to.equal(false)
  })

  for (const outcome of ['starts', 'does not start']) {
    it(`a recovery names a skipped root and how to get it, if the service ${outcome}`, async () => {
      moveMedia(site.at('disk'))
      startPlayer('data/media:/media')
      expect((await autopilot('backup run')).exitCode).to.equal(0)
      expect((await autopilot(`recovery-kit --yes --to ${site.at('kit.yaml')}`)).exitCode).to.equal(0)

      docker.run('docker', 'rm', '--force', 'player')
      for (const name of ['app', 'disk']) fs.rmSync(site.at(name), {recursive: true})
      // Docker cannot mount a link without a target.
      if (outcome === 'starts') fs.mkdirSync(site.at('disk'))

      createDownloader()
      const {exitCode, stdout} = await autopilot(`recover --kit ${site.at('kit.yaml')} --yes`)
      expect(exitCode, stdout).to.equal(9)
      expect(stdout).to.contain(`add ${site.at('disk')} to allowed_link_targets`)
      expect(stdout).not.to.contain('the data of app is restored')

      configure({allowed_link_targets: [site.at('disk')]})
      const [remedy] = /restore app --in-place --backup \S+/.exec(stdout)!
      expect((await autopilot(`${remedy} --yes`)).exitCode).to.equal(0)
      expect(fs.readdirSync(site.at('disk'))).to.deep.equal(['film'])
    })
  }

  it('a restore does not start a container that has redirected its own mount, and does not bring the link back', async () => {
    moveMedia(site.at('disk'))
    startPlayer('data:/data', 'data/media:/media')
    expect((await autopilot('backup run')).exitCode).to.equal(10)
    // It must crash, because a container that its owner has stopped would stay stopped anyway.
    site.write('data/crash', '')
    docker.run('docker', 'wait', 'player')

    expect((await autopilot('restore app --in-place --yes')).stderr).to.contain('the container player can change')
    expect(running()).not.to.include('player')

    fs.rmSync(site.at('data/media'))
    await autopilot('restore app --in-place --yes')
    expect(running()).to.include('player')
    expect(fs.lstatSync(site.at('data/media')).isDirectory()).to.equal(true)
  })

  it('a forged marker replaces no read-only mount, but an interrupted restore does', async () => {
    startPlayer('data/media:/media:ro')
    createDownloader()
    expect((await autopilot('backup run')).exitCode).to.equal(0)

    site.write('data/media/film', 'newer')
    site.write('data/media.homelab-restore', '')
    expect((await autopilot('restore app --in-place --yes')).exitCode).to.equal(0)
    expect(fs.readFileSync(site.at('data/media/film'), 'utf8')).to.equal('newer')

    // The first attempt fills the empty folder, and then fails to start the container.
    fs.rmSync(site.at('data/media/film'))
    const real = docker.run('sh', '-c', 'command -v docker').trim()
    site.write('bin/docker', `#!/bin/sh\ncase " $* " in *" start "* | *" up "*) exit 1 ;; esac\nexec ${real} "$@"\n`)
    fs.chmodSync(site.at('bin/docker'), 0o755)
    site.env['PATH'] = `${site.at('bin')}:${docker.environment['PATH']}`
    expect((await autopilot('restore app --in-place --yes')).exitCode).not.to.equal(0)

    fs.rmSync(site.at('bin/docker'))
    site.write('data/media/film', 'half')
    expect((await autopilot('restore app --in-place --yes')).exitCode).to.equal(0)
    expect(fs.readFileSync(site.at('data/media/film'), 'utf8')).to.equal('frames')
  })
})
