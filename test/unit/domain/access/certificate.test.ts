import {X509Certificate} from 'node:crypto'
import {expect} from 'chai'
import {selfSignedCertificate} from '../../../../src/domain/access/certificate.js'

async function alternativeNames(hosts: readonly string[]): Promise<string | undefined> {
  const {cert} = await selfSignedCertificate({subject: 'CN=test', hosts, now: Date.UTC(2026, 0, 1), days: 1})
  return new X509Certificate(cert).subjectAltName
}

describe('selfSignedCertificate', () => {
  it('lists host names and addresses as alternative names', async () => {
    expect(await alternativeNames(['pve1', '127.0.0.1'])).to.equal('DNS:pve1, IP Address:127.0.0.1')
  })

  it('omits the extension if there are no hosts, because X.509 forbids an empty list', async () => {
    expect(await alternativeNames([])).to.equal(undefined)
  })
})
