import {execFile} from 'node:child_process'
import {once} from 'node:events'
import type {AddressInfo} from 'node:net'
import {promisify} from 'node:util'
import {expect} from 'chai'
import {insideCheck} from '../../src/autopilot/platforms/check-kinds.js'
import {REDIRECT_CASES, redirectingServer} from '../helpers/network/redirect-cases.js'
import {UpdateLab} from '../helpers/updates/update-lab.js'

describe('an HTTP check inside a restored guest, with real curl', () => {
  const server = redirectingServer()
  before(() => once(server.listen(0, '127.0.0.1'), 'listening'))
  after(() => void server.close())

  async function problemAt(url: string, settings: object = {}): Promise<string> {
    const check = {type: 'http', url, timeoutMs: 60_000, ...settings}
    const {stdout} = await promisify(execFile)('sh', ['-c', insideCheck(check)!.script])
    return stdout.trim()
  }

  for (const {path, problem = '', settings, title} of REDIRECT_CASES) {
    it(`inside a guest, ${title}`, async () => {
      const {port} = server.address() as AddressInfo
      const expected = problem.startsWith('redirects more') ? `the URL ${problem}` : problem
      expect(await problemAt(`http://cloud.example.org:${port}${path}`, settings)).to.equal(expected)
    })
  }

  it('inside a guest, a redirect to another host cannot be checked', async () => {
    const {port} = server.address() as AddressInfo
    expect(await problemAt(`http://cloud.example.org:${port}/to-other-host`)).to.match(/^cannot check: the redirect/)
  })

  it('inside a guest, a closed port is reported with the error from curl', async () => {
    expect(await problemAt('http://cloud.example.org:1/')).to.match(/^curl: \(7\)/)
  })
})

describe('a restore test with an HTTP check', () => {
  const TEST_VMID = 99_000
  let lab: UpdateLab
  beforeEach(async () => {
    lab = await UpdateLab.start()
    lab.configureTest({type: 'http', url: lab.guests.url(TEST_VMID)})
    await lab.run('backup', 'run')
  })
  afterEach(() => lab.stop())

  it('a restore test passes if the website of the restored guest works', async () => {
    const {exitCode, result} = await lab.run('backup', 'test')
    expect(exitCode, JSON.stringify(result)).to.equal(0)
    expect(result.results[0].checks[0]).to.contain('1 check passed')
  })

  it('a restore test fails if the website of the restored guest returns an error', async () => {
    lab.guests.write(TEST_VMID, {works: '0'})
    const {result} = await lab.run('backup', 'test')
    expect(result.results[0].error.message).to.match(/answers 5\d\d/)
  })
})
