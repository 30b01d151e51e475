import {spawnSync} from 'node:child_process'
import fs from 'node:fs'
import {expect} from 'chai'
import {alertChannel, backToOk, statusOf, succeed} from '../helpers/autopilot/back-to-ok.js'
import {FolderSite} from '../helpers/autopilot/folder-site.js'
import {describeAsRoot, TestDocker} from '../helpers/programs/docker.js'
import {mountSquashed} from '../helpers/programs/squashed-share.js'

const [USER, USERS_GROUP, APPLICATION] = [4321, 4322, 33]
const REMOVE_ALL = 'docker ps -aq | xargs -r docker rm --force; docker volume ls -q | xargs -r docker volume rm'

describeAsRoot("a user's login, and data on a NAS", () => {
  const daemon = new TestDocker()
  let site: FolderSite

  const docker = (...args: readonly string[]): string => daemon.run('docker', ...args).trim()
  const shell = (script: string): string => daemon.run('sh', '-ec', `cd "$0"; ${script}`, site.home).trim()
  const startedAt = (): string => docker('inspect', '--format', '{{.State.Status}} {{.State.StartedAt}}', 'web')
  const autopilot = (line: string) => site.homelab('autopilot', ...line.split(' '))
  const run = (line: string) => succeed(site, 'autopilot', ...line.split(' '))

  function configure(service: object = {}): void {
    const services = [{name: site.service, type: 'docker', compose: site.at('photos'), ...service}]
    const config = {backup: {root: site.at('main')}, notifications: [alertChannel(site.alertFile)], services}
    site.write('homelab-autopilot.yaml', JSON.stringify(config))
  }

  function up(mounts: readonly string[], volumes: object = {}): void {
    const web = {image: daemon.image('app'), container_name: 'web', network_mode: 'none', stop_signal: 'SIGKILL'}
    site.write('photos/compose.yaml', JSON.stringify({services: {web: {...web, volumes: mounts}}, volumes}))
    daemon.compose(site.at('photos'), 'up', '--detach')
  }

  function wrap(program: string, script: string): void {
    site.write(`bin/${program}`, `#!/bin/sh\n${script}\n`)
    shell('chmod -R 755 bin')
  }

  /** Makes `ssh` run its commands on this machine: as a user who may use Docker, or as root for `sudo://`. */
  function logInAsUser(): void {
    const asUser = `setpriv --reuid ${USER} --regid ${USER} --groups ${USERS_GROUP}`
    wrap('sudo', 'shift 2; exec "$@"')
    wrap(
      'ssh',
      `for last; do :; done\ncase $last in *'; sudo -n'*) exec sh -c "$last" ;; esac\nexec ${asUser} sh -c "$last"`,
    )
    shell(`chown -R ${USER}:${USER} photos; chmod -R a+rX photos`)
    configure({host: 'ops@apps'})
  }

  before(async () => {
    await daemon.start()
    daemon.publish('app', {version: '1', runs: 'exec /busybox sleep 1000'})
    daemon.run('chmod', '-R', 'a+rX', daemon.at('config'))
    fs.chmodSync(daemon.folder, 0o755)
    fs.chmodSync(daemon.at('socket'), 0o666)
  })
  after(() => daemon.stop())
  beforeEach(() => {
    site = new FolderSite()
    fs.chmodSync(site.home, 0o755)
    const {DOCKER_CONFIG, DOCKER_HOST, PATH} = daemon.environment
    Object.assign(site.env, {DOCKER_CONFIG, DOCKER_HOST, PATH: `${site.at('bin')}:${PATH}`})
    configure()
  })
  afterEach(() => {
    shell(REMOVE_ALL)
    spawnSync('umount', ['--lazy', site.at('share')])
    site.remove()
  })

  describe('a login that is not root', () => {
    function startApplication(owner: string): void {
      site.write('photos/data/1.jpg', 'purr')
      up(['./data:/data'])
      logInAsUser()
      shell(`chown -R ${owner} photos/data`)
    }

    function reportRootless(): void {
      const real = shell('command -v docker')
      wrap('docker', `case "$*" in *SecurityOptions*) echo name=rootless; exit ;; esac\nexec ${real} "$@"`)
    }

    backToOk('owners-not-restorable', 'the host is written with sudo://', () => site, {
      async cause() {
        startApplication(`${APPLICATION}:${APPLICATION}`)
        expect((await autopilot('backup run')).exitCode).to.equal(10)
      },
      follow: ({text}) => configure({host: /sudo:\/\/[\w@]+/.exec(text)![0]}),
    })

    it("a restore that would lose the application's owners is refused while it runs, and works with sudo", async () => {
      startApplication(`${APPLICATION}:${APPLICATION}`)
      await autopilot('backup run')
      shell('rm photos/data/1.jpg')
      const before = startedAt()
      for (const line of ['restore photos --yes', 'restore photos --in-place --yes']) {
        const {exitCode, stderr} = await autopilot(line)
        expect([exitCode, startedAt()], stderr).to.deep.equal([8, before])
        expect(stderr).to.contain('sudo://ops@apps')
      }

      configure({host: 'sudo://ops@apps'})
      await run('restore photos --in-place --yes')
      expect(shell('stat -c %u photos/data/1.jpg')).to.equal(String(APPLICATION))
    })

    it("another user's files in a plain folder are a problem that can be waived, and root's are none", async () => {
      for (const name of ['1.jpg', '2.jpg']) site.write(`photos/${name}`, 'purr')

      logInAsUser()
      configure({type: 'generic', compose: undefined, backup_paths: [site.at('photos')], host: 'ops@apps'})
      shell('chown 0:0 photos/1.jpg')
      await run('backup run')

      shell(`chown ${APPLICATION} photos/2.jpg`)
      expect((await autopilot('backup run')).exitCode).to.equal(10)
      const {stdout, stderr} = await autopilot('status')
      expect(stdout + stderr).to.contain('with its owners')
      await run(`ignore ${/autopilot ignore (\w+)/.exec(stdout + stderr)![1]} --yes`)
      await run('backup run')
      await run('status')
    })

    it("a user's own files are no problem, and come back with their group", async () => {
      startApplication(`${USER}:${USERS_GROUP}`)
      await run('backup run')
      for (const line of ['restore photos --yes', 'restore photos --in-place --yes']) {
        shell('rm photos/data/1.jpg')
        await run(line)
        expect(shell('stat -c %u:%g photos/data/1.jpg')).to.equal(`${USER}:${USERS_GROUP}`)
      }
    })

    it("root's file in a read-only mount is a problem, and a recovery takes sudo from the installed config", async () => {
      shell('mkdir certs; echo key >certs/key; chmod -R a+rX certs')
      up([`${site.at('certs')}:/certs:ro`])
      logInAsUser()
      expect((await autopilot('backup run')).exitCode).to.equal(10)
      await run(`recovery-kit --yes --to ${site.at('kit.yaml')}`)
      shell(`${REMOVE_ALL}; rm -r photos certs homelab-autopilot.yaml`)

      const recover = `recover --kit ${site.at('kit.yaml')} --yes`
      expect((await autopilot(recover)).stdout).to.contain('sudo://ops@apps')
      shell('sed -i s,ops@apps,sudo://ops@apps, homelab-autopilot.yaml')
      await run(recover)
      expect(shell('cat certs/key')).to.equal('key')
    })

    it('excluded files of another owner are no problem', async () => {
      startApplication(`${APPLICATION}:${APPLICATION}`)
      configure({host: 'ops@apps', exclude: ['data']})
      await run('backup run')
    })

    it('rootless Docker gets a warning, and is restored without owners', async () => {
      startApplication(`${APPLICATION}:${APPLICATION}`)
      reportRootless()
      await run('backup run')
      const {findings = [], state} = await statusOf(site)
      expect([state, findings.find(({kind}) => kind === 'owners-not-restorable')?.severity]).to.deep.equal([
        'ok',
        'warning',
      ])

      shell('rm -r photos/data')
      await run('restore photos --in-place --yes')
      expect(shell('cat photos/data/1.jpg')).to.equal('purr')
    })

    it("with rootless Docker, a restore that must change a container user's folder is refused first", async () => {
      startApplication(`${APPLICATION}:${APPLICATION}`)
      reportRootless()
      await run('backup run')
      const before = startedAt()
      const changes = [
        ['chmod 775 photos/data', 'photos/data'],
        ['chmod 755 photos/data; mkdir photos/new', 'photos/new'],
        ['rmdir photos/new; touch photos/data/2.jpg', 'photos/data'],
        ['rm photos/data/*', 'photos/data'],
      ] as const
      for (const [change, folder] of changes) {
        shell(change)
        const {exitCode, stderr} = await autopilot('restore photos --in-place --yes')
        expect([exitCode, startedAt()], `${change}: ${stderr}`).to.deep.equal([8, before])
        expect(stderr).to.contain(site.at(folder)).and.not.to.contain('sudo')
      }

      expect((await autopilot('restore photos --yes')).exitCode).to.equal(8)
      shell(`chown ${USER} photos/data; chmod 555 photos/data`)
      await run('restore photos --in-place --yes')
      expect(shell('cat photos/data/1.jpg')).to.equal('purr')
    })

    it('with rootless Docker, a recovery that loses owners is incomplete', async () => {
      startApplication(`${APPLICATION}:${APPLICATION}`)
      reportRootless()
      await run('backup run')
      await run(`recovery-kit --yes --to ${site.at('kit.yaml')}`)
      shell(`${REMOVE_ALL}; find photos -mindepth 1 -delete`)

      const {exitCode, stdout} = await autopilot('recover --kit kit.yaml --yes')
      expect([exitCode, shell('cat photos/data/1.jpg')], stdout).to.deep.equal([9, 'purr'])
      expect(stdout).to.contain('cannot restore the owners of 2 paths').and.not.to.contain('healthy')
    })
  })

  describe('a share that squashes root', () => {
    beforeEach(async () => {
      shell('mkdir -p share nas/library; echo purr >nas/library/1.jpg')
      shell(`chown -R ${USER}:${USER} nas; chmod -R a+rX nas`)
      mountSquashed(site.at('nas'), site.at('share'))
      up([`${site.at('share/library')}:/library`])
      await run('backup run')
    })

    it('a restore that must write to the share is refused while the application runs', async () => {
      const before = startedAt()
      shell('echo hiss >nas/library/1.jpg')
      const {exitCode, stderr} = await autopilot('restore photos --in-place --yes')
      expect([exitCode, startedAt()], stderr).to.deep.equal([8, before])
      expect(stderr).to.contain('no_root_squash').and.to.contain('--to')
    })

    it('a refused recovery names no plain restore, which needs the lost Compose project', async () => {
      await run(`recovery-kit --yes --to ${site.at('kit.yaml')}`)
      shell(`${REMOVE_ALL}; rm -r photos nas/library/1.jpg homelab-autopilot.yaml`)

      const {exitCode, stderr, stdout} = await autopilot('recover --kit kit.yaml --yes')
      expect(exitCode, stdout + stderr).not.to.equal(0)
      expect(stdout + stderr).to.contain('no_root_squash')
      expect(stdout + stderr).not.to.contain('can be put back')
    })

    it('a share on which only a time differs is no obstacle', async () => {
      shell('touch -d 2020-01-01 nas/library/1.jpg; rm photos/cat.jpg')
      const {stderr} = await run('restore photos --in-place --yes')
      expect(stderr).to.contain('cannot set the modification time')
      expect(fs.existsSync(site.at('photos/cat.jpg'))).to.equal(true)
    })

    it('a restore that finds the obstacle late starts the same container again', async () => {
      const id = docker('ps', '--quiet')
      shell('touch -r nas/library/1.jpg time; echo hiss >nas/library/1.jpg; touch -r time nas/library/1.jpg')
      expect((await autopilot('restore photos --in-place --yes')).exitCode).to.equal(8)
      expect(docker('ps', '--quiet')).to.equal(id)
    })

    it('a restore test warns about the share, and leaves nothing behind', async () => {
      const listing = (): string => shell('find nas photos; ls -A')
      const before = listing()
      const {stderr} = await run('backup test photos')
      expect(stderr).to.contain('no_root_squash')
      expect(listing()).to.equal(before)
    })
  })

  backToOk('component-problem', 'a container that started before its share is restarted', () => site, {
    async cause() {
      shell('mkdir -p nas/library share/library; echo purr >nas/library/1.jpg')
      up([`${site.at('share/library')}:/library`])
      shell('mount --bind nas share')
      docker('exec', 'web', '/busybox', 'sh', '-c', 'echo new >/library/2.jpg')
      await autopilot('backup run')
    },
    follow({text}) {
      // A reboot may come before the owner reads the alert.
      shell(/docker restart \w+/.exec(text)![0])
      shell(/unshare .*?\.tar/.exec(text)![0])
      expect(shell('tar -xOf web-library.tar ./2.jpg')).to.equal('new')
    },
    leavesNotice: 'component-problem',
  })

  it('a recovery keeps a volume that Docker mounts itself, and leaves the application stopped beside a restored database', async () => {
    shell('mkdir first; echo purr >first/1.jpg; mke2fs -q -t ext4 -d first disk 8M')
    const device = shell('losetup --find --show disk')
    try {
      shell("mkdir photos/db; sqlite3 photos/db/app.db 'CREATE TABLE photos (id)'")
      up(['media:/media', './db:/data'], {media: {driver_opts: {type: 'ext4', device}}})
      await run('backup run')
      await run(`recovery-kit --yes --to ${site.at('kit.yaml')}`)
      docker('exec', 'web', '/busybox', 'sh', '-c', 'echo newer >/media/2.jpg')
      shell(`${REMOVE_ALL}; rm -r photos`)

      const {exitCode, stdout} = await autopilot('recover --kit kit.yaml --yes')
      expect([exitCode, docker('ps', '--quiet')], stdout).to.deep.equal([9, ''])
      expect(stdout).to.contain('may be newer than the restored data')
      await run('start photos')
      expect(docker('exec', 'web', '/busybox', 'sh', '-c', '/busybox cat /media/2.jpg; /busybox ls /data')).to.equal(
        'newer\napp.db',
      )
    } finally {
      shell(`${REMOVE_ALL}; losetup --detach ${device}`)
    }
  })

  it('a recovery says that it kept a database on a volume that Docker mounts itself', async () => {
    shell("mkdir first; sqlite3 first/app.db 'CREATE TABLE photos (id)'; mke2fs -q -t ext4 -d first disk 8M")
    const device = shell('losetup --find --show disk')
    try {
      site.write('library/1.jpg', 'purr')
      up(['db:/data', `${site.at('library')}:/library`], {db: {driver_opts: {type: 'ext4', device}}})
      await run('backup run')
      await run(`recovery-kit --yes --to ${site.at('kit.yaml')}`)
      shell(`${REMOVE_ALL}; rm -r photos; echo newer >library/2.jpg`)

      const {exitCode, stdout} = await autopilot('recover --kit kit.yaml --yes')
      expect([exitCode, docker('ps', '--quiet')], stdout).to.deep.equal([9, ''])
      expect(stdout).to.match(/the database \(.*app\.db\) was kept/)
      expect(stdout).not.to.contain('restored database')
    } finally {
      shell(`${REMOVE_ALL}; losetup --detach ${device}`)
    }
  })
})
