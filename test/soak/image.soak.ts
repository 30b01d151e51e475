import {expect} from 'chai'
import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import {fileURLToPath} from 'node:url'
import {describeAsRoot, TestDocker} from '../helpers/docker.js'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))

describeAsRoot('the container image', () => {
  let docker: TestDocker
  before(async () => {
    docker = new TestDocker()
    await docker.start()
    const base = docker.at('debian')
    execFileSync('debootstrap', ['--variant=minbase', 'trixie', base], {stdio: 'ignore'})
    execFileSync('tar', ['-cf', docker.at('debian.tar'), '-C', base, '--exclude=./proc/*', '--exclude=./sys/*', '.'])
    docker.run('docker', 'import', docker.at('debian.tar'), 'debian:13-slim')
    execFileSync(process.execPath, ['scripts/release/standalone.mjs', 'amd64'], {cwd: ROOT})
    docker.run('docker', 'build', '--network', 'host', '--tag', 'homelab', ROOT)
  })
  after(() => docker.stop())

  it('backs up a folder and serves the dashboard without root, capabilities and a writable file system', async () => {
    for (const [file, text] of Object.entries({
      'photos/cat.jpg': 'cat',
      'config/homelab-autopilot.yaml':
        '{backup: {root: /backups}, services: [{name: photos, type: generic, backup_paths: [/photos]}]}',
      'backups/.keep': '',
    })) {
      fs.mkdirSync(path.dirname(docker.at(file)))
      fs.writeFileSync(docker.at(file), text)
    }
    fs.chmodSync(docker.folder, 0o755)
    execFileSync('chown', ['-R', '1000:1000', ...['photos', 'config', 'backups'].map((name) => docker.at(name))])
    const limits = [
      '--read-only',
      '--cap-drop=ALL',
      '--user=1000',
      '--tmpfs=/tmp',
      '--tmpfs=/var/tmp',
      '--network=host',
    ]
    const volumes = ['config', 'photos', 'backups'].map((name) => `--volume=${docker.at(name)}:/${name}`)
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
