import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {CONSOLE_LOG_SCRIPTS, TRIAL_LOG_PREFIX, type ConsoleLogStep} from '../../../src/domain/shell/console-log.js'

describe('the scripts of a trial start', () => {
  let folder: string

  beforeEach(() => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-console-'))
  })

  afterEach(() => fs.rmSync(folder, {recursive: true}))

  it('a real shell replaces a leftover log with a private one, prints it and removes it', () => {
    const configFile = path.join(folder, '300.conf')
    const log = path.join(folder, 'trial-300.log')
    const config = 'arch: amd64\n\n[before]\narch: amd64\n'
    const option = `lxc.console.logfile: ${log}\n`
    const env = {PATH: `${folder}:${process.env['PATH']}`}
    function run(step: ConsoleLogStep): string {
      const script = CONSOLE_LOG_SCRIPTS[step].replace(TRIAL_LOG_PREFIX, `${folder}/trial-`)
      return execFileSync('sh', ['-c', script, 'sh', '300', configFile, log], {env, encoding: 'utf8'})
    }

    fs.writeFileSync(path.join(folder, 'pct'), '#!/bin/sh\necho status: stopped', {mode: 0o755})
    fs.writeFileSync(configFile, option + config + option)
    fs.writeFileSync(log, 'old', {mode: 0o644})

    run('enable')
    expect(fs.readFileSync(configFile, 'utf8')).to.equal(option + config)
    expect(fs.statSync(log).mode & 0o777).to.equal(0o600)

    fs.appendFileSync(log, 'no password\n')
    expect(run('follow')).to.equal('no password\n')

    run('remove')
    expect(fs.readFileSync(configFile, 'utf8')).to.equal(config)
    expect(fs.existsSync(log)).to.equal(false)
  })
})
