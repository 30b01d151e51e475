import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {HOST, PASSWORD, release, UnraidLab} from '../helpers/autopilot/unraid-lab.js'
import {AUTOSTART, TEMPLATES} from '../helpers/autopilot/unraid-server.js'
import {STOPPED} from '../helpers/autopilot/unraid-state.js'
import {describeAsRoot} from '../helpers/programs/docker.js'

const NOTES = '/mnt/user/appdata/notes'

// test/soak/unraid.soak.ts has the cases that take longer.
describeAsRoot('an Unraid server', function () {
  this.timeout(600_000)
  const lab = new UnraidLab()
  const {server} = lab
  const {docker} = server

  before(async () => {
    await lab.start()
    docker.publish('notes', release(1))
    server.write(`${NOTES}/note.txt`, 'buy milk')
    server.write('/mnt/user/films/big.mkv', 'a film')
    server.write('/boot/config/super.dat', 'assignments')
    server.write('/boot/previous/bzimage', 'an old kernel')
    server.write(AUTOSTART, 'first\nnotes 5\nlast\n')
    const paths = {'/config': NOTES, '/films': '/mnt/user/films', '/everything': '/mnt/user'}
    server.install('notes', {image: 'notes', paths, extra: `--env=PASSWORD=${PASSWORD}`})
    await lab.discover()
  })
  beforeEach(() => lab.reset())
  after(() => lab.stop())

  it('init finds the server, and a container without its media', () => {
    expect(lab.found).to.deep.equal([
      {name: 'tower', type: 'unraid', host: HOST},
      {name: 'notes', type: 'docker', host: HOST, container: 'notes', exclude_mounts: ['/mnt/user', '/mnt/user/films']},
    ])
  })

  it('a deleted container comes back with its template, appdata, image version and autostart position', async () => {
    lab.configure({notes: {}})
    const template = server.read(`${TEMPLATES}/my-old-notes.xml`)
    await lab.homelab('backup run notes')

    expect(lab.takeTitles()).to.deep.equal([])

    docker.publish('notes', release(2))
    server.run(
      `docker rm --force notes && docker image rm ${docker.image('notes')} && rm -r ${NOTES} ${TEMPLATES}/my-old-notes.xml`,
    )
    server.write(AUTOSTART, 'first\nlast\n')
    server.write('/mnt/user/films/big.mkv', 'a newer film')
    await lab.homelab('backup restore notes --in-place --yes')

    expect(server.takeCalls()).to.deep.equal(['rebuild_container notes'])
    expect(lab.stateOf('notes')).to.equal('1 running')
    expect(server.run('docker exec notes /busybox cat /config/note.txt')).to.equal('buy milk')
    expect(server.read(`${TEMPLATES}/my-old-notes.xml`)).to.equal(template)
    expect(server.read(AUTOSTART)).to.equal('first\nnotes 5\nlast\n')
    expect(server.read('/mnt/user/films/big.mkv')).to.equal('a newer film')
  })

  it('a failed update is rolled back to the kept image', async () => {
    lab.configure({notes: {update: {strategy: 'unraid', watch: '0s', backup: false}}})
    docker.publish('notes', release(3, 'exit 1'))
    await lab.homelab('update notes', 11)
    expect(server.takeCalls()).to.deep.equal(['update_container notes', 'rebuild_container notes'])
    expect(lab.stateOf('notes')).to.equal('1 running')
    expect(lab.takeTitles()).to.deep.equal(['notes: rolled back'])
  })

  it('each disabled disk and a failed parity check send one alert, and the containers stay up', async () => {
    lab.configure({notes: {}})
    await lab.homelab('check')
    const disk1 = {status: 'DISK_DSBL', numErrors: '12'}
    const steps = [
      [{disks: {disk1}}, 'tower (disk1): needs attention'],
      [{disks: {disk1}, variables: {sbSyncExit: '-5'}}, 'tower (parity check): needs attention'],
      [{disks: {disk1, disk2: disk1}, variables: {mdResyncPos: '9'}}, 'tower (disk2): needs attention'],
    ] as const
    for (const [state, title] of steps) {
      server.setState(state)
      await lab.homelab('check tower', 10)
      const rows = (await lab.homelab('check --json', 10)).json<{name: string; state: string}[]>()
      expect(rows.find(({name}) => name === 'notes')?.state).to.equal('up')
      expect(lab.takeTitles()).to.deep.equal([title])
    }

    expect((await lab.homelab('status', 10)).stdout).to.contain('disk1 (BIG_D1) is disabled')
    server.setState()
    await lab.homelab('check')
    expect(lab.takeTitles()).to.have.length(3).and.contain('tower (parity check): recovered')
  })

  it('a stopped array sends one alert, and no backup is stored while its shares are empty', async () => {
    const stop = `sed -i s/STARTED/STOPPED/ /var/local/emhttp/var.ini`
    lab.configure({
      notes: {update: {strategy: 'unraid', watch: '0s'}},
      gone: {type: 'docker', container: 'gone'},
      films: {type: 'generic', backup_paths: ['/mnt/user/films'], pre: stop},
    })
    // The array stops after this backup has begun.
    await lab.homelab('backup run films', 3)
    server.setState({variables: STOPPED})
    await lab.homelab('check', 10)
    await lab.homelab('backup run', 9)
    await lab.homelab('update notes', 3)

    expect(lab.takeTitles()).to.deep.equal(['tower: down'])
    const stored = fs.readdirSync(path.join(lab.home, 'backups'), {recursive: true, encoding: 'utf8'})
    expect(stored.filter((file) => /\.tar/.test(file)).map((file) => path.dirname(file))).to.deep.equal(['tower'])
  })

  it('a pool that cannot be mounted is named by backups, and no restore writes to it or to a folder twice', async () => {
    lab.configure({films: {type: 'generic', backup_paths: ['/mnt/cache/films', '/mnt/user/films']}})
    server.setState({disks: {cache: {fsStatus: 'Unmountable: wrong or no file system'}}})
    const {stderr, stdout} = await lab.homelab('backup run films')
    expect(stdout + stderr).to.contain('/mnt/cache is not in the backup')
    const restore = 'backup restore films --in-place --yes --path'
    expect((await lab.homelab(`${restore} /mnt/cache/films`, 8)).stderr).to.contain('nothing is mounted in /mnt/cache')
    expect((await lab.homelab(`${restore} /mnt`, 8)).stderr).to.contain('are the same files')
  })

  it('a backup of the boot device fails if the device has dropped off its mount point', async () => {
    lab.configure({})
    server.run('mv /boot/config /boot/gone')
    const {stderr, stdout} = await lab
      .homelab('backup run tower', 5)
      .finally(() => server.run('mv /boot/gone /boot/config'))
    expect(stdout + stderr).to.contain('/boot/config not found')
  })

  it('the boot device is backed up without the previous version, and its disk assignments are never restored in place', async () => {
    lab.configure({settings: {type: 'generic', backup_paths: ['/boot/config']}})
    await lab.homelab('backup run')
    await lab.homelab(`backup restore tower --to ${lab.home}/stick`)
    expect(fs.readdirSync(`${lab.home}/stick/boot`)).to.have.members(['calls', 'config'])

    server.write('/boot/config/super.dat', 'newer assignments')
    server.write('/boot/config/domain.cfg', 'a mistake')
    for (const part of ['tower', 'tower --path /boot/config/super.dat', 'settings']) {
      expect((await lab.homelab(`backup restore ${part} --in-place --yes`, 8)).stderr).to.contain(
        'overwrite a data disk',
      )
    }

    await lab.homelab('backup restore tower --in-place --yes --path /boot/config/domain.cfg')
    expect(server.read('/boot/config/domain.cfg')).to.contain('SERVICE')
    expect(server.read('/boot/config/super.dat')).to.equal('newer assignments')
    expect((await lab.homelab('recovery-kit --yes')).stdout).to.contain('# parity: BIG_P1\n# disk1: BIG_D1\n')
  })
})
