import {spawn} from 'node:child_process'
import {fileURLToPath} from 'node:url'
import {expect} from 'chai'
import {IMPORT_SOURCES} from '../../helpers/cli/sources.js'
import {selfSigned} from '../../helpers/network/certificate.js'
import {answer, httpsServer} from '../../helpers/network/https-server.js'

const CLIENT = fileURLToPath(new URL('./exit-client.ts', import.meta.url))

/** Runs the client and returns its output and exit code. */
function runClient(...args: string[]): Promise<{said: string; code: number | null}> {
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, [IMPORT_SOURCES, CLIENT, ...args], {stdio: ['ignore', 'pipe', 'inherit']})
    let said = ''
    child.stdout.on('data', (chunk: Buffer) => {
      said += chunk.toString()
    })
    child.on('error', reject)
    child.on('close', (code) => resolve({said: said.trim(), code}))
  })
}

describe('the end of a process', () => {
  for (const how of ['close', 'leave', 'timeout'] as const) {
    it(`comes at once after ${{close: 'the connection was closed', leave: 'the last answer, closed or not', timeout: 'a request that timed out'}[how]}`, async () => {
      const certificate = await selfSigned('127.0.0.1')
      const server = await httpsServer(certificate, (_request, response) => {
        if (how !== 'timeout') answer(response, 200, {data: 'hello'})
      })
      try {
        const {said, code} = await runClient(server.url, certificate.fingerprint, how)
        expect(said).to.equal(how === 'timeout' ? 'lost' : 'hello')
        expect(code).to.equal(0)
      } finally {
        await server.close()
      }
    })
  }
})
