import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {runCommand, type RunOutcome} from '../../helpers/cli/run-command.js'

const FIXTURE = 'test/fixtures/autopilot/version-0.1.0/installation.tar.gz'
const NEXT_DAY = Date.UTC(2026, 11, 29)

describe('an archive folder of version 0.1.0', function () {
  this.timeout(60_000)
  let home: string

  beforeEach(() => {
    home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-formats-'))
    execFileSync('tar', ['-xzpf', FIXTURE, '--no-same-owner', '--warning=no-timestamp', '-C', home])
    const services = [{name: 'photos', type: 'generic', backup_paths: ['/srv/photos']}]
    const config = {backup: {root: path.join(home, 'backups')}, services}
    fs.writeFileSync(path.join(home, 'config/homelab-autopilot.yaml'), JSON.stringify(config))
  })

  afterEach(() => fs.rmSync(home, {recursive: true, force: true, maxRetries: 10}))

  const clockOffset = NEXT_DAY - Date.now()

  async function backup(...argv: string[]): Promise<RunOutcome> {
    const outcome = await runCommand(['autopilot', 'backup', ...argv, '--json'], {
      configDir: path.join(home, 'config'),
      env: {HOME: home, HOMELAB_STATE_DIR: path.join(home, 'state')},
      runtime: {now: () => Date.now() + clockOffset},
    })
    expect(outcome.exitCode, outcome.stdout + outcome.stderr).to.equal(0)
    return outcome
  }

  it('a signed backup of version 0.1.0 is verified, listed and restored without its state database', async () => {
    await backup('verify')
    const [listed] = (await backup('list', 'photos')).json<object[]>()
    expect(listed).to.include({id: '2026-12-28T10-11-39Z-20261228-101139-xm7y', state: 'ok'})
    expect((await backup('files', 'photos')).stdout).to.contain('beach.jpg')

    await backup('restore', 'photos', '--to', path.join(home, 'restored'))
    const restored = path.join(home, 'restored/srv/photos')
    expect(fs.readdirSync(restored)).to.have.members(['albums.sql', 'beach.jpg', 'forest.jpg'])
    expect(fs.readFileSync(path.join(restored, 'beach.jpg'), 'utf8')).to.equal('beach\n')
  })
})
