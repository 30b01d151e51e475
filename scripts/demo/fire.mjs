/** The last part of the autopilot demo: a cluster and its laptop are lost, and one command brings them back on a new node. */
import {spawnSync} from 'node:child_process'
import fs from 'node:fs'
import {delimiter, join} from 'node:path'
import {env, homelab, show} from './session.mjs'

const SECRET = {mode: 0o600}

/** @param folder an empty folder */
export async function fire(folder) {
  if (spawnSync('restic', ['version']).status !== 0) return show('recovery after a fire', 'Install restic to see it.')
  const {NodeArchives, S3Server, selfSigned} = await loadHelpers()
  const {startSimulator} = await import('homelab/simulator')
  const certificate = await selfSigned('localhost')
  const cloud = await S3Server.start(certificate)
  const kit = join(folder, 'recovery-kit')
  const photos = join(folder, 'photos')

  /** Starts a cluster, logs in from an empty home folder, and destroys both after `work`. */
  async function atSite(fixture, work) {
    const home = join(folder, fixture)
    const interference = {before: () => void archives.sync()}
    const simulator = await startSimulator({fixture, speed: 'instant', interference})
    const archives = new NodeArchives(simulator, home)
    const variables = {
      HOME: home,
      HOMELAB_CONFIG_DIR: home,
      HOMELAB_POLL_INTERVAL: '10ms',
      PATH: `${archives.programs}${delimiter}${env.PATH}`,
      ROOT_PASSWORD: 'demo-root-password',
    }
    const run = (line) => homelab(line, [0], {cwd: home, env: {...env, ...archives.env, ...variables}})
    try {
      const unattended = `--fingerprint ${simulator.fingerprint} --secret-env ROOT_PASSWORD`
      await run(`auth login ${simulator.url} --user root@pam --create-token --use ${unattended}`)
      await work(run, home)
    } finally {
      await simulator.stop()
      fs.rmSync(home, {recursive: true})
    }
  }

  try {
    addRepository(cloud)
    await atSite('demo', async (run, home) => {
      fs.mkdirSync(photos)
      fs.writeFileSync(join(photos, 'cat.jpg'), 'meow'.repeat(10_000))
      show('a cluster with three nodes copies its backups to S3', configure(home, photos, cloud, certificate))
      await run('autopilot backup run')
      await run(`autopilot recovery-kit --yes --to ${kit}`)
    })
    fs.rmSync(photos, {recursive: true})
    show('the house burns down', 'The bucket and the recovery kit are left. The new server has other storages.')
    await atSite('empty', async (run) => {
      await run(`autopilot recover --kit ${kit} --yes`)
      await run('proxmox vm list')
      show('restored files', fs.readdirSync(photos).join('\n'))
    })
  } finally {
    await cloud.stop()
  }
}

/** Writes the config file with its secrets, and returns its text. */
function configure(home, photos, cloud, certificate) {
  const text = `backup:
  root: ${join(home, 'backups')}
  storage: nas
  compression_algorithm: gzip
  copies:
    - {name: cloud, repository: '${cloud.repository}', repository_password_file: cloud.password, environment_file: cloud.env}
services:
  - {name: dns, type: lxc}
  - {name: db, type: vm, depends_on: [dns]}
  - {name: photos, type: generic, backup_paths: [${photos}]}
`
  const access = 'AWS_ACCESS_KEY_ID=lab\nAWS_SECRET_ACCESS_KEY=key\nSSL_CERT_FILE=./ca.pem\n'
  fs.writeFileSync(join(home, 'homelab-autopilot.yaml'), text, SECRET)
  fs.writeFileSync(join(home, 'ca.pem'), certificate.cert)
  fs.writeFileSync(join(home, 'cloud.env'), access, SECRET)
  fs.writeFileSync(join(home, 'cloud.password'), 'correct horse\n', SECRET)
  return text
}

/** Adds an empty repository with a cheap key. With a real key, each call of restic takes half a second longer. */
function addRepository(cloud) {
  const files = JSON.parse(
    fs.readFileSync(new URL('../../test/fixtures/quick-repository.json', import.meta.url), 'utf8'),
  )
  for (const [name, data] of Object.entries(files)) cloud.objects.set(name, Buffer.from(data, 'base64'))
}

/** Loads the stand-ins for an S3 server and for SSH, which the tests also use. */
async function loadHelpers() {
  const {tsImport} = await import('tsx/esm/api')
  const load = (name) => tsImport(`../../test/helpers/${name}.ts`, import.meta.url)
  return Object.assign(
    {},
    ...(await Promise.all(['s3-server', 'certificate', 'autopilot/fire/node-archives'].map(load))),
  )
}
