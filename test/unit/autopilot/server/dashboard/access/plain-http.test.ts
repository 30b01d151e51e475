import type {Socket} from 'node:net'
import {PassThrough} from 'node:stream'
import {expect} from 'chai'
import {Hono} from 'hono'
import {answerPlainHttp} from '../../../../../../src/autopilot/server/dashboard/access/plain-http.js'

describe('plain HTTP on the TLS port', () => {
  it('a push report keeps its query, which can report a failure', async () => {
    const app = new Hono().all('/push/secret', (c) => c.text(`status ${c.req.query('status')}`))
    const response = await new Promise<string>((resolve) => {
      const socket = Object.assign(new PassThrough(), {end: resolve}) as unknown as Socket
      answerPlainHttp(socket, Buffer.from('GET /push/secret?status=down HTTP/1.1\r\n\r\n'), app)
    })
    expect(response).to.match(/status down$/)
  })

  it('a push report keeps its body, which may arrive later', async () => {
    const app = new Hono().post('/push/secret', async (c) => c.text(await c.req.text()))
    const response = await new Promise<string>((resolve) => {
      const socket = Object.assign(new PassThrough(), {end: resolve}) as unknown as Socket
      answerPlainHttp(socket, Buffer.from('POST /push/secret HTTP/1.1\r\nContent-Length: 7\r\n\r\nzu '), app)
      socket.write('öde')
    })
    expect(response).to.match(/\r\n\r\nzu öde$/)
  })
})
