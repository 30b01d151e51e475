import {expect} from 'chai'
import {readReply} from '../../../src/proxmox/reply.js'

describe('readReply', () => {
  it('keeps the fields next to the data', () => {
    const body = JSON.stringify({data: [1], total: 7, changes: '+auto vmbr1', message: 'note\n'})
    expect(readReply({status: 200, reason: 'OK', body})).to.deep.equal({
      reply: {data: [1], total: 7, changes: '+auto vmbr1', message: 'note'},
    })
  })

  it('fields that were not sent stay absent', () => {
    expect(readReply({status: 200, reason: 'OK', body: '{"data":null}'})).to.deep.equal({reply: {data: null}})
  })

  it('takes the message of the body, and the errors without their newlines', () => {
    const body = '{"data":null,"errors":{"vmid":"invalid format\\n"},"message":"Parameter verification failed.\\n"}'
    expect(readReply({status: 400, reason: 'Parameter verification failed.', body})).to.deep.equal({
      problem: {
        kind: 'status',
        status: 400,
        reason: 'Parameter verification failed.',
        text: 'Parameter verification failed.',
        errors: {vmid: 'invalid format'},
      },
    })
  })

  it('names a parameter without the type it belongs to', () => {
    const body =
      '{"data":null,"errors":{"oneOf[node-affinity].nodes":"missing"},"message":"Parameter verification failed.\\n"}'
    expect(readReply({status: 400, reason: '', body})).to.have.nested.property('problem.errors.nodes', 'missing')
  })

  it('takes the reason phrase where the body says nothing', () => {
    for (const [status, reason] of [
      [500, "can't lock file '/var/lock/qemu-server/lock-100.conf' - got timeout"],
      [401, 'No ticket'],
      [595, 'No route to host'],
    ] as const) {
      expect(readReply({status, reason, body: ''})).to.deep.equal({
        problem: {kind: 'status', status, reason, text: reason},
      })
    }
  })

  it('a 200 without a JSON object is not a valid response', () => {
    for (const body of ['', '{"data":[1,', '<html>', '[]', 'null', '"OK"']) {
      expect(readReply({status: 200, reason: 'OK', body}), body).to.have.nested.property('problem.kind', 'protocol')
    }
  })

  it("distinguishes a reverse proxy's page from a Proxmox VE response", () => {
    const kindOf = (status: number, body: string) => {
      const read = readReply({status, reason: '', body})
      return 'problem' in read ? read.problem.kind : undefined
    }

    for (const status of [413, 429, 502, 503, 504, 520, 530]) {
      for (const page of ['<html></html>', 'no available server', '', '{"message":"bad upstream"}']) {
        expect(kindOf(status, page), `${status} ${page}`).to.equal('proxy')
      }
    }

    expect(kindOf(503, '{"data":null,"message":"x"}')).to.equal('status')
    for (const status of [401, 500, 501, 595, 596, 599]) expect(kindOf(status, '')).to.equal('status')
  })

  it('does not follow redirections', () => {
    expect(readReply({status: 301, reason: 'Moved', body: ''})).to.have.nested.property('problem.kind', 'protocol')
  })
})
