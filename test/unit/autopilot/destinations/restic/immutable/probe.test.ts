import {once} from 'node:events'
import fs from 'node:fs'
import http from 'node:http'
import type {AddressInfo} from 'node:net'
import os from 'node:os'
import path from 'node:path'
import {text} from 'node:stream/consumers'
import {expect} from 'chai'
import {Programs} from '../../../../../../src/autopilot/core/programs/program.js'
import {guardInput} from '../../../../../../src/autopilot/destinations/restic/immutable/input-guard.js'
import {probeRepository} from '../../../../../../src/autopilot/destinations/restic/immutable/probe.js'
import {signedHeaders} from '../../../../../../src/autopilot/destinations/restic/immutable/s3.js'
import {expectErr, expectOk} from '../../../../../helpers/result.js'

const LOGIN = {
  AWS_ACCESS_KEY_ID: 'AKIAIOSFODNN7EXAMPLE',
  AWS_SECRET_ACCESS_KEY: 'wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY',
}

/** Returns the status with which a server refuses a request; undefined if it carries the request out. */
type Rule = (action: 'create' | 'delete' | 'overwrite' | 'read', file: string) => number | undefined

const appendOnly: Rule = (action) => (action === 'delete' || action === 'overwrite' ? 403 : undefined)

describe('the deletion probe of a restic repository', () => {
  const files = new Map<string, string>()
  let rule: Rule
  let server: http.Server
  before(async () => {
    server = http.createServer(async (request, response) => {
      const {method, url = ''} = request
      const body = await text(request)
      const write = files.has(url) ? 'overwrite' : 'create'
      const action = method === 'GET' ? 'read' : method === 'DELETE' ? 'delete' : write
      const refusal = rule(action, url) ?? (action === 'read' && !files.has(url) ? 404 : undefined)
      if (refusal !== undefined) return void response.writeHead(refusal).end()
      if (action === 'delete') files.delete(url)
      else if (action !== 'read') files.set(url, body)

      response.end(files.get(url))
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
  })
  beforeEach(() => files.clear())
  after(() => once(server.close(), 'close'))

  async function probe(protocol: string, serverRule: Rule): Promise<string> {
    rule = serverRule
    const address = `${protocol}:http://127.0.0.1:${(server.address() as AddressInfo).port}/lab`
    return probeRepository(address, LOGIN).match(
      (result) => (result.isRefused ? 'proven' : result.reason),
      ({message}) => `failed: ${message}`,
    )
  }

  for (const protocol of ['rest', 's3']) {
    it(`proves an append-only ${protocol} server, and adds no files the second time`, async () => {
      expect(await probe(protocol, appendOnly)).to.equal('proven')
      const first = new Map(files)
      expect(await probe(protocol, appendOnly)).to.equal('proven')
      expect(files).to.deep.equal(first)
    })

    it(`finds a ${protocol} server that allows deleting or overwriting in any folder`, async () => {
      expect(await probe(protocol, () => undefined)).to.contain('allow deleting')
      expect(files.size).to.equal(0)
      expect(await probe(protocol, (action) => (action === 'delete' ? 403 : undefined))).to.contain('allow overwriting')
      for (const folder of ['data', 'index', 'keys', 'snapshots']) {
        const leaky: Rule = (action, file) => (file.includes(`/${folder}/`) ? undefined : appendOnly(action, file))
        expect(await probe(protocol, leaky), folder).to.contain('allow deleting')
      }
    })

    it(`takes neither a wrong login nor an error of a ${protocol} server as a proof`, async () => {
      await probe(protocol, appendOnly)
      for (const status of [301, 401, 403, 500]) expect(await probe(protocol, () => status)).to.match(/^failed/)

      expect(await probe(protocol, (action, file) => appendOnly(action, file) && 503)).to.match(/^failed/)
    })
  }

  it('distrusts an S3 key that can read the bucket policy', async () => {
    files.set('/lab?policy=', '{"Statement": []}')
    expect(await probe('s3', appendOnly)).to.contain('bucket policy')
  })

  it('cannot test an rclone remote', async () => {
    expect(expectErr(await probeRepository('rclone:cloud:lab', {})).kind).to.equal('not-supported')
  })

  it('signs an S3 request like the example in the documentation of AWS', () => {
    const request = {
      method: 'GET',
      url: new URL('https://examplebucket.s3.amazonaws.com/?lifecycle='),
      body: '',
    } as const
    const {Authorization: authorization} = signedHeaders(request, LOGIN, 'us-east-1', new Date('2013-05-24T00:00:00Z'))
    expect(authorization).to.contain('Signature=fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543')
  })
})

describe('a program with guarded input', () => {
  for (const isConfirmed of [true, false]) {
    it(
      isConfirmed ? 'sees the end of confirmed input' : 'is killed if its input ends without a confirmation',
      async () => {
        const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-guard-'))
        const saved = path.join(folder, 'saved')
        const script = 'read -r first; read -r second || echo "$first" >"$0"'
        const guard = expectOk(guardInput({command: 'sh', args: ['-c', script, saved]}))
        const {ended, process: child} = await new Programs(process.env).start(guard.program)
        if (isConfirmed) guard.confirm()

        child.stdin.end('data\n')
        const {code} = await ended
        const wasSaved = fs.existsSync(saved)
        fs.rmSync(folder, {recursive: true})
        expect([code, wasSaved]).to.deep.equal(isConfirmed ? [0, true] : [undefined, false])
      },
    )
  }
})
