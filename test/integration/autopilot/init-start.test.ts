import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {runCommand} from '../../helpers/cli/run-command.js'
import {freePort} from '../../helpers/network/free-port.js'

describe('autopilot init --start without a cluster', () => {
  let home: ConfigFolder
  const at = (name: string): string => path.join(home.path, name)
  beforeEach(() => {
    home = new ConfigFolder()
    home.write('photos/cat.txt', 'a cat')
  })
  afterEach(() => {
    if (fs.existsSync(at('pid'))) process.kill(Number(home.read('pid')), 'SIGKILL')

    home.remove()
  })

  async function init(systemctl: string) {
    home.write('bin/systemctl', `#!/bin/sh\n${systemctl}\n`, 0o755)
    home.write('bin/loginctl', '#!/bin/sh\necho Linger=no\n', 0o755)
    const env = {
      XDG_CONFIG_HOME: home.path,
      PATH: `${at('bin')}:${process.env['PATH']}`,
      HOMELAB_AUTOPILOT_LISTEN: `127.0.0.1:${await freePort()}`,
    }
    const words = 'autopilot init --folder photos --root backups --backend files --start --json'.split(' ')
    // Without a user ID, the command installs a user unit even if the test runs as root.
    return runCommand(words, {configDir: home.path, env, runtime: {uid: undefined as never}})
  }

  it('backs up, starts the daemon and prints its link, and reports that lingering is still off', async () => {
    const {exitCode, json, stderr} = await init(`[ "$2" = enable ] || exit 0
start=$(sed -n 's/^ExecStart=//p' ${at('systemd/user/homelab-autopilot.service')})
HOMELAB_CONFIG_DIR=${home.path} setsid sh -c "exec $start" >/dev/null 2>&1 &
echo $! > ${at('pid')}`)
    expect(json(), stderr).to.deep.include({firstBackup: 'ok', daemon: {running: true, survivesLogout: false}})
    expect(fs.readdirSync(at('backups/photos'))).not.to.deep.equal([])
    expect((await fetch(json().dashboard.loginUrl)).status).to.equal(200)
    expect(stderr).to.contain('sudo loginctl enable-linger')
    expect(exitCode).to.equal(9)
  })

  const initWith = (flags: string) =>
    runCommand(`autopilot init --folder photos --backend files ${flags}`.split(' '), {configDir: home.path})

  it('does not call a first backup complete if it lacks files', async () => {
    home.write('photos/2025/dog.txt', 'a dog')
    const {stdout} = await initWith('--root photos/2025 --first-backup --skip-test')
    expect(stdout).to.contain('first backup: done, with warnings for photos')
  })

  it('saves nothing if a destination is refused', async () => {
    for (const flags of ['--root photos/backups', '--root backups --copy-to ./photos/usb']) {
      const {exitCode, stderr} = await initWith(`${flags} --notify phone`)
      expect(stderr).to.contain(`it is inside ${at('photos')}`)
      expect(exitCode).to.equal(2)
      for (const name of ['homelab-autopilot.yaml', 'secrets', 'backups']) {
        expect(fs.existsSync(at(name))).to.equal(false)
      }
    }
  })

  it('says "done and verified" after a backup and its copy, and ends with the recovery kit', async () => {
    fs.mkdirSync(at('usb'))
    const {exitCode, stdout} = await initWith('--root backups --copy-to ./usb --first-backup')
    expect(stdout).to.contain('first backup: done and verified')
    expect(stdout.trimEnd().split('\n').at(-1)).to.contain('homelab autopilot recovery-kit')
    expect(exitCode).to.equal(0)
  })

  it('reports a failed copy first, and exits with code 9', async () => {
    home.write('usb/photos', 'a file where the folder of the copies should be')
    const {exitCode, stdout} = await initWith('--root backups --copy-to ./usb --first-backup')
    expect(stdout).to.match(/^first backup: the copy failed/)
    expect(exitCode).to.equal(9)
  })

  it('reports that no daemon runs on a machine without systemd, and that the first backup failed', async () => {
    home.write('backups/photos', 'a file where the backup folder should be')
    const {exitCode, json} = await init('echo offline; exit 1')
    expect(json()).to.deep.include({firstBackup: 'failed', daemon: {running: false}})
    expect(fs.existsSync(at('systemd'))).to.equal(false)
    expect(exitCode).to.equal(9)
  })
})
