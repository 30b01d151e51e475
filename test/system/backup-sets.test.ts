import {execFileSync, spawnSync} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {
  describeTree,
  diskChecksums,
  receiptFields,
  SETS_FOLDER,
  type BackupSet,
  type SetDestination,
} from '../helpers/backup/backup-set.js'
import {GuestArchiveLab} from '../helpers/backup/guest-archive-lab.js'
import {PROGRAM, RUNTIME} from '../helpers/cli/program.js'
import {runCommand} from '../helpers/cli/run-command.js'
import {removeFolder} from '../helpers/files/remove-folder.js'
import {buildPostgresImage, waitInContainer} from '../helpers/programs/database-images.js'
import {describeAsRoot, TestDocker} from '../helpers/programs/docker.js'
import {startCluster} from '../helpers/proxmox/cluster.js'

/** A Compose project returns to its original path, so it gets a private, empty folder there. `$0` is that folder. */
const WITH_EMPTY_FOLDER = 'mkdir -p "$0"; mount -t tmpfs -o mode=755 tmpfs "$0"; exec "$@"'

/** A machine that has one destination of a set and its recovery kit, but no config file and no state database. */
class NewMachine {
  readonly home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-set-'))
  readonly backups: string
  env: Readonly<Record<string, string>> = {}

  constructor(
    setFolder: string,
    private readonly set: BackupSet,
    private readonly destination: SetDestination,
  ) {
    const archive = path.join(setFolder, 'backups.tar.gz')
    execFileSync('tar', ['--extract', '--file', archive, `backups/${destination.folder}`], {cwd: this.home})
    this.backups = this.at('backups', destination.folder)

    const kit = fs.readFileSync(path.join(setFolder, 'kits', `${destination.folder}.yaml`))
    fs.writeFileSync(this.at('kit.yaml'), kit, {mode: 0o600})
  }

  at(...names: string[]): string {
    return path.join(this.home, ...names)
  }

  /** The flag that makes a command use this destination. */
  get from(): string[] {
    return this.destination.copy === undefined ? [] : ['--from', this.destination.copy]
  }

  /** Runs a command, and returns its JSON result. Fails the test if the exit code is not the expected one. */
  async run(words: readonly string[], exitCode = 0) {
    const options = {configDir: this.at('config'), cwd: this.home, env: {...this.env, HOME: this.home}}
    const ended = await runCommand([...words, '--json'], options)
    expect(ended.exitCode, `homelab ${words.join(' ')}\n${ended.stdout}${ended.stderr}`).to.equal(exitCode)
    return ended.json()
  }

  /** Returns the command that recovers a service, with its files in `data`, and installs the config of the bundle. */
  recoverCommand(service: string): string[] {
    const source = ['--kit', this.at('kit.yaml'), '--from', this.backups]
    const map = ['--map', `folder:${this.set.root}/data=${this.at('data')}`]
    return ['autopilot', 'recover', ...source, ...map, '--only', service, '--yes']
  }

  recover(service: string, exitCode = 0) {
    return this.run(this.recoverCommand(service), exitCode)
  }

  /** Lists the backups at this destination. */
  async list(): Promise<(Parameters<typeof receiptFields>[0] & {state: string; reason?: string})[]> {
    const listed = await this.run(['autopilot', 'backup', 'list'])
    return listed.filter(({place}: {place?: string}) => place === this.destination.copy)
  }

  forgetState(): void {
    removeFolder(this.at('config/state'))
  }

  /** Changes the signed metadata of every backup, and leaves the signatures and the data as they are. */
  tamper(): void {
    const {password} = this.destination
    if (password !== undefined) {
      const env = {PATH: process.env.PATH, RESTIC_REPOSITORY: this.backups, RESTIC_PASSWORD: password}
      execFileSync('restic', ['tag', '--no-cache', '--add', 'forged'], {env})
      return
    }

    const names = fs.readdirSync(this.backups, {encoding: 'utf8', recursive: true})
    for (const name of names.filter((file) => file.endsWith('.json'))) {
      const file = path.join(this.backups, name)
      fs.writeFileSync(file, JSON.stringify({...JSON.parse(fs.readFileSync(file, 'utf8')), nonce: 'forged'}))
    }
  }
}

/** Returns the names of everything but the folders in the output of `describeTree`. */
function fileNames(tree: readonly string[]): string[] {
  return tree.filter((line) => /: type [^d]/.test(line)).map((line) => line.slice('./'.length, line.indexOf(': ')))
}

