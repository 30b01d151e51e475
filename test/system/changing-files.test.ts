import fs from 'node:fs'
import {setTimeout as sleep} from 'node:timers/promises'
import {expect} from 'chai'
import {runCommand} from '../helpers/cli/run-command.js'
import {buildImage, waitInContainer} from '../helpers/programs/database-images.js'
import {describeAsRoot, TestDocker} from '../helpers/programs/docker.js'

const REDIS_BACKUPS = Number(process.env['BACKUPS'] ?? 20)

/** Writes a counter to the end of a large file, then to its start. After a power failure, they differ by at most 1. */
const STORE = `n=0; put() { printf %010d $n | dd of=/data/store bs=10 seek=$1 conv=notrunc 2>/dev/null; }
while :; do n=$((n + 1)); put 4000000; put 0; touch /data/ready; usleep 2000; done`
const LOGGER = 'while :; do echo line >>/data/app.log; date >/data/spool/$RANDOM; usleep 50000; done'
const REDIS = 'redis-server --dir /data --appendonly yes --appendfsync always --save ""'
const REDIS_LOAD = `${REDIS} & until redis-cli ping; do sleep 1; done
n=0; while :; do n=$((n + 1)); echo "SET key$n $n"; echo BGREWRITEAOF; usleep 20000; done | redis-cli >/dev/null`

describeAsRoot('Backups of Docker mounts with changing files', function () {
  this.timeout(1_800_000)
  const docker = new TestDocker()
  let image: string
  /** The name of the current test's container, service and folder. */
  let name: string
  let count = 0

  const at = (file: string): string => docker.at(`${name}/${file}`)
  const state = (): string =>
    docker.run('docker', 'inspect', '--format={{.State.Status}} {{.State.Health.Status}}', name).trim()

  async function autopilot(...argv: readonly string[]): Promise<string> {
    const {DOCKER_CONFIG, DOCKER_HOST, PATH} = docker.environment
    const {exitCode, stderr, stdout} = await runCommand(['autopilot', ...argv], {
      configDir: at('homelab'),
      env: {DOCKER_CONFIG, DOCKER_HOST, PATH},
    })
    expect(exitCode, `${argv.join(' ')}: ${stdout}${stderr}`).to.equal(0)
    return stdout
  }

  function run(container: string, data: string, script: string): void {
    const options = [`--name=${container}`, '--network=none', `--volume=${data}:/data`]
    const health = ['--health-cmd=true', '--health-interval=2s']
    docker.run('docker', 'run', '--detach', ...options, ...health, image, script)
  }

  async function start(script: string, backend: string, settings: object = {}): Promise<void> {
    // The image was made here, and is in no registry.
    const services = [{name, type: 'docker', container: name, not_backed_up: [`image ${image}`], ...settings}]
    const config = JSON.stringify({backup: {root: at('backups'), backend}, services})
    fs.writeFileSync(at('homelab/homelab-autopilot.yaml'), config, {mode: 0o600})
    run(name, at('data'), script)
    while (state() !== 'running healthy') await sleep(100)
  }

  /** Returns the number of times that the container was paused. Checks that the result mentions any pause. */
  async function backUp(): Promise<number> {
    const since = `--since=${Date.now() / 1000}`
    const output = await autopilot('backup', 'run')
    const filters = [`--filter=container=${name}`, '--filter=event=pause', '--format={{.Action}}']
    const pauses =
      docker.run('docker', 'events', since, `--until=${Date.now() / 1000}`, ...filters).split('\n').length - 1
    expect(output.includes('containers were paused'), output).to.equal(pauses > 0)
    return pauses
  }

  async function status(): Promise<{warnings?: string[]; findings?: unknown[]}> {
    return JSON.parse(await autopilot('status', name, '--json'))
  }

  async function restoredData(): Promise<string> {
    fs.rmSync(at('out'), {recursive: true, force: true})
    // Redis renames its files as it grows. That can count as a loss, after which a restore asks for the backup.
    const newest = await autopilot('backup', 'list', name, '--jq', 'max_by(.createdAt).id')
    await autopilot('backup', 'restore', name, '--backup', newest.trim(), '--to', at('out'))
    return docker.run('find', at('out'), '-type', 'd', '-name', 'data').trim()
  }

  before(async () => {
    await docker.start()
    image = buildImage(docker, 'test-redis', {
      programs: ['/usr/bin/redis-server', '/usr/bin/redis-cli'],
      files: ['/etc/os-release'],
      user: 'app',
      folders: ['/data'],
      entrypoint: 'exec sh -c "$1"',
      changes: ['ENV PATH=/usr/bin:/bin'],
    })
  })

  beforeEach(() => {
    name = `app${++count}`
    for (const folder of ['data/spool', 'homelab', 'backups']) fs.mkdirSync(at(folder), {recursive: true, mode: 0o700})
  })

  afterEach(() => void docker.run('docker', 'rm', '--force', name))
  after(() => docker.stop())

  it('does not pause a container for a growing log or a volatile folder', async () => {
    await start(LOGGER, 'restic', {volatile: ['spool']})
    expect(await backUp()).to.equal(0)
    expect((await status()).warnings).to.equal(undefined)
  })

  for (const backend of ['restic', 'files']) {
    it(`pauses a container to copy a file that keeps changing, with the ${backend} backend`, async () => {
      fs.writeFileSync(at('data/store'), Buffer.alloc(40_000_010, '0'))
      fs.chownSync(at('data/store'), 1234, 1234)
      await start(STORE, backend)
      expect(await backUp()).to.equal(1)
      expect(state()).to.equal('running healthy')
      expect((await status()).warnings).to.equal(undefined)

      const file = `${await restoredData()}/store`
      const store = fs.readFileSync(file, 'latin1')
      expect(Number(store.slice(-10)) - Number(store.slice(0, 10))).to.be.within(0, 1)
      expect(fs.statSync(file).uid).to.equal(1234)
    })

    it(`names the changing files if it may not pause, with the ${backend} backend`, async () => {
      await start(STORE, backend, {auto_pause: false})
      for (let night = 0; night < 2; night++) expect(await backUp()).to.equal(0)

      const {findings, warnings = []} = await status()
      expect(warnings.join('\n')).to.include('possibly inconsistent').and.include(at('data/store'))
      expect(JSON.stringify(findings).split('possibly inconsistent')).to.have.length(2)
    })

    it(`restores all keys of a Redis that keeps rewriting its log, with the ${backend} backend`, async () => {
      const keys = (container: string): number => Number(docker.run('docker', 'exec', container, 'redis-cli', 'dbsize'))
      const isLoaded = ['sh', '-c', 'redis-cli ping | grep -q PONG']
      await start(REDIS_LOAD, backend)
      await waitInContainer(docker, name, 'sh', '-c', 'redis-cli get key1 | grep -qx 1')
      for (let round = 0; round < REDIS_BACKUPS; round++) {
        const written = keys(name)
        await backUp()
        run('restored', await restoredData(), REDIS)
        await waitInContainer(docker, 'restored', ...isLoaded)
        const names = Array.from({length: written}, (_, index) => `key${index + 1}`)
        expect(Number(docker.run('docker', 'exec', 'restored', 'redis-cli', 'exists', ...names))).to.equal(written)
        docker.run('docker', 'rm', '--force', 'restored')
      }
    })
  }
})
