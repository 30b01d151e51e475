import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import {backupServerPin} from '../../../../src/cli/storage/backup-server-pin.js'
import type {Prompt} from '../../../../src/cli/terminal/prompt.js'
import {selfSigned} from '../../../helpers/network/certificate.js'
import {httpsServer} from '../../../helpers/network/https-server.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

describe('the certificate of a backup server', () => {
  it("a backup server's certificate is shown, and used only after confirmation", async () => {
    const certificate = await selfSigned('127.0.0.1')
    const server = await httpsServer(certificate, () => {})
    const shown: string[] = []
    const pin = (yes: boolean) => {
      const prompt = {confirm: () => okAsync(yes)} as unknown as Prompt
      const {signal} = new AbortController()
      return backupServerPin('127.0.0.1', server.port, {prompt, signal, show: (line) => void shown.push(line)})
    }

    const fingerprint = expectOk(await pin(true))
    expect(fingerprint).to.equal(certificate.fingerprint)
    expect(shown.join('\n')).to.contain(fingerprint).and.to.contain(`127.0.0.1:${server.port}`)
    expect(expectErr(await pin(false)).kind).to.equal('refused')
    await server.close()
    expect(expectErr(await pin(true))).to.deep.include({details: {server: '127.0.0.1', port: server.port}})
  })
})
