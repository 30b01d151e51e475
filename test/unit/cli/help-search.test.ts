import {expect} from 'chai'
import {buildHelpIndex, type HelpIndex} from '../../../src/cli/help-index.js'
import {searchConfigKeys, searchHelp} from '../../../src/cli/help-search.js'
import {nativeOptionHint} from '../../../src/cli/native-option.js'
import {keyPath} from '../../../src/domain/text/key-search.js'
import {allCommands, runCommand} from '../../helpers/cli/run-command.js'

describe('searching the help for an unknown word', () => {
  let index: HelpIndex
  before(async () => {
    index = buildHelpIndex(await allCommands())
  })

  /** The last word of the line is the unknown one. */
  function search(line: string): string[] {
    const words = line.split(' ')
    return searchHelp(index, {known: words.slice(0, -1), unknown: words.at(-1) ?? ''}).map(({command, entry}) =>
      [...command.id.replace('proxmox:', '').split(':'), entry.part ?? ''].join(' ').trim(),
    )
  }

  for (const [typed, first] of Object.entries({
    'vm nic set --disconnect': 'vm nic set --link-down',
    'vm nic disconnect': 'vm nic set --link-down',
    'vm set --vlan': 'vm nic set --vlan',
    'vm set --desc': 'vm set --description',
    'vm create --uefi': 'vm create --firmware',
    'vm importdisk': 'vm disk import',
    'lxc move-volume': 'lxc disk move',
    'vm delsnapshot': 'snapshot delete',
    'backup restore --overwrite': 'backup restore --in-place',
    'backup restore --name': 'backup restore --as',
    'backup restore --new': 'backup restore --as',
    'node certs': 'node certificates',
    'cluster shutdown --except': 'cluster shutdown --keep',
    ansible: 'inventory',
  })) {
    it(`"${typed}" finds "${first}" first`, () => {
      expect(search(typed)[0]).to.equal(first)
    })
  }

  for (const [typed, harmful] of Object.entries({
    'vm delete --keep-disks': /--unreferenced-disks|disk remove/,
    'vm delete --disks': /--unreferenced-disks|disk remove/,
    'vm disk move --source': /--delete-source/,
    'backup restore --original': /--in-place/,
    'backup restore --no-overwrite': /--in-place/,
    'snapshot old': /prune/,
    'snapshot apply': /prune/,
    'snapshot create --force': /delete/,
    'vm start --force': /delete|shutdown/,
    'vm reset-password': /vm reset/,
    'vm stop-backup': /restore/,
    'snapshot create --older-than': /prune/,
  })) {
    it(`"${typed}" finds nothing that loses data`, () => {
      expect(search(typed).join('\n')).not.to.match(harmful)
    })
  }

  for (const typed of [
    'vm frobnicate',
    'cluster delnode',
    'snapshot download',
    'vm list --mac',
    'lxc screenshot',
    'backup restore --no-wait',
  ]) {
    it(`"${typed}" finds nothing unrelated`, () => {
      expect(search(typed)).to.deep.equal([])
    })
  }

  for (const [typed, key] of Object.entries({
    retention: 'backup.retention',
    'set retention': 'backup.retention',
    keep: 'snapshots[].keep',
    'keep-last': 'backup.retention.keep_last',
    policy: 'backup.retention',
    bandwidth: 'backup.copies[].rate',
    limit: 'backup.copies[].rate',
    '--bwlimit': 'backup.copies[].rate',
    'quiet hours': 'monitoring.maintenance',
    cron: 'backup.schedule',
    ignore: 'services[].ignore',
    skip: 'services[].exclude',
    disable: 'services[].enabled',
    timezone: 'timezone',
  })) {
    it(`"autopilot ${typed}" finds the config key ${key}`, () => {
      const [unknown = '', ...following] = typed.split(' ')
      expect(searchConfigKeys(index, {known: ['autopilot'], unknown, following}).map(keyPath)).to.include(key)
    })
  }

  it('the error names a config key, and only below autopilot', async () => {
    const {stderr} = await runCommand(['autopilot', 'retention'])
    expect(stderr).to.include('matches:\n  homelab autopilot edit\n  # backup.retention: ')
    expect(searchConfigKeys(index, {known: ['vm'], unknown: 'retention'})).to.deep.equal([])
  })

  for (const [line, answer] of Object.entries({
    'vm cp file web:/tmp': /vm file push.*vm file pull/s,
    'vm wait web --cloud-init': /did you mean --for cloud-init\?/,
    'backup run web --suspend': /did you mean --mode suspend\?/,
    'vm list --locked': /did you mean --columns name,lock /,
    'lxc set dns --nesting': /lxc set NAME features=nesting=1/,
  })) {
    it(`the error of "${line}" names the answer`, async () => {
      expect((await runCommand(line.split(' '))).stderr).to.match(answer)
    })
  }

  it('a hidden command never matches', () => {
    expect(search('lxc suspended').join('\n')).not.to.match(/lxc (suspend|resume)/)
    expect(search('autopilot test')).to.include('autopilot backup test')
  })

  it('a common word finds only three matches', () => {
    expect(search('vm guests')).to.have.length(3)
  })

  it('the error shows each match with its summary, and none of the typed arguments', async () => {
    const {exitCode, stderr} = await runCommand('vm network disconnect git net0'.split(' '))
    expect(exitCode).to.equal(2)
    expect(stderr).to.include('  homelab proxmox vm nic set NAME NIC --link-down\n  # Disconnect the network interface')
    expect(stderr).not.to.match(/git|net0/)
  })
})

describe('an option of Proxmox VE that is typed as a flag', () => {
  const hint = (command: string, key: string) => nativeOptionHint(key, ['proxmox', ...command.split(' ')])?.toString()

  for (const [command, key, usage] of [
    ['vm set', 'boot', 'vm set NAME boot=VALUE'],
    ['lxc config set', 'mp0', 'lxc config set NAME mp0=VALUE'],
    ['vm create', 'scsi0', 'vm create NAME TEMPLATE --set scsi0=VALUE'],
    ['vm clone', 'agent', 'vm set NAME agent=VALUE'],
    ['vm disk set', 'aio', 'vm disk set NAME DISK aio=VALUE'],
    ['lxc disk add', 'idmap', 'lxc disk set NAME DISK idmap=VALUE'],
    ['storage set', 'prune-backups', 'storage set STORAGE prune-backups=VALUE'],
  ] as const) {
    it(`"${command} --${key}" is shown as "${usage}"`, () => {
      expect(hint(command, key)).to.equal(`for the Proxmox VE option ${key}: homelab proxmox ${usage}`)
    })
  }

  it('a password, an option of the other guest type and a query get no hint about options', () => {
    expect(hint('vm set', 'cipassword')).to.equal(undefined)
    expect(hint('vm set', 'mp0')).to.equal(undefined)
    expect(hint('vm list', 'boot')).to.equal(undefined)
  })

  it('"--autostart" leads to --on-boot, and not to the option of that name', async () => {
    const {stderr} = await runCommand('vm set db --autostart'.split(' '))
    expect(stderr).to.include('did you mean --on-boot?').and.not.include('autostart=')
  })

  it('an option that resembles a flag gets both hints', async () => {
    const {stderr} = await runCommand('vm set db --cpu host'.split(' '))
    expect(stderr).to.include('did you mean --cores?').and.include('vm set NAME cpu=VALUE')
  })
})
