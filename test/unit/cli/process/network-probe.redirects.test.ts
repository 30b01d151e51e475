import {once} from 'node:events'
import type {AddressInfo} from 'node:net'
import {expect} from 'chai'
import {networkProbe} from '../../../../src/cli/process/network-probe.js'
import {REDIRECT_CASES, redirectingServer} from '../../../helpers/network/redirect-cases.js'

describe('waiting for a URL', () => {
  const server = redirectingServer()
  before(() => once(server.listen(0, '127.0.0.1'), 'listening'))
  after(() => void server.close())

  const otherHost = {title: 'a redirect to another host is an answer', path: '/to-other-host', problem: undefined}
  for (const {path, problem, title} of [...REDIRECT_CASES.filter(({settings}) => settings === undefined), otherHost]) {
    it(`while waiting for a URL, ${title}`, async () => {
      const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`
      const options = {anyCertificate: false, signal: new AbortController().signal, timeoutMs: 60_000}
      const {ok, seen} = await networkProbe.http(url, options)
      expect(ok ? undefined : seen).to.equal(problem && `${url} ${problem}`)
    })
  }
})
