import fs from 'node:fs'
import {expect} from 'chai'
import {NOON} from '../helpers/cli/program.js'
import {stepsOn} from '../helpers/guests/guest-steps.js'
import {buildPostgresImage, POSTGRES_DATA, waitInContainer} from '../helpers/programs/database-images.js'
import {describeAsRoot} from '../helpers/programs/docker.js'
import {HOST, OPS, ReferenceHome} from './reference-home.js'

/** The VMIDs of the autopilot's container and of another guest. */
const [VMID, DNS] = [300, 200]

const SAMPLES = [
  'system/photos',
  'system/photos/compose.yaml',
  'system/photos/db',
  'data/library',
  'data/library/1.jpg',
]

/** Each test continues where the one before it has ended. */
describeAsRoot('the disasters of the reference home', function () {
  this.bail(true)
  this.timeout(900_000)
  let home: ReferenceHome
  const steps = stepsOn(() => home.cluster)
  const at = (name: string): string => home.docker.at(name)
  const docker = (...args: readonly string[]): string => home.docker.run('docker', ...args).trim()
  const sql = (text: string): string => docker('exec', 'db', 'psql', '-XAt', '-U', 'postgres', '-c', text)
  const running = (): string[] => docker('ps', '--format', '{{.Names}}').split('\n').filter(Boolean).sort()
  const fingerprint = (name: string): string => home.docker.run('find', at(name), '-printf', '%p %i %C@\n')
  /** The owners and modes of the project, its database and the library. */
  const permissions = (): string => home.docker.run('stat', '-c', '%n %u:%g %a', ...SAMPLES.map((name) => at(name)))
  let originalPermissions: string
  const backupDisk = (): string => String(steps.config(VMID)['mp0']).split(',')[0]!
  const restartPolicy = (): string => docker('inspect', '--format', '{{.HostConfig.RestartPolicy.Name}}', 'web')
  const awaitDatabase = () => waitInContainer(home.docker, 'db', 'pg_isready')

  /** Returns the commands that a text suggests. Each has a line of its own, or ends one. */
  const commandsIn = (text: string): string[] =>
    [...text.matchAll(/(?:^|: ) *((?:homelab|ssh|ssh-keygen) .*)$/gm)].map(([, command]) => command!)

  /** What a recovery of the Docker host must leave alone. */
  const autopilotState = (): string[] => [
    home.container.read('/root/.config/homelab/homelab-autopilot.yaml'),
    home.container.read('/run/homelab-autopilot.pid'),
    ...home.cluster.requests.filter(({method}) => method !== 'GET').map(({path}) => path),
  ]

  /** Returns the IDs of the backups, newest first. */
  async function backupIds(): Promise<string[]> {
    const {stdout} = await home.homelab('homelab autopilot backup list')
    return [...stdout.matchAll(/^photos .* (\w+)$/gm)].map(([, id]) => id!)
  }

  function addPhoto(id: number): void {
    home.write(`data/library/${id}.jpg`, `photo ${id}`)
    sql(`INSERT INTO photos VALUES (${id})`)
  }

  before(async () => {
    home = new ReferenceHome()
    await home.start()
    const shared = {image: buildPostgresImage(home.docker), network_mode: 'none'}
    const db = {environment: {POSTGRES_PASSWORD: 'secret'}, volumes: [`./db:${POSTGRES_DATA}`]}
    const web = {
      entrypoint: ['sleep', '10000'],
      stop_signal: 'SIGKILL',
      restart: 'always',
      volumes: [`${at('data/library')}:/library`],
    }
    const services = {db: {...shared, ...db, container_name: 'db'}, web: {...shared, ...web, container_name: 'web'}}
    home.write('system/photos/compose.yaml', JSON.stringify({services}))
    home.docker.compose(at('system/photos'), 'up', '--detach')
    await awaitDatabase()
    sql('CREATE TABLE photos (id int)')
    addPhoto(1)
    home.docker.run('chown', `${OPS}:${OPS}`, at('system/photos'), at('system/photos/compose.yaml'))
    home.docker.run('chown', '-R', '33:33', at('data/library'))
    originalPermissions = permissions()

    // This image was made here, and is in no registry.
    const waiver = {not_backed_up: [`image ${shared.image}`]}
    const settings = {
      timezone: NOON,
      hypervisor: {type: 'proxmox'},
      backup: {root: '/mnt/backups', backend: 'restic', restore_testing: {enabled: false}},
      deploy: {mount: 'nas:8GiB,mp=/mnt/backups', ssh_from: ['127.0.0.1']},
      services: [{name: 'photos', type: 'docker', host: `sudo://${HOST}`, compose: at('system/photos'), ...waiver}],
    }
    home.write('laptop/config/homelab-autopilot.yaml', JSON.stringify(settings))
    await home.homelab(`homelab autopilot deploy --storage local-lvm --vmid ${VMID} --yes`)
    await home.homelab('homelab autopilot backup run')
  })
  after(() => home.stop())
  afterEach(() => {
    expect(permissions()).to.equal(originalPermissions)
    expect(home.docker.run('find', at('host/ops'), '-uid', '0')).to.equal('')
  })

  it("root is refused in the host's own words, and a user's login gets sudo", async () => {
    const add = `homelab autopilot add folder ${at('data')} --dry-run --host`
    expect((await home.homelab(`${add} root@apps`, 4)).stderr).to.contain('Please login as ops')
    expect((await home.homelab(`${add} ${HOST}`)).stdout).to.contain(`sudo://${HOST}`)
  })

  it('the Docker host loses its system disk, and the printed commands bring back all but the surviving library', async () => {
    addPhoto(2)
    const library = fingerprint('data')
    docker('rm', '--force', 'db', 'web')
    fs.rmSync(at('system'), {recursive: true})
    await home.installHost()

    const refused = await home.homelab('homelab autopilot recover --yes', 8)
    const [forget, accept, deploy] = commandsIn(refused.stderr)
    home.shell(`${forget} && ${accept}`)
    // The deployment reports that the project is missing.
    await home.homelab(`${deploy} --yes`, 9)

    const before = autopilotState()
    const {stdout} = await home.homelab('homelab autopilot recover --yes', 9)
    expect(stdout).to.contain('is older than the surviving files')
    expect(running()).not.to.include('web')
    await home.homelab(commandsIn(stdout)[0]!)
    await awaitDatabase()
    expect([running(), sql('TABLE photos')]).to.deep.equal([['db', 'web'], '1'])
    expect(fingerprint('data')).to.equal(library)
    expect(autopilotState()).to.deep.equal(before)
  })

  it('the Docker host later loses its data disk, and the library comes back beside the newer database', async () => {
    await home.homelab('homelab autopilot backup run photos')
    sql('INSERT INTO photos VALUES (2)')
    docker('stop', 'db', 'web')
    const project = fingerprint('system')
    fs.rmSync(at('data'), {recursive: true})

    const {stdout} = await home.homelab('homelab autopilot recover --yes', 9)
    expect([running(), restartPolicy()]).to.deep.equal([[], 'unless-stopped'])
    expect(fingerprint('system')).to.equal(project)
    await home.homelab(commandsIn(stdout).find((command) => command.includes('autopilot start'))!)
    await awaitDatabase()
    expect([sql('TABLE photos'), restartPolicy()]).to.deep.equal(['1\n2', 'always'])
    expect(docker('exec', 'web', 'cat', '/library/1.jpg', '/library/2.jpg')).to.equal('photo 1photo 2')
  })

  it("the node's system disk dies with the database, and the kit brings everything back from a new laptop", async () => {
    await home.homelab(`homelab proxmox job create dns ${VMID} --storage nas --schedule yearly`)
    await home.homelab(`homelab proxmox backup run dns ${VMID} --storage nas`)
    await home.homelab('homelab proxmox api post /access/users -d userid=kim@pve')
    await home.homelab(`homelab proxmox api put /access/acl -d path=/vms/${DNS} -d users=kim@pve -d roles=PVEVMUser`)
    await home.homelab(`homelab proxmox export --to ${at('export')}`)
    await home.homelab('homelab autopilot backup run _cluster')
    const rewindContainer = home.container.backUp()
    const {stdout: kit} = await home.homelab('homelab autopilot recovery-kit --yes')
    // The restored container's catalog will lack this backup.
    addPhoto(3)
    await home.homelab('homelab autopilot backup run photos')
    const [rows, library, disk] = [sql('TABLE photos'), fingerprint('data'), backupDisk()]
    const backups = await backupIds()

    await home.loseSystemDisk(disk)
    rewindContainer()
    docker('rm', '--force', 'db', 'web')
    fs.rmSync(at('system'), {recursive: true})
    await home.logIn()

    const [restore, adopt, settings, recover] = commandsIn(kit).filter((command) =>
      command.startsWith('homelab autopilot'),
    )
    await home.homelab(`${restore} --yes`)
    // The deployment reports that the project is missing.
    home.write('laptop/kit.yaml', kit)
    await home.homelab(`${adopt!.replace('kit.yaml', at('laptop/kit.yaml'))} --yes`, 9)
    await home.homelab('homelab autopilot backup run _cluster')
    await home.homelab(`${settings} --yes`)
    await home.homelab(`${recover} --yes`)
    const diff = await home.homelab(`homelab proxmox diff -f ${at('export')} --json`, 1)
    const missing = diff
      .json<{resources: {action: string; kind: string; title: string}[]}>()
      .resources.filter(
        ({action, kind}) => action === 'create' && ['acl', 'backup-job', 'group', 'role', 'user'].includes(kind),
      )
    expect(missing.map(({title}) => title)).to.deep.equal([])
    await awaitDatabase()
    expect([running(), sql('TABLE photos')]).to.deep.equal([['db', 'web'], rows])
    expect([fingerprint('data'), backupDisk()]).to.deep.equal([library, disk])
    expect(steps.config(DNS)['hostname']).to.equal('dns')

    await home.homelab('homelab autopilot backup run')
    expect(await backupIds())
      .to.include.members(backups)
      .and.to.have.length(backups.length + 1)
    // The daemon's last health check may be from before the recovery.
    await home.homelab('homelab autopilot check')
    await home.homelab('homelab autopilot status')
  })
})
