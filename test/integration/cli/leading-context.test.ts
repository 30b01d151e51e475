import {expect} from 'chai'
import {fullWords} from '../../../src/cli/main.js'
import {runCommand} from '../../helpers/cli/run-command.js'

describe('a context before the command', () => {
  const run = (line: string) => runCommand(line.split(' ').filter(Boolean))

  for (const flag of ['-c attic', '-cattic', '-c=attic', '--context attic', '--context=attic']) {
    it(`${flag} selects the context`, async () => {
      expect((await run(`${flag} vm list`)).stderr).to.include('"attic"')
    })
  }

  for (const [typed, full] of Object.entries({
    'vm exec db -- sh -c id': 'proxmox vm exec --context=attic db -- sh -c id',
    'vm ssh db uptime': 'proxmox vm ssh --context=attic db uptime',
    'api -X POST /pools': 'proxmox api post /pools --context=attic',
    'proxmox doctor': 'doctor --context=attic',
    'proxmox auth logout': 'auth logout --context=attic',
    'help proxmox doctor': 'help doctor --context=attic',
    whoami: 'auth status --context=attic',
  })) {
    it(`stays our own flag in ${typed}`, () => {
      expect(fullWords(`-c attic ${typed}`.split(' ')).join(' ')).to.equal(full)
    })
  }

  for (const typed of ['proxmox -c attic vm list', 'proxmox vm -c attic list', 'vm -c attic list']) {
    it(`may stand inside the name of the command: ${typed}`, () => {
      expect(fullWords(typed.split(' ')).join(' ')).to.equal('proxmox vm list --context=attic')
    })
  }

  const helpLines = ['', '--help', 'vm', 'vm -h', 'vm list --help', 'help', 'help vm list', 'help exit-codes']
  for (const line of [...helpLines, '--version', 'version', 'completion bash']) {
    it(`does not change the output of "${line}"`, async () => {
      const {exitCode, stderr, stdout} = await run(line)
      expect(await run(`-c attic ${line}`)).to.include({exitCode, stderr, stdout})
    })
  }

  for (const line of ['vm lsit', 'task info UPID:a:b --json']) {
    it(`is kept in the suggestion for the unknown command "${line}"`, async () => {
      const {stderr} = await run(line)
      const expected = stderr.replace('homelab proxmox', 'homelab -c attic proxmox')
      expect((await run(`-c attic ${line}`)).stderr)
        .to.equal(expected)
        .and.contain('-c attic')
    })
  }

  for (const line of ['-c', '--context= vm list', '-c --json vm list', '-c a -c b vm list', '-c a vm list -c b']) {
    it(`refuses ${line}`, async () => {
      const {exitCode, stderr} = await run(line)
      expect(exitCode).to.equal(2)
      expect(stderr).to.include('--context')
    })
  }
})
