import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import {fileURLToPath} from 'node:url'
import {expect} from 'chai'
import {describeAsRoot, TestDocker} from '../helpers/programs/docker.js'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
/** Built by `scripts/test/base-image.sh`. */
const BASE_IMAGE = path.join(ROOT, 'node_modules/.cache/base-image.tar')

describeAsRoot('the container image', () => {
  let docker: TestDocker
  before(async () => {
    docker = new TestDocker()
    await docker.start()
    docker.run('docker', 'import', BASE_IMAGE, 'debian:13-slim')
    // Only a registry can provide the pinned digest.
    const dockerfile = docker.at('Dockerfile')
    fs.writeFileSync(dockerfile, fs.readFileSync(path.join(ROOT, 'Dockerfile'), 'utf8').replace(/@sha256:\w+/, ''))
    execFileSync(process.execPath, ['scripts/release/standalone.mjs', 'linux-amd64'], {cwd: ROOT})
    docker.run('docker', 'build', '--network', 'host', '--file', dockerfile, '--tag', 'homelab', ROOT)
  })
  after(() => docker.stop())

  it('backs up a folder and serves the dashboard without root, capabilities and a writable file system', async () => {
    // Docker's own client has a folder named `config`.
    const at = (name: string): string => docker.at(`mounts/${name}`)
    for (const [file, text] of Object.entries({
      'photos/cat.jpg': 'cat',
      'config/homelab-autopilot.yaml':
        '{backup: {root: /backups}, services: [{name: photos, type: generic, backup_paths: [/photos]}]}',
      'backups/.keep': '',
    })) {
      fs.mkdirSync(path.dirname(at(file)), {recursive: true})
      fs.writeFileSync(at(file), text)
    }

    fs.chmodSync(docker.folder, 0o755)
    execFileSync('chown', ['-R', '1000:1000', at('')])
    const limits = [
      '--read-only',
      '--cap-drop=ALL',
      '--user=1000',
      '--tmpfs=/tmp',
      '--tmpfs=/var/tmp',
      '--network=host',
    ]
    const volumes = ['config', 'photos', 'backups'].map((name) => `--volume=${at(name)}:/${name}`)
    const health = ['--health-interval=1s', '--health-start-period=0s']
    const serve = ['autopilot', 'serve', '--listen', '127.0.0.1:8417']
    docker.run('docker', 'run', '--detach', '--name=lab', ...limits, ...volumes, ...health, 'homelab', ...serve)
    const made = docker.run('docker', 'exec', 'lab', 'homelab', 'autopilot', 'backup', 'run', '--json')
    expect(JSON.parse(made).summary).to.include({ok: 1, failed: 0})
    const state = (): string => docker.run('docker', 'inspect', '--format={{.State.Health.Status}}', 'lab').trim()
    while (state() === 'starting') await new Promise((resolve) => void setTimeout(resolve, 200))
    expect(state()).to.equal('healthy')
  })
})
