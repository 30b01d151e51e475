import {expect} from 'chai'
import {fitsProxyCommand, isPlainHost, proxyCommand} from '../../../../src/domain/shell/proxy-command.js'

describe('the ProxyCommand for a jump host', () => {
  it("a key's path is protected from the shell and from ssh's tokens", () => {
    expect(proxyCommand(['-i', '/my $keys/%h', 'pve'], false)).to.equal("ssh -W '[%h]:%p' -i '/my $keys/%%h' pve")
  })

  it('a ProxyCommand for Windows names ssh.exe, and uses double quotes', () => {
    expect(proxyCommand(['-i', String.raw`C:\Users\Zoë O'Neil\%h`, 'fd00::1'], true)).to.equal(
      String.raw`ssh.exe -W [%h]:%p -i "C:\Users\Zoë O'Neil\%%h" fd00::1`,
    )
  })

  it('a word that could end its quotes or its line does not fit into a ProxyCommand', () => {
    for (const word of ['a"b', '$(id)', '`id`', 'a\\']) expect(fitsProxyCommand(word, true), word).to.equal(false)

    expect(fitsProxyCommand('a\nLocalCommand id', false)).to.equal(false)
    expect(fitsProxyCommand(String.raw`C:\my keys\lab`, true)).to.equal(true)
  })

  it('only names and IP addresses are plain hosts', () => {
    for (const host of ['pve-1.lan', '192.0.2.1', '::1']) expect(isPlainHost(host), host).to.equal(true)

    for (const host of ['', '-oX', 'a b', "a'", 'a;b', 'a%h', 'a\n']) expect(isPlainHost(host), host).to.equal(false)
  })
})
