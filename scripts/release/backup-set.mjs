/**
 * Lets a released program write a small set of backups, which every later version must restore. Needs root, and the
 * programs of the system tests. The set goes to test/fixtures/backup-sets/VERSION, unless FOLDER is given.
 *
 *     node --import ./scripts/sources.mjs scripts/release/backup-set.mjs PROGRAM [FOLDER]
 */

import {execFile, execFileSync} from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import {fileURLToPath} from 'node:url'
import {promisify} from 'node:util'
import {describeTree, diskChecksums, receiptFields, SETS_FOLDER} from '../../test/helpers/backup/backup-set.ts'
import {GuestArchiveLab} from '../../test/helpers/backup/guest-archive-lab.ts'
import {initQuickRepository} from '../../test/helpers/backup/quick-key.ts'
import {CLUSTER, positionsOf, writeVma} from '../../test/helpers/backup/vma.ts'
import {buildPostgresImage, POSTGRES_DATA, waitInContainer} from '../../test/helpers/programs/database-images.ts'
import {TestDocker} from '../../test/helpers/programs/docker.ts'
import {startCluster} from '../../test/helpers/proxmox/cluster.ts'
import {at, makeFixture, ROOT, toJson, write} from './isolated.mjs'

const PASSWORD = 'fake-password-for-tests'
const SIGNING_KEY = 'FAKE-SIGNING-KEY-FOR-TESTS-'.padEnd(43, 'A')
/** A restore tries to pull the image. With this name, it fails at once, and contacts no other machine. */
const IMAGE = '127.0.0.1:1/postgres'
const FILES_SCRIPT = fileURLToPath(new URL('backup-set-files.sh', import.meta.url))

const resticIn = (folder) => ({repository: at('backups', folder), repository_password: PASSWORD})
const filesOf = (name) => ({name, type: 'generic', backup_paths: [at('data', name)]})

/** Each installation has a config file and a signing key of its own. */
const INSTALLATIONS = [
  {
    name: 'with-archives',
    config: {
      backup: {
        root: at('backups/archives'),
        storage: 'nas',
        copies: [
          {name: 'usb', root: at('backups/archive-copies')},
          // A copy of an archive gets the format `tar`, and that of a VM gets `vma`.
          {name: 'attic', ...resticIn('restic-copies')},
          // These snapshots are signed before their upload.
          {name: 'vault', ...resticIn('restic-immutable'), immutable: true},
        ],
      },
      services: [filesOf('documents'), {name: 'db', type: 'vm'}],
    },
    destinations: [
      {folder: 'archives'},
      {folder: 'archive-copies', copy: 'usb'},
      {folder: 'restic-copies', copy: 'attic', password: PASSWORD},
      {folder: 'restic-immutable', copy: 'vault', password: PASSWORD},
    ],
  },
  {
    name: 'with-restic',
    config: {
      backup: resticIn('restic'),
      services: [
        // Local files get the format `files`, and those of another host get `indexed`.
        filesOf('documents'),
        {...filesOf('remote'), host: 'root@nas.example'},
        {name: 'shop', type: 'docker', compose: at('data/shop')},
      ],
    },
    destinations: [{folder: 'restic', password: PASSWORD}],
  },
]

/** Creates the files of a service, and returns their description. */
function createFiles(service) {
  const folder = at('data', service)
  fs.mkdirSync(folder, {recursive: true})
  execFileSync('sh', ['-e', FILES_SCRIPT], {cwd: folder})
  return describeTree(folder)
}

