import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import {err, errAsync, ok, okAsync, ResultAsync} from 'neverthrow'
import sinon from 'sinon'
import {GATE_REFUSAL} from '../../../src/autopilot/core/programs/gate-messages.js'
import {tokenOf} from '../../../src/autopilot/platforms/proxmox/deployed.js'
import {SECRETS_VOLUME} from '../../../src/autopilot/platforms/proxmox/secrets-volume.js'
import {DeployedContainer} from '../../../src/autopilot/setup/deploy/container.js'
import {FOLDER} from '../../../src/autopilot/setup/deploy/files.js'
import {LIST_FILES} from '../../../src/autopilot/setup/deploy/foreign-config.js'
import {Ssh} from '../../../src/cli/shell/ssh.js'
import {DEPLOYED_TAG} from '../../../src/domain/backup/autopilot-disk.js'
import {failure} from '../../../src/domain/failure.js'
import {SimulatedHostsService} from '../../../src/services/shell/simulated-hosts.js'
import {volumeKey} from '../../../src/simulator/kernel/state.js'
import type {SimulatorOptions} from '../../../src/simulator/start-simulator.js'
import {ConfigFolder} from '../cli/config-folder.js'
import {runCommand, type RunOutcome} from '../cli/run-command.js'
import {ALLOW_SSH} from '../network/fake-ssh.js'
import {startCluster, type TestCluster} from '../proxmox/cluster.js'
import {writeScript} from './fire/node-archives.js'
import {policyGate, PUBLIC_KEY, splitLine, type Gate} from './gate.js'
import {StorageLab} from './storage-lab.js'

/** The start of an ELF file for x86-64. */
const PROGRAM = Buffer.concat([Buffer.from('\u007FELF'), Buffer.alloc(14), Buffer.from([62, 0])])

/**
 * Runs `autopilot deploy` against a simulator. The container is a config folder, so commands in it have only the deployed token.
 * They can only reach hosts that accept the deployed key and whose host key was pinned, and the nodes apply the forced command.
 */
export class DeployedLab {
  readonly laptop = new ConfigFolder()
  readonly container = new ConfigFolder()
  /** The copy of the config on the container's root disk. */
  readonly rootDisk = new ConfigFolder()
  /** The addresses that accept the deployed key. */
  readonly authorized = new Set<string>()
  /** The addresses to which the laptop cannot log in. */
  readonly closed = new Set<string>()
  /** The addresses whose SSH server refuses every command, as that of a storage box does. */
  readonly sftpOnly = new Set<string>()
  readonly archives: StorageLab
  /** Makes `deploy` keep the token that the container has. */
  hasWorkingToken = false
  /** The line in `authorized_keys`, by address. */
  readonly keyLines = new Map<string, string>()
  /** The content of the container's `.pub` file. */
  publicKey = `${PUBLIC_KEY} homelab-autopilot@autopilot`
  gate: Gate = policyGate
  timeZone = process.env['TZ']!
  readonly #gatePrograms = new Map<string, string>()
  readonly #listedArchives = new Set<string>()
  #knownHosts = ''
  #now = Date.now()

  private constructor(readonly cluster: TestCluster) {
    this.archives = new StorageLab(cluster)
    this.archives.contents = Buffer.from('H4sIAAAAAAAAA0tJLEkEAGPz860EAAAA', 'base64')
    const createFiles = cluster.intercept
    cluster.intercept = (request, query) => this.#listStagedArchives() ?? createFiles?.(request, query)
    this.#replaceContainer()
    this.#replaceSsh()
  }

  static async start(options: SimulatorOptions): Promise<DeployedLab> {
    const lab = new DeployedLab(await startCluster(options))
    await lab.resetLaptop()
    return lab
  }

  /** Leaves only a login and the program on the laptop. */
  async resetLaptop(): Promise<void> {
    this.laptop.remove()
    fs.mkdirSync(this.laptop.path, {mode: 0o700})
    const {fingerprint, tokenId, tokenSecret, url} = this.cluster.simulator
    const login = ['auth', 'login', url, '--fingerprint', fingerprint, '--token-id', tokenId, '--secret-stdin', '--use']
    await runCommand(login, {configDir: this.laptop.path, stdin: tokenSecret})
    fs.writeFileSync(path.join(this.laptop.path, 'program'), PROGRAM)
  }

  onLaptop(...argv: string[]): PromiseLike<RunOutcome> {
    return this.#run(this.laptop, argv, {})
  }