function describeDestination(setFolder: string, set: BackupSet, destination: SetDestination): void {
  const services = [...new Set(destination.backups.map(({service}) => service))]
  const trees = Object.entries(set.trees).filter(([service]) => services.includes(service))
  let machine: NewMachine

  beforeEach(() => (machine = new NewMachine(setFolder, set, destination)))
  afterEach(() => removeFolder(machine.home))

  it('the kit and the bundle bring back the config, and all files with their metadata @smoke', async () => {
    await machine.recover('documents')
    expect(describeTree(machine.at('data/documents'))).to.deep.equal(set.trees['documents'])

    for (const [service, tree] of trees) {
      const original = `${set.root}/data/${service}`
      machine.forgetState()
      await machine.run(['autopilot', 'backup', 'restore', service, ...machine.from, '--to', service])
      expect(describeTree(machine.at(service, original)), service).to.deep.equal(tree)

      const files: {path: string}[] = await machine.run(['autopilot', 'backup', 'files', service, ...machine.from])
      // The tree, like restic's own list, does not spell the bytes that are not UTF-8.
      const names = files.map((file) => path.relative(original, file.path).replaceAll('\uFFFDxE9', '\uFFFD'))
      expect(names).to.have.members(fileNames(tree))
    }
  })

  it('the receipts are read, and their signatures hold until someone changes them @smoke', async () => {
    await machine.recover('documents')
    machine.forgetState()
    await machine.run(['autopilot', 'backup', 'verify', ...services, '--all', ...machine.from])
    const listed = await machine.list()
    expect(listed.map((backup) => receiptFields(backup))).to.have.deep.members(destination.backups)
    expect(listed.filter(({state}) => state !== 'ok')).to.deep.equal([])

    machine.tamper()
    machine.forgetState()
    const forged = await machine.list()
    expect(forged).to.have.length(listed.length)
    for (const {reason} of forged) expect(reason).to.match(/has changed since it was written|is not signed/)
  })

  it('the bundle is refused if the kit has another signing key @smoke', async () => {
    const kit = fs.readFileSync(machine.at('kit.yaml'), 'utf8')
    fs.writeFileSync(machine.at('kit.yaml'), kit.replace('signing_key: FAKE', 'signing_key: ELSE'))

    const {error} = await machine.recover('documents', 8)
    expect(error.message).to.contain('cannot verify the signature')
  })

  if (services.includes(set.guest.service)) {
    it('a deleted VM is recovered with its disks @smoke', async () => {
      const {disks, service} = set.guest
      const node = new GuestArchiveLab(await startCluster())
      try {
        machine.env = {...node.env, ...node.cluster.env}
        fs.writeFileSync(node.at('hostname'), '#!/bin/sh\necho pve1\n', {mode: 0o755})
        // The simulated node describes an uploaded archive like the last one that it has made.
        node.fill(machine.at('kit.yaml'))
        await machine.run(['proxmox', 'backup', 'run', service, '--storage', 'nas'])
        await machine.run(['proxmox', 'vm', 'stop', service, '--yes'])
        await machine.run(['proxmox', 'vm', 'delete', service, '--yes'])
        node.lose()

        await machine.recover(service)
        const uploads = node.uploads().map((name) => execFileSync('zstd', ['-dc', node.at(name)]))
        expect(uploads.map((archive) => diskChecksums(archive))).to.deep.equal([disks])
      } finally {
        await node.stop()
      }
    })
  }

  if (services.includes(set.database.service)) {
    it('a Compose project is recovered, and its dump is loaded @smoke', async () => {
      const {imageId, query, rows, service} = set.database
      const docker = new TestDocker()
      try {
        await docker.start(['unshare', '--mount', 'sh', '-ec', WITH_EMPTY_FOLDER, set.root])
        // The set is too small for its image, so this machine's PostgreSQL takes its place.
        buildPostgresImage(docker, `homelab-substitute:${imageId.replace('sha256:', '').slice(0, 12)}`)

        const inDaemonMounts = ['--mount', '--target', fs.readFileSync(docker.at('pidfile'), 'utf8').trim()]
        const {DOCKER_CONFIG, DOCKER_HOST, PATH} = docker.environment
        const env = {DOCKER_CONFIG, DOCKER_HOST, PATH, HOME: machine.home}
        const command = [RUNTIME, PROGRAM, ...machine.recoverCommand(service)]
        const ended = spawnSync('nsenter', [...inDaemonMounts, ...command], {encoding: 'utf8', env})
        expect(ended.status, ended.stdout + ended.stderr).to.equal(0)

        await waitInContainer(docker, service, 'pg_isready')
        expect(docker.run('docker', 'exec', service, 'psql', '-U', 'postgres', '-Atc', query)).to.equal(rows)
      } finally {
        await docker.stop()
      }
    })
  }
}

// Everything that these tests expect was recorded with the set. If one fails, fix the program, and never the set.
for (const version of fs.readdirSync(SETS_FOLDER)) {
  const setFolder = path.join(SETS_FOLDER, version)
  const set: BackupSet = JSON.parse(fs.readFileSync(path.join(setFolder, 'expected.json'), 'utf8'))
  for (const destination of set.destinations) {
    describeAsRoot(`backups that ${version} has written to ${destination.folder}`, () =>
      describeDestination(setFolder, set, destination),
    )
  }
}