/** Starts a Compose project with PostgreSQL, and returns what its database holds. */
async function createProject(docker) {
  const db = {
    image: buildPostgresImage(docker, IMAGE),
    container_name: 'shop',
    network_mode: 'none',
    env_file: 'shop.env',
    volumes: [`database:${POSTGRES_DATA}`],
  }
  write(at('data/shop/compose.yaml'), toJson({services: {db}, volumes: {database: {}}}))
  write(at('data/shop/shop.env'), `POSTGRES_PASSWORD=${PASSWORD}\n`)
  docker.compose(at('data/shop'), 'up', '--detach')
  await waitInContainer(docker, 'shop', 'pg_isready')

  const sql = (text) => docker.run('docker', 'exec', 'shop', 'psql', '-U', 'postgres', '-Atc', text)
  sql("CREATE TABLE orders AS SELECT id, 'item ' || id AS item FROM generate_series(1, 3) AS id")
  const query = 'SELECT * FROM orders ORDER BY id'
  const imageId = docker.run('docker', 'inspect', '--format', '{{.Image}}', 'shop').trim()
  return {service: 'shop', imageId, query, rows: sql(query)}
}

/** Gives the VM an archive whose clusters are out of order, like those of a running VM. Returns its description. */
function createGuest(node) {
  const disks = [
    Buffer.alloc(3 * CLUSTER, 'first disk ').fill(0, CLUSTER, 2 * CLUSTER),
    Buffer.alloc(CLUSTER, 'second '),
  ]
  const archive = writeVma(disks, {order: positionsOf(disks).toReversed()})
  write(at('tmp/guest.vma'), archive)
  node.fill(at('tmp/guest.vma'))
  return {service: 'db', disks: diskChecksums(archive)}
}

/** Makes the backups of one installation, and writes their kits to `output`. Returns its destinations. */
async function backUp({config, destinations, name}, {environment, output, program}) {
  const home = at(name)
  const env = {...environment, HOME: home, HOMELAB_CONFIG_DIR: home}
  async function autopilot(...words) {
    const {stdout} = await promisify(execFile)(program, ['autopilot', ...words, '--json'], {cwd: home, env})
    return JSON.parse(stdout)
  }

  write(path.join(home, 'homelab-autopilot.yaml'), toJson(config))
  write(path.join(home, 'secrets/backup-key'), `${SIGNING_KEY}\n`)
  for (const {folder, password} of destinations) {
    if (password !== undefined) initQuickRepository(at('backups', folder), password)
  }

  await autopilot('backup', 'run')
  // The summary of the second backup records that the first is protected.
  await autopilot('backup', 'protect', 'documents')
  await autopilot('backup', 'run', 'documents')

  const listed = await autopilot('backup', 'list')
  const described = []
  for (const destination of destinations) {
    const {files} = await autopilot('recovery-kit', '--yes', '--destination', destination.copy ?? 'backup')
    write(path.join(output, 'kits', `${destination.folder}.yaml`), files[0].text)

    const backups = listed
      .filter(({id, place}) => place === destination.copy && !id.startsWith('nas:'))
      .map((backup) => receiptFields(backup))
    described.push({...destination, backups})
  }

  return described
}

async function makeSet(program, output) {
  const docker = new TestDocker()
  const node = new GuestArchiveLab(await startCluster())
  try {
    await docker.start()
    const trees = {documents: createFiles('documents'), remote: createFiles('remote')}
    const database = await createProject(docker)
    const guest = createGuest(node)

    const {DOCKER_CONFIG, DOCKER_HOST, PATH} = docker.environment
    const local = {...node.env, DOCKER_CONFIG, DOCKER_HOST, PATH: node.env.PATH.replace(process.env.PATH, PATH)}
    const destinations = []
    for (const installation of INSTALLATIONS) {
      const hasCluster = installation.config.backup.storage !== undefined
      const environment = hasCluster ? {...local, ...node.cluster.env} : local
      destinations.push(...(await backUp(installation, {environment, output, program})))
    }

    // The reserve of a repository is only random filler, and larger than all backups together.
    const archive = path.join(output, 'backups.tar.gz')
    execFileSync('tar', ['--create', '--gzip', '--file', archive, '--exclude=homelab.reserve', 'backups'], {cwd: ROOT})
    write(path.join(output, 'expected.json'), toJson({root: ROOT, trees, database, guest, destinations}))
  } finally {
    await node.stop()
    await docker.stop()
  }
}

await makeFixture(SETS_FOLDER, makeSet)
