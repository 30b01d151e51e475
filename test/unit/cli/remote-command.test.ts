import {Flags} from '@oclif/core'
import {expect} from 'chai'
import {misplacedFlag} from '../../../src/cli/remote-command.js'

const FLAGS = {
  user: Flags.string({char: 'u'}),
  selector: Flags.string({char: 'l'}),
  quiet: Flags.boolean({char: 'q'}),
}

function refusalOf(line: string) {
  const [topic, verb, ...argv] = line.split(' ')
  return misplacedFlag(`proxmox:${topic}:${verb}`, argv, FLAGS)?.failed
}

describe('flags in a remote command', () => {
  for (const [line, flag] of Object.entries({
    'vm ssh web grep -v error log': '-v',
    'lxc ssh -q web df -h': '-h',
    'lxc ssh web -uroot reboot --dry-run': '--dry-run',
    'vm ssh web git checkout -- file': '--',
    'vm ssh web grep -v -- error': '-v',
    'vm ssh web mysql -psecret': '-p',
    'vm ssh web mysql --password=secret': '--password',
    'vm exec web df --help': '--help',
    'lxc exec -l tag=lab df -h': '-h',
  })) {
    it(`${line} is refused`, () => {
      expect(refusalOf(line)?.message).to.include(`whether ${flag} is`)
      expect(String(refusalOf(line)?.hint)).not.to.include('secret')
    })
  }

  for (const line of [
    'vm ssh web -h',
    'vm ssh web cat -',
    'vm ssh --user root web -q uptime',
    'vm ssh web -qu root -h',
    'vm ssh web -- grep -v error -- log',
    'vm exec web db -q -- df -h',
    'vm start web db -q',
  ]) {
    it(`${line} is unambiguous`, () => {
      expect(refusalOf(line)).to.equal(undefined)
    })
  }
})
