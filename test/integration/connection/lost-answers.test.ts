import {setTimeout as sleep} from 'node:timers/promises'
import {expect} from 'chai'
import type {Interruption} from '../../../src/simulator/http/server.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

const refusal = (message: string) => ({status: 500, reason: message, body: JSON.stringify({data: null, message})})

/** What happens to the first request of each kind that changes something. */
const ACCIDENTS: Readonly<Record<string, Interruption>> = {
  'is lost on the way': {drop: 'before'},
  'is answered by a proxy that has passed it on': {
    replace: {status: 502, reason: 'Bad Gateway', contentType: 'text/html', body: '<h1>502 Bad Gateway</h1>'},
  },
  'gets no lock': {answer: refusal("can't lock file '/var/lock/qemu-server/lock-100.conf' - got timeout")},
  'starts no task': {answer: refusal('got no worker upid - start worker failed')},
}

describe('a multi-step operation', () => {
  let cluster: TestCluster

  before(async () => {
    cluster = await startCluster()
  })

  after(() => cluster.stop())

  for (const [index, [accident, interruption]] of Object.entries(ACCIDENTS).entries()) {
    it(`an operation completes when the first request of every step ${accident}`, async () => {
      const web = `web-${index}`
      let seen = new Set<string>()
      cluster.intercept = ({method, path}) => {
        const step = `${method} ${path.split('?')[0]}`
        if (method === 'GET' || seen.has(step)) return undefined

        seen.add(step)
        return interruption
      }

      for (const argv of [
        ['vm', 'create', web, 'ubuntu-22.04', '--cores', '3', '--disk', '50GiB', '--start'],
        ['vm', 'disk', 'add', web, 'nas:5GiB'],
        ['vm', 'config', 'set', web, 'description=x'],
        ['job', 'create', web, '--id', web, '--storage', 'nas', '--schedule', 'daily'],
        ['job', 'set', web, '--schedule', 'weekly'],
        ['vm', 'stop', web, '--yes'],
        ['job', 'delete', web, '--yes'],
      ]) {
        seen = new Set()
        const {exitCode, stdout} = await cluster.run(['proxmox', ...argv, '--json'], {
          runtime: {sleep: (milliseconds) => sleep(milliseconds / 50)},
        })
        expect(exitCode, `${argv.join(' ')}: ${stdout}`).to.equal(0)
        expect(seen.size, argv.join(' ')).to.be.greaterThan(0)
      }
    })
  }
})
