import {execFileSync, spawnSync} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {destinationsFile} from '../../../../../src/autopilot/config/load.js'
import receiveConfig from '../../../../../src/autopilot/setup/deploy/scripts/receive-config.sh'
import unpackState from '../../../../../src/autopilot/setup/deploy/scripts/unpack-state.sh'
import type {AppEnvironment} from '../../../../../src/config/locations.js'

/** Makes `cp` fail, as it does on a full disk. */
const FULL_DISK = 'cp() { return 1; }\n'

describe("the scripts that keep a deployed autopilot's signing key", () => {
  let home: string
  const at = (name: string): string => path.join(home, name)
  const read = (name: string): string => fs.readFileSync(at(name), 'utf8')
  const run = (script: string, args: string[], input = ''): number | null =>
    spawnSync('sh', ['-c', script, 'sh', ...args.map((name) => at(name))], {input}).status

  beforeEach(() => {
    home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-'))
    fs.mkdirSync(at('config/secrets'), {recursive: true})
    fs.writeFileSync(at('config/secrets/backup-key'), 'key')
  })
  afterEach(() => fs.rmSync(home, {recursive: true}))

  it('a new config replaces the old one only together with the key', () => {
    const input = '600 3 autopilot.yaml\nnewend\n'
    expect(run(FULL_DISK + receiveConfig, ['config'], input)).to.equal(1)
    expect(read('config/secrets/backup-key')).to.equal('key')

    expect(run(receiveConfig, ['config'], input)).to.equal(0)
    expect([read('config/autopilot.yaml'), read('config/secrets/backup-key')]).to.deep.equal(['new', 'key'])
  })

  it('a new config keeps the IDs of the known disks and repositories', () => {
    const environment = {configDir: at('config'), cwd: home, dataDir: at('state'), env: {}} as AppEnvironment
    const file = destinationsFile(environment, at('config/autopilot.yaml'))
    fs.writeFileSync(file, 'IDs')
    expect(run(receiveConfig, ['config'], '600 3 autopilot.yaml\nnewend\n')).to.equal(0)
    expect(fs.readFileSync(file, 'utf8')).to.equal('IDs')
  })

  it('a saved state comes back only together with its key', () => {
    fs.mkdirSync(at('state'))
    execFileSync('tar', ['-C', '/', '-czf', at('saved.tgz'), `.${at('state')}`, `.${at('config')}`])
    for (const name of ['state', 'config']) fs.rmSync(at(name), {recursive: true})

    const args = ['saved.tgz', 'state', 'config']
    expect(run(FULL_DISK + unpackState, args)).to.equal(1)
    expect(fs.existsSync(at('state'))).to.equal(false)

    expect(run(unpackState, args)).to.equal(0)
    expect(fs.readdirSync(home)).to.have.members(['config', 'state'])
    expect(read('config/secrets/backup-key')).to.equal('key')
  })
})
