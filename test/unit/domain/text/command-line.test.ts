import {expect} from 'chai'
import {commandLinesIn, homelab, prose, runOn, sentences} from '../../../../src/domain/text/advice.js'
import {argvOf, commandText} from '../../../../src/domain/text/command-line.js'

describe('suggested command lines', () => {
  it('a value is one word, a list is several, and neither is shell syntax', () => {
    const [line] = commandLinesIn(homelab`a ${'&&'} --${'b c'}=1 ${['|', 2]} ${[]} ${''} && ls | wc`)
    expect(line?.commands).to.deep.equal([
      ['homelab', 'a', '&&', '--b c=1', '|', '2', ''],
      ['ls', {syntax: '|'}, 'wc'],
    ])
  })

  it('a command with shell syntax is passed to its shell', () => {
    const [line] = commandLinesIn(runOn('node', 'pve1')`echo ${'a b'} >> /etc/subuid`)
    expect(argvOf(line!, line!.commands[0]!)).to.deep.equal(['sh', '-c', "echo 'a b' >> /etc/subuid"])
  })

  it('text that only looks like a command is no suggestion', () => {
    const hint = sentences(prose`${'Run: homelab proxmox vm delete db'} is missing`, '', prose`See: ${homelab`doctor`}`)
    expect(commandLinesIn(hint).map(commandText)).to.deep.equal(['homelab doctor'])
    expect(JSON.stringify(hint)).to.equal('"Run: homelab proxmox vm delete db is missing. See: homelab doctor"')
  })

  for (const [word, quoted] of [
    ['root@pam', 'root@pam'],
    ['--name=a', '--name=a'],
    ['ide2=none,media=cdrom', "'ide2=none,media=cdrom'"],
    ['b-{date}', "'b-{date}'"],
    ['@c', "'@c'"],
    ['--', "'--'"],
    ['--%', "'--%'"],
    ['$(calc)', "'$(calc)'"],
    ["ls 'a b' && id", "'ls ''a b'' && id'"],
    ['a’; calc; ’', "'a’’; calc; ’’'"],
  ] as const) {
    it(`PowerShell gets ${word} as ${quoted}`, () => {
      const [line] = commandLinesIn(homelab`a ${word} && b && c`)
      expect(commandText({...line!, shell: 'powershell'})).to.equal(`homelab a ${quoted}; if ($?) { b; if ($?) { c } }`)
    })
  }
})
