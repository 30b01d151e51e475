import fs from 'node:fs'
import {expect} from 'chai'
import {stringify} from 'yaml'
import {HOST, release, UnraidLab} from '../helpers/autopilot/unraid-lab.js'
import {describeAsRoot} from '../helpers/programs/docker.js'

const PROJECTS = '/boot/config/plugins/compose.manager/projects'
const NOTES = '/mnt/user/appdata/notes'

describeAsRoot('the applications of an Unraid server', function () {
  this.timeout(900_000)
  const lab = new UnraidLab()
  const {server} = lab
  const {docker} = server
  const networkOf = (name: string): string => server.run(`docker exec ${name} /busybox readlink /proc/self/ns/net`)

  before(async () => {
    await lab.start()
    for (const image of ['notes', 'vpn']) docker.publish(image, release(1))

    server.write(`${NOTES}/note.txt`, 'buy milk')
    server.write('/mnt/user/appdata/vpn/key', 'a key')
    const hook = {'/opt/unraid/tailscale': '/usr/local/share/docker/tailscale_container_hook'}
    server.install('notes', {image: 'notes', paths: {'/config': NOTES, '/everything': '/mnt/user'}})
    server.install('vpn', {image: 'vpn', paths: {'/config': '/mnt/cache/appdata/vpn', ...hook}})
    server.install('torrent', {image: 'vpn', network: 'container:vpn'})
    fs.rmSync(server.at('/usr/local/share'), {recursive: true})

    const blog = {image: docker.image('${IMAGE}'), network_mode: 'none', stop_signal: 'SIGKILL'}
    server.write('/mnt/user/stacks/blog/docker-compose.yml', stringify({services: {blog}}))
    server.write('/mnt/user/secrets/blog.env', 'IMAGE=vpn\n')
    server.write(`${PROJECTS}/Blog/name`, 'My-Blog v1.0')
    server.write(`${PROJECTS}/Blog/indirect`, '/mnt/user/stacks/blog')
    server.write(`${PROJECTS}/Blog/envpath`, '/mnt/user/secrets/blog.env')
    server.write(`${PROJECTS}/Blog/docker-compose.override.yml`, 'services: {blog: {labels: {icon: pen}}}')
    await lab.discover()
  })
  beforeEach(() => lab.reset())
  after(() => lab.stop())

  it('init finds a container without data, and a Compose project that is down', () => {
    const common = {type: 'docker', host: HOST}
    expect(lab.found).to.deep.equal([
      {name: 'tower', type: 'unraid', host: HOST},
      {name: 'my_blog_v1_0', ...common, compose: '/mnt/user/stacks/blog', project: 'my_blog_v1_0', health_checks: []},
      {name: 'notes', ...common, container: 'notes', exclude_mounts: ['/mnt/user']},
      {name: 'torrent', ...common, container: 'torrent', backup: false},
      {name: 'vpn', ...common, container: 'vpn'},
    ])
  })

  it('init finds VMs with the folders of their disks, also if their names have spaces', async () => {
    const disk = (type: string, file: string, target: string): string =>
      `<disk type="file" device="${type}"><source file="${file}"/><target dev="${target}"/></disk>`
    const disks =
      disk('disk', '/mnt/cache/vms/Windows 11/vdisk1.img', 'hda') + disk('cdrom', '/mnt/user/isos/a.iso', 'hdb')
    const domain = `<name>Windows 11</name><memory>8192</memory><os><type>hvm</type></os><devices>${disks}</devices>`
    server.write('/boot/node.xml', `<node><domain type="test">${domain}</domain></node>`)
    // The test driver of libvirt needs no daemon.
    server.write(
      '/usr/local/sbin/virsh',
      '#!/bin/sh\nshift 2; exec /usr/bin/virsh --connect test:///boot/node.xml "$@"\n',
    )
    server.run(`chmod +x /usr/local/sbin/virsh; echo 'SERVICE="enable"' >/boot/config/domain.cfg`)
    await lab.discover()
    expect(lab.found.at(-2)).to.deep.include({
      type: 'libvirt',
      domain: 'Windows 11',
      backup_paths: ['/mnt/user/domains', '/mnt/cache/vms/Windows 11'],
    })
    expect(lab.found.at(-1)).to.deep.include({name: 'tower-libvirt', backup_paths: ['/etc/libvirt']})
  })

  it('a restore test starts a container, whose mount of all shares does not cover the data of others', async () => {
    lab.configure({notes: {}})
    await lab.homelab('backup run notes')
    expect(lab.alerts[0]?.text).to.contain('no service backs up container vpn on')
    expect((await lab.homelab('backup test notes')).stdout).to.contain('restored in')
    await lab.homelab('validate --online')
    await lab.homelab('estimate')
  })

  it('a failed update is rolled back to the kept image, and the data that it has migrated is restored', async () => {
    lab.configure({notes: {update: {strategy: 'unraid', watch: '0s'}}})
    docker.publish('notes', release(3, '/busybox touch /config/migrated; exit 1'))
    const {stderr, stdout} = await lab.homelab('update notes', 11)

    expect(server.takeCalls().slice(0, 2), stdout + stderr).to.deep.equal([
      'update_container notes',
      'rebuild_container notes',
    ])
    expect(lab.stateOf('notes')).to.equal('1 running')
    expect(fs.readdirSync(server.at(NOTES))).to.deep.equal(['note.txt'])
    expect(lab.takeTitles()).to.contain('notes: rolled back')
  })

  it('an update and its rollback start a container without autostart, and recreate the users of its network', async () => {
    lab.configure({vpn: {update: {strategy: 'unraid', watch: '0s', backup: false}}})
    docker.publish('vpn', release(2))
    await lab.homelab('update vpn')
    expect(server.takeCalls()).to.deep.equal(['update_container vpn', 'rebuild_container torrent'])
    // The second container has an image of the same name, but was not meant to be updated.
    expect([lab.stateOf('vpn'), lab.stateOf('torrent')]).to.deep.equal(['2 running', '1 running'])
    expect(networkOf('torrent')).to.equal(networkOf('vpn'))

    await lab.homelab('rollback vpn --yes')
    expect(server.takeCalls()).to.deep.equal(['rebuild_container vpn', 'rebuild_container torrent'])
    expect(lab.stateOf('vpn')).to.equal('1 running')
    expect(networkOf('torrent')).to.equal(networkOf('vpn'))
    expect(server.run('docker ps --all --format {{.Names}}').split('\n')).to.have.members(['notes', 'torrent', 'vpn'])
  })

  it('a container with files in an anonymous volume is not updated, and is restored with that volume', async () => {
    server.install('wiki', {image: 'vpn', extra: '--volume=/pages'})
    server.run('docker exec wiki /busybox touch /pages/home')
    lab.configure({wiki: {type: 'docker', container: 'wiki', update: {strategy: 'unraid', watch: '0s'}}})
    await lab.homelab('backup run wiki')
    docker.publish('vpn', release(3))
    const {stderr, stdout} = await lab.homelab('update wiki', 6)
    expect(stdout + stderr).to.contain('the container would lose its files in /pages')

    server.run('docker rm --force --volumes wiki')
    expect((await lab.homelab('backup restore wiki --in-place --yes')).stderr).to.contain(
      'the container has an anonymous volume',
    )
    expect(server.run('docker exec wiki /busybox ls /pages; docker rm --force --volumes wiki >/dev/null')).to.equal(
      'home',
    )
  })

  it('a project of the Compose plugin is started with its env and override files, and comes back with its settings', async () => {
    lab.configure({my_blog_v1_0: {}})
    await lab.homelab('start my_blog_v1_0')
    await lab.homelab('backup run my_blog_v1_0')
    const containers = 'docker ps --quiet --filter label=icon=pen'
    server.run(`docker rm --force $(${containers}) && rm -r ${PROJECTS}/Blog /mnt/user/stacks/blog`)

    await lab.homelab('backup restore my_blog_v1_0 --in-place --yes')
    expect(server.read(`${PROJECTS}/Blog/indirect`)).to.equal('/mnt/user/stacks/blog')
    server.run(`docker rm --force $(${containers})`)
  })

  it('the paths of a share on its pool and its disks are one location', async () => {
    server.write('/mnt/cache/data/letter', 'on the pool')
    server.write('/mnt/disk1/data/moved', 'moved by the mover')
    const repository = `sftp:${HOST}:/mnt/user/data/backups`
    const data = {type: 'generic', backup_paths: ['/mnt/cache/data']}
    lab.configure({data}, {backend: 'restic', repository, repository_password: 'secret'})
    const {stderr, stdout} = await lab.homelab('backup run data')
    expect(stdout + stderr).to.contain('/mnt/disk1/data is not in the backup')
    await lab.homelab(`backup restore data --to ${lab.home}/data`)
    expect(fs.readdirSync(`${lab.home}/data/mnt/cache/data`)).to.deep.equal(['letter'])
    await lab.homelab('status data --lost tower', 10)
    expect((await lab.homelab('validate --online')).stderr).to.contain('would be lost with its array')

    lab.reset()
    // The running container writes to the same folder under another name.
    lab.configure({vpn: {}})
    await lab.homelab('backup run vpn')
    server.run(`docker run --detach --name=editor --network=none -v /mnt/user/appdata/vpn:/data ${docker.image('vpn')}`)
    expect((await lab.homelab('backup restore vpn --in-place --yes', 8)).stderr).to.contain('write to it (editor)')
  })
})
