import {execFileSync} from 'node:child_process'
import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {QUICK_PASSWORD, quickRepository} from '../../backup/copy-lab.js'
import {removeFolder} from '../../files/remove-folder.js'
import {selfSigned} from '../../network/certificate.js'
import {S3Server} from '../../network/s3-server.js'
import {buildPostgresImage, POSTGRES_DATA, waitInContainer} from '../../programs/database-images.js'
import {TestDocker} from '../../programs/docker.js'
import {rawCluster} from '../../resources/whole-cluster.js'
import {configureOldCluster, NEW_NODE, OLD_CLUSTER} from './clusters.js'
import {writeScript} from './node-archives.js'
import {Site} from './site.js'

/** Prints the type, mode, owner and link target of everything in a folder, and the time and checksum of each file. */
const LIST_FILES = String.raw`cd "$0" && { find . -printf '%p %y %m %U %l\n'; find . -type f -printf '%p %Ts\n' -exec sha256sum {} +; } | sort`

/** Everything that has to come back. */
export interface Homelab {
  /** Raw API answers by path. */
  readonly api: Record<string, unknown>
  readonly photos: string
  readonly orders: string
}

/** A homelab that burns down. Only the S3 server, the recovery kit and the Docker images survive. */
export class FireLab {
  readonly folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-fire-'))
  readonly docker = new TestDocker()
  readonly kit = this.at('kit')
  s3!: S3Server
  site!: Site
  #offSite = new Map<string, Buffer>()

  at(name: string): string {
    return path.join(this.folder, name)
  }

  /** Builds the homelab, copies its backups to S3 and saves the kit. Returns the homelab as it was backed up. */
  async build(): Promise<Homelab> {
    const certificate = await selfSigned('localhost')
    this.s3 = await S3Server.start(certificate)
    for (const [key, data] of quickRepository()) this.s3.objects.set(key, data)

    await this.docker.start()
    this.#logRestic()
    this.site = await Site.start(OLD_CLUSTER, this.at('old'), this.#env)
    await configureOldCluster(this.site.cluster)
    this.#addPhotos()
    await this.#addShop()
    this.#configure(certificate.cert)
    await this.site.must(['autopilot', 'backup', 'run'])
    await this.site.must(['autopilot', 'recovery-kit', '--yes', '--to', this.kit])
    this.#offSite = new Map(this.s3.objects)
    return this.read()
  }

  /** Destroys the current site with all data, and logs in to a fresh node from an empty home folder. */
  async burn(): Promise<void> {
    await this.site.destroy()
    const wipe = 'docker ps -aq | xargs -r docker rm --force; docker volume ls -q | xargs -r docker volume rm'
    this.docker.run('sh', '-c', wipe)
    removeFolder(this.at('srv'))
    this.s3.objects.clear()
    for (const [key, data] of this.#offSite) this.s3.objects.set(key, data)

    fs.writeFileSync(this.at('restic.log'), '')
    this.site = await Site.start(NEW_NODE, this.at('new'), this.#env)
  }

  async read(): Promise<Homelab> {
    this.site.cluster.simulator.sendUpdates()
    await waitInContainer(this.docker, 'db', 'pg_isready')
    return {
      api: await rawCluster(this.site.cluster),
      photos: this.docker.run('sh', '-c', LIST_FILES, this.at('srv/photos')),
      orders: this.#sql('SELECT * FROM orders ORDER BY id'),
    }
  }

  /** The arguments of each call of restic since the fire. */
  resticCalls(): string[] {
    return fs.readFileSync(this.at('restic.log'), 'utf8').trim().split('\n')
  }

  async stop(): Promise<void> {
    await this.site?.destroy()
    await this.s3?.stop()
    await this.docker.stop()
    removeFolder(this.folder)
  }

  get #env(): NodeJS.ProcessEnv {
    const {DOCKER_CONFIG, DOCKER_HOST, PATH} = this.docker.environment
    return {DOCKER_CONFIG, DOCKER_HOST, PATH: `${this.at('bin')}:${PATH}`}
  }

  #logRestic(): void {
    const restic = execFileSync('sh', ['-c', 'command -v restic'], {encoding: 'utf8'}).trim()
    fs.mkdirSync(this.at('bin'))
    writeScript(this.at('bin/restic'), `echo "$*" >>'${this.at('restic.log')}'\nexec '${restic}' "$@"`)
  }

  #sql(statement: string): string {
    return this.docker.run('docker', 'exec', 'db', 'psql', '-U', 'postgres', '-Atc', statement)
  }

  #addPhotos(): void {
    write(this.at('srv/photos/cat.jpg'), randomBytes(300_000), 0o644)
    write(this.at('srv/photos/Grüße 2024/day 1.jpg'), randomBytes(50_000))
    write(this.at('srv/photos/.empty'), '')
    fs.mkdirSync(this.at('srv/photos/inbox'))
    fs.symlinkSync('cat.jpg', this.at('srv/photos/favorite.jpg'))
  }

  async #addShop(): Promise<void> {
    const db = {
      image: buildPostgresImage(this.docker),
      container_name: 'db',
      network_mode: 'none',
      stop_signal: 'SIGINT',
      environment: ['POSTGRES_PASSWORD=${PASSWORD}'],
      volumes: [`db:${POSTGRES_DATA}`],
    }
    write(this.at('srv/shop/compose.yaml'), JSON.stringify({services: {db}, volumes: {db: {}}}))
    write(this.at('srv/shop/.env'), 'PASSWORD=hunter2\n')
    this.docker.compose(this.at('srv/shop'), 'up', '--detach')
    await waitInContainer(this.docker, 'db', 'pg_isready')
    this.#sql('CREATE TABLE orders AS SELECT id, md5(random()::text) FROM generate_series(1, 1000) AS id')
  }

  #configure(certificate: string): void {
    const at = (name: string): string => path.join(this.site.home, '.config/homelab', name)
    write(at('s3.pem'), certificate)
    write(at('cloud.env'), 'AWS_ACCESS_KEY_ID=lab\nAWS_SECRET_ACCESS_KEY=secret\nSSL_CERT_FILE=./s3.pem\n')
    write(at('cloud.password'), `${QUICK_PASSWORD}\n`)
    const cloud = {
      name: 'cloud',
      repository: this.s3.repository,
      repository_password_file: 'cloud.password',
      environment_file: 'cloud.env',
    }
    const services = [
      {name: 'photos', type: 'generic', backup_paths: [this.at('srv/photos')]},
      {name: 'shop', type: 'docker', compose: this.at('srv/shop'), depends_on: ['adguard']},
      {name: 'adguard', type: 'lxc'},
    ]
    const backup = {root: this.at('srv/backups'), storage: 'nas', copies: [cloud]}
    write(at('homelab-autopilot.yaml'), JSON.stringify({backup, guests: 'all', services}, undefined, 2))
  }
}

function write(file: string, contents: Uint8Array | string, mode = 0o600): void {
  fs.mkdirSync(path.dirname(file), {recursive: true})
  fs.writeFileSync(file, contents, {mode})
}
