import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {runCommand} from '../helpers/cli/run-command.js'

describe('everyday work with a folder', () => {
  let home: string
  const at = (name: string): string => path.join(home, name)

  async function autopilot(...argv: string[]) {
    const outcome = await runCommand(['autopilot', ...argv], {configDir: home})
    expect(outcome.exitCode, outcome.stdout + outcome.stderr).to.equal(0)
    return outcome
  }

  before(() => void (home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-journey-'))))
  after(() => fs.rmSync(home, {recursive: true, force: true, maxRetries: 10}))

  it('a deleted folder comes back from its backup', async () => {
    fs.mkdirSync(at('photos/2026'), {recursive: true})
    fs.writeFileSync(at('photos/2026/beach.jpg'), 'sand and sea')
    const services = [{name: 'photos', type: 'generic', backup_paths: [at('photos')]}]
    fs.writeFileSync(at('homelab-autopilot.yaml'), JSON.stringify({backup: {root: at('backups')}, services}))

    await autopilot('backup', 'run')
    expect((await autopilot('status', 'photos', '--json')).json().state).to.equal('ok')
    fs.rmSync(at('photos'), {recursive: true})
    await autopilot('backup', 'restore', 'photos', '--in-place', '--yes')
    expect(fs.readFileSync(at('photos/2026/beach.jpg'), 'utf8')).to.equal('sand and sea')
  })
})
