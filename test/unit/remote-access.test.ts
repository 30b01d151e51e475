import fs from 'node:fs'
import path from 'node:path'
import {fileURLToPath} from 'node:url'
import {expect} from 'chai'
import {Programs} from '../../src/autopilot/core/programs/program.js'
import type {SimulatedHosts} from '../../src/domain/shell/simulation.js'
import {expectErr} from '../helpers/result.js'

const SOURCES = fileURLToPath(new URL('../../src', import.meta.url))

function filesWith(pattern: RegExp): string[] {
  return fs
    .readdirSync(SOURCES, {recursive: true, encoding: 'utf8'})
    .filter((name) => /\.tsx?$/.test(name) && pattern.test(fs.readFileSync(path.join(SOURCES, name), 'utf8')))
    .sort()
}

describe('access to nodes and guests', () => {
  it('only starts programs from modules that know about the simulator, or never use SSH', () => {
    expect(filesWith(/\brunProcess\(/)).to.deep.equal([
      'autopilot/setup/deploy/program.ts',
      'cli/process/run.ts',
      'cli/shell/ssh.ts',
      'cli/task/notify.ts',
    ])
    // Only `Programs` uses the connections, after it has checked for a simulator.
    const connections = 'autopilot/core/programs/ssh-connections.ts'
    expect(filesWith(/\b(?:spawn|exec)\w*\(\s*'(?:ssh|scp|sftp|rsync|ping)'/)).to.deep.equal([connections])
  })

  it('only sends network probes through ProbeService', () => {
    expect(filesWith(/\bexternalNetwork\.probe\b/)).to.deep.equal(['services/guest/probe.ts'])
    expect(filesWith(/\bnetworkProbe\b/)).to.deep.equal([
      'cli/process/external-network.ts',
      'cli/process/network-probe.ts',
    ])
  })

  it('refuses local programs that would use SSH while the cluster is a simulator', async () => {
    const programs = new Programs({PATH: '/nonexistent'}).withSimulation(() => ({}) as SimulatedHosts)
    const restic = {command: 'restic', args: ['snapshots'], env: {RESTIC_REPOSITORY: 'sftp:nas:/backups'}}
    for (const program of [restic, {command: '/usr/bin/scp', args: []}]) {
      const result = await programs.uninterruptible().within(60_000, (limited) => limited.run(program))
      expect(expectErr(result).message).to.contain('the simulator cannot')
    }
  })
})
