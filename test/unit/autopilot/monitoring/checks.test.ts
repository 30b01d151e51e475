import {spawnSync} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import * as fc from 'fast-check'
import {NO_SYSTEMD, systemCheck} from '../../../../src/autopilot/monitoring/checks/systemd.js'
import {testGuestName} from '../../../../src/domain/restore-test/test-guest.js'
import {dangers, guests, isolationTrial} from './isolation-trials.js'

const RUNS = Number(process.env['ISOLATION_RUNS'] ?? 1000)

describe('restore tests', () => {
  it(`a restore test never starts a guest that is connected to anything (${RUNS} guests)`, async () => {
    let started = 0
    await fc.assert(
      fc.property(guests, ({saved, type}) => {
        const {config, starts} = isolationTrial(type, saved, true)
        if (!starts) return

        started++
        expect(dangers(config)).to.deep.equal([])
      }),
      {numRuns: RUNS},
    )
    // Otherwise nothing would be proven.
    expect(started).to.be.greaterThan(RUNS / 5)
  })

  it(`a restore test detects a server that ignores the isolation settings (${RUNS} guests)`, async () => {
    await fc.assert(
      fc.property(guests, ({saved, type}) => {
        const {config, starts} = isolationTrial(type, saved, false)
        if (starts) expect(dangers(config)).to.deep.equal([])
      }),
      {numRuns: RUNS},
    )
  })

  it('a restore test detects a guest without systemd', () => {
    const {stdout} = spawnSync('/bin/sh', ['-c', systemCheck().script], {encoding: 'utf8', env: {PATH: '/none'}})
    expect(stdout.trim()).to.equal(NO_SYSTEMD)
  })

  it('a restore test lists the failed units', () => {
    const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-units-'))
    const list = 'a.service loaded failed failed A\nb.service loaded failed failed B\n'
    fs.writeFileSync(path.join(folder, 'systemctl'), `#!/bin/sh\n[ "$1" != list-units ] || printf '${list}'\n`, {
      mode: 0o755,
    })
    const env = {PATH: `${folder}:${process.env.PATH}`}
    const {stdout} = spawnSync('/bin/sh', ['-c', systemCheck().script], {encoding: 'utf8', env})
    expect(stdout).to.equal('a.service failed\nb.service failed\n')
    fs.rmSync(folder, {recursive: true, maxRetries: 10})
  })

  it('test guests have valid host names', () => {
    const names = ['db', 'my_db.x', `${'a'.repeat(57)}_b`].map((name) => testGuestName(name))
    expect(names).to.deep.equal(['test-db', 'test-my-db-x', `test-${'a'.repeat(57)}`])
  })
})