  deploy(...flags: string[]): PromiseLike<RunOutcome> {
    const program = ['--program', path.join(this.laptop.path, 'program'), '--storage', 'local-lvm']
    return this.#run(this.laptop, ['deploy', '--yes', ...program, ...flags], ALLOW_SSH)
  }

  inContainer(...argv: string[]): PromiseLike<RunOutcome> {
    return this.#run(this.container, argv, {})
  }

  /** Runs a command that transfers archives. The simulator has no files, so a stand-in for ssh serves them. */
  async withArchives(...argv: string[]): Promise<RunOutcome> {
    const {folder, ssh} = this.archives
    // The stand-in runs commands on this machine, which must pass for the node. A node's address ends with its number.
    writeScript(path.join(folder, 'whoami'), 'echo root')
    writeScript(path.join(folder, 'hostname'), 'echo "pve$(printf %s "$SSH_DESTINATION" | tail -c 1)"')
    const outcome = await this.#run(this.container, argv, {...ssh.env, PATH: `${folder}:${ssh.env.PATH}`})
    const refused = ssh.calls().find((words) => {
      const [destination, line] = words.slice(words.indexOf('--') + 1)
      const command = splitLine(line!.replace(/^echo \S+; /, ''))
      return !this.#accepts(addressOf(destination!)) || !this.allows(addressOf(destination!), command)
    })
    if (refused !== undefined) throw new Error(`deploy did not set up: ssh ${refused.join(' ')}`)
    return outcome
  }

  /** The effective privileges of a deployed token, sorted. */
  privilegesOn(aclPath: string, container = 'autopilot'): string[] {
    return [...this.cluster.simulator.world.access.privilegeNames(tokenOf(container), aclPath)].toSorted()
  }

  /** True if a host would run a command for the deployed key. */
  allows(address: string, words: readonly string[]): boolean {
    if (!this.authorized.has(address)) return false

    const program = this.#gatePrograms.get(address)
    return program === '' || this.gate(program!, words, (vmid) => this.#configOf(vmid))
  }

  async stop(): Promise<void> {
    sinon.restore()
    await this.archives.stop()
    this.laptop.remove()
    this.container.remove()
    this.rootDisk.remove()
  }

  #configOf(vmid: number): string | undefined {
    const config = this.cluster.simulator.world.store.of('guests').get(vmid)?.config
    return (
      config &&
      Object.entries(config)
        .map(([key, value]) => `${key}: ${String(value)}\n`)
        .join('')
    )
  }

