import {inspect} from 'node:util'
import {expect} from 'chai'
import {isSecretParameter, redact} from '../../../../src/domain/text/redact.js'
import {Secret} from '../../../../src/domain/text/secret.js'

describe('redact', () => {
  it('redacts every occurrence of a secret', () => {
    expect(redact('a=hunter22 b=hunter22', ['hunter22'])).to.equal('a=[redacted] b=[redacted]')
  })

  it('redacts percent-encoded, form-encoded and JSON-encoded secrets', () => {
    const secret = 'p&ss w"rd'
    for (const spelling of [
      encodeURIComponent(secret),
      new URLSearchParams({p: secret}).toString().slice(2),
      JSON.stringify(secret),
    ]) {
      const result = redact(`<${spelling}>`, [secret])
      expect(result, spelling).to.match(/^<"?\[redacted\]"?>$/)
    }
  })

  it('leaves no fragment of a secret that contains another', () => {
    expect(redact('topsecret', ['secret', 'topsecret'])).to.equal('[redacted]')
  })

  it('does not redact a value that is too short to be a secret', () => {
    expect(redact('a b c abc', ['', 'a', 'abc'])).to.equal('a b c abc')
    expect(redact('a b c abcd', ['abcd'])).to.equal('a b c [redacted]')
  })

  it('knows the parameters that carry secrets', () => {
    for (const name of ['password', 'cipassword', 'value', 'tfa-challenge', 'CSRFPreventionToken']) {
      expect(isSecretParameter(name), name).to.equal(true)
    }

    for (const name of ['name', 'vmid', 'description', 'tokenid']) expect(isSecretParameter(name), name).to.equal(false)
  })

  it('hides a variable that was typed as a setting', () => {
    for (const name of ['DB_PASSWORD', 'S3_KEY', 'B']) expect(isSecretParameter(name), name).to.equal(true)
  })

  it("hides the content of a file, but not a storage's content types", () => {
    for (const value of ['backup', 'images,rootdir']) expect(isSecretParameter('content', value), value).to.equal(false)

    for (const value of ['hunter2', 'backup,hunter2', 'backup\nhunter2']) {
      expect(isSecretParameter('content', value), value).to.equal(true)
    }

    expect(isSecretParameter('password', 'backup')).to.equal(true)
  })

  it('recognizes a secret inside a URL or a list of options', () => {
    const values = ['http://ann:pw@proxy.lan', 'https://a.lan/x?token=t', 'type=yubico,key=k', 'vers=3,password=p']
    for (const value of values) expect(isSecretParameter('other', value), value).to.equal(true)

    expect(isSecretParameter('target-endpoint', 'host=pve9,apitoken=PVEAPIToken=root@pam!move=1234')).to.equal(true)
    expect(isSecretParameter('url', 'https://example.org/debian.iso')).to.equal(false)
  })
})

describe('Secret', () => {
  const secret = new Secret('hunter22')

  it('a Secret reveals its value only on request', () => {
    expect(secret.reveal()).to.equal('hunter22')
  })

  it('a Secret is hidden in every other representation', () => {
    const shown = [
      `${secret}`,
      JSON.stringify({secret}),
      inspect(secret),
      inspect({secret}, {depth: 9, showHidden: true}),
      `${secret}x`,
    ]
    for (const text of shown) expect(text).to.include('[redacted]').and.not.include('hunter22')
  })
})