  #accepts(address: string): boolean {
    const isPinned = this.#knownHosts.split('\n').some((line) => line.startsWith(`${address} ssh-ed25519 `))
    return this.authorized.has(address) && isPinned
  }

  #run({path: configDir}: ConfigFolder, argv: readonly string[], env: Record<string, string>): PromiseLike<RunOutcome> {
    const sleep = async (milliseconds: number): Promise<void> => {
      this.#now += Math.ceil(milliseconds)
      await this.cluster.simulator.advance(milliseconds / 1000)
    }

    return runCommand(['autopilot', ...argv, '--json'], {
      configDir,
      env: {...env, TZ: this.timeZone},
      runtime: {now: () => this.#now, sleep},
    })
  }

  #replaceContainer(): void {
    sinon.stub(DeployedContainer.prototype, 'pushFiles').callsFake((files, folder = FOLDER) => {
      for (const {content, path: name} of files) {
        this.#folderAt(folder).write(
          name,
          Buffer.from(content).toString().replaceAll(FOLDER, this.container.path),
          0o600,
        )
      }

      return okAsync('')
    })
    sinon.stub(DeployedContainer.prototype, 'runWithWords').callsFake((_what, script, words) => {
      if (script.includes('known_hosts')) this.#knownHosts = words[1]!

      const isRefused = words.includes('sftp') && !words.some((word) => this.#accepts(addressOf(word)))
      return isRefused ? errAsync(failure('conflict', 'Permission denied (publickey)')) : okAsync('')
    })
    sinon.stub(DeployedContainer.prototype, 'run').callsFake((what, script, {words = []} = {}) => {
      if (script === LIST_FILES) return okAsync(this.#listFiles(this.#folderAt(words[0]!)))
      if (what === 'move the secrets') return okAsync(this.#hasVolume() ? 'mounted' : '')
      if (script.includes('node list') && this.hasWorkingToken) return okAsync('yes')
      if (!script.includes('validate --online')) return okAsync(script.includes('ssh-keygen') ? this.publicKey : '')
      return ResultAsync.fromSafePromise(this.inContainer('validate', '--online')).map(({stdout}) => stdout)
    })
  }

  #folderAt(folder: string): ConfigFolder {
    return folder === FOLDER ? this.container : this.rootDisk
  }

  #hasVolume(): boolean {
    const guests = [...this.cluster.simulator.world.store.of('guests').values()]
    const own = guests.filter(({config}) => String(config['tags']).includes(DEPLOYED_TAG))
    return own.some(({config}) => Object.values(config).join().includes(`mp=${SECRETS_VOLUME}`))
  }

  /** Runs the real script, and gives the files the paths that they have in a real container. */
  #listFiles(folder: ConfigFolder): string {
    const listing = execFileSync('/bin/sh', ['-c', LIST_FILES, 'sh', folder.path], {encoding: 'utf8'})
    return listing.trim().replaceAll(/(?<=^data )\S+/gm, (content) => {
      const text = Buffer.from(content, 'base64').toString().replaceAll(this.container.path, FOLDER)
      return Buffer.from(text).toString('base64')
    })
  }

  #replaceSsh(): void {
    const ended = (stdout: string, exitCode = 0, stderr = '') =>
      okAsync({exitCode, stdout: Buffer.from(stdout), stderr: Buffer.from(stderr)})
    const knownHosts = `userknownhostsfile ${path.join(this.laptop.path, 'known_hosts')}`
    sinon
      .stub(Ssh.prototype, 'settingsOf')
      .callsFake((host) => ended(`user root\nhostname ${addressOf(host)}\nport 22\n${knownHosts}\n`))
    sinon.stub(Ssh.prototype, 'run').callsFake(({host}, {line = ''}) => {
      if (this.closed.has(addressOf(host))) return ended('', 255)
      if (line === 'true') return ended('')

      const address = addressOf(host)
      if (this.sftpOnly.has(address)) {
        return line === '' ? ended('') : ended('', 255, 'exec request failed on channel 0')
      }

      const [keyLine, , , program] = splitLine(line).slice(6)
      if (keyLine === undefined) {
        // The nodes of a cluster share one authorized_keys file.
        const isNode = (other: string): boolean => (this.#gatePrograms.get(other) ?? '') !== ''
        for (const other of isNode(address) ? [...this.authorized].filter(isNode) : [address]) {
          this.authorized.delete(other)
        }
      } else {
        this.authorized.add(address)
        this.keyLines.set(address, keyLine)
        this.#gatePrograms.set(address, program!)
      }

      return ended('homelab:shell\nssh-ed25519 HOST root@node\n')
    })
    const {run} = SimulatedHostsService.prototype
    const accepts = (host: string): boolean => this.#accepts(host)
    const allows = (host: string, words: readonly string[]): boolean => this.allows(host, words)
    sinon.stub(SimulatedHostsService.prototype, 'run').callsFake(async function (this: SimulatedHostsService, command) {
      if (!accepts(command.host)) return err(failure('unreachable', 'Permission denied (publickey)'))
      if (allows(command.host, command.words)) return run.call(this, command)

      const stderr = Buffer.from(`${GATE_REFUSAL.prefix}refused: ${command.words.join(' ')}`)
      return ok({exitCode: GATE_REFUSAL.exitCode, stdout: Buffer.alloc(0), stderr})
    })
  }

  /** Makes the simulator list the archives that a restore from a copy has sent to a node. */
  #listStagedArchives(): undefined {
    const volumes = this.cluster.simulator.world.store.of('volumes')
    for (const {volid} of volumes.values()) this.#listedArchives.add(volid.replace(/^.*\//, ''))

    for (const name of fs.readdirSync(this.archives.folder).filter((file) => /^vzdump-.*\.zst$/.test(file))) {
      if (this.#listedArchives.has(name)) continue

      this.#listedArchives.add(name)
      const original = [...volumes.values()].find(({volid}) =>
        volid.includes(`backup/${name.split('-', 3).join('-')}-`),
      )!
      const staged = {...original, volid: `${original.storage}:backup/${name}`, notes: ''}
      volumes.put(volumeKey(staged), staged)
    }
  }
}

function addressOf(destination: string): string {
  return destination.replace(/^.*@/, '')
}
