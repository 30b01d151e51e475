import {expect} from 'chai'
import {externalNetwork} from '../../../src/cli/process/external-network.js'
import type {ByteSource} from '../../../src/domain/text/bytes.js'
import {Secret} from '../../../src/domain/text/secret.js'
import {systemClock} from '../../../src/domain/time/clock.js'
import {openConnection, type Connection} from '../../../src/proxmox/connection.js'
import {Pve} from '../../../src/repositories/pve.js'
import {FileUploadService, type UploadedFile, type UploadPreview} from '../../../src/services/file/upload.js'
import type {Plan} from '../../../src/services/operation/plan.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {expectErr, expectOk} from '../../helpers/result.js'
import {cuttingProxy, type CuttingProxy} from './cutting-proxy.js'

type UploadPlan = Plan<UploadPreview, UploadedFile>

const SIZE = 2 * 2 ** 20
const PIECE = 64 * 1024
const CUTS = 50

describe('a connection that breaks during an upload', () => {
  let cluster: TestCluster
  let proxy: CuttingProxy
  let connection: Connection
  let uploads: FileUploadService
  const unhandled: unknown[] = []
  const note = (reason: unknown): void => void unhandled.push(reason)

  before(async () => {
    process.on('unhandledRejection', note)
    cluster = await startCluster({fixture: 'empty'})
    const {hostname, port} = new URL(cluster.simulator.url)
    proxy = await cuttingProxy({host: hostname, port: Number(port)})
    connection = openConnection({
      endpoints: [`https://127.0.0.1:${proxy.port}`],
      trust: {kind: 'pin', fingerprint: cluster.simulator.fingerprint},
      credentials: {
        kind: 'token',
        id: cluster.simulator.tokenId,
        secret: new Secret(cluster.simulator.tokenSecret),
      },
    })
    uploads = new Pve(
      connection,
      {...systemClock, random: Math.random, sleep: async () => {}},
      externalNetwork,
    ).service(FileUploadService)
  })

  afterEach('the server goes on', () => expect(unhandled).to.deep.equal([]))

  after(async () => {
    process.off('unhandledRejection', note)
    connection.close()
    await proxy.close()
    await cluster.stop()
  })

  const source: ByteSource = {
    sizeBytes: SIZE,
    async *pieces() {
      for (let at = 0; at < SIZE; at += PIECE) yield Buffer.alloc(PIECE, at / PIECE)
    },
  }

  const waitOptions = () => ({deadline: Date.now() + 60_000})
  const planned = async (name: string, overwrite = false, from = source): Promise<UploadPlan> => {
    const request = {content: 'iso', name, storage: 'local', overwrite, verify: false, ignoreSpace: false} as const
    const plan = await uploads.plan({...request, source: from})
    return expectOk(plan)
  }

  const send = (plan: UploadPlan) => plan.apply(waitOptions())
  const stored = (name: string) =>
    [...cluster.simulator.world.store.of('volumes').values()].find(({volid}) => volid === `local:iso/${name}`)

  it(`an upload that breaks at any of ${CUTS} bytes fails clearly, and leaves no partial file`, async () => {
    const random = seeded(42)
    const plan = await planned('cut.iso')
    // All of it, once: how many bytes there are to cut at.
    proxy.cutNextAfter(Number.MAX_SAFE_INTEGER)
    expect(expectOk(await send(await planned('whole.iso')))).to.include({sizeBytes: SIZE})
    const total = proxy.passed
    expect(total).to.be.greaterThan(SIZE)

    // The last one a moment before the end.
    const cuts = [...Array.from({length: CUTS - 1}, () => 1 + Math.floor(random() * (total - 200))), total - 200]
    const kinds = new Set<string>()
    for (const bytes of cuts) {
      proxy.cutNextAfter(bytes)
      const sent = await send(plan)
      const failed = expectErr(sent)
      expect(proxy.passed, 'bytes passed on').to.equal(bytes)
      expect(failed.kind, `cut after ${bytes}: ${failed.message}`).to.be.oneOf(['unreachable', 'outcome-unknown'])
      expect(failed.message).to.match(/nothing was stored|closed the connection|reset the connection/)
      expect(failed.hint).not.to.equal(undefined)
      expect(stored('cut.iso'), `cut after ${bytes}`).to.equal(undefined)
      kinds.add(failed.kind)
    }

    expect(kinds).to.include('unreachable')
    expect(expectOk(await send(plan))).to.include({sizeBytes: SIZE, changed: true})
  })

  it('an upload that fails before it connects is retried', async () => {
    proxy.cutNextAfter(1)
    expect(expectOk(await send(await planned('early.iso')))).to.include({sizeBytes: SIZE})
    expect(proxy.passed).to.equal(1)
  })

  it('an upload that breaks after its last byte finds its task', async () => {
    const plan = await planned('late.iso')
    cluster.intercept = ({method}) => (method === 'POST' ? {drop: 'after'} : undefined)
    const sent = await send(plan)
    cluster.intercept = undefined
    expect(expectOk(sent)).to.include({sizeBytes: SIZE, changed: true})
    expect(stored('late.iso')).to.include({size: SIZE})
  })

  it('a broken upload does not touch the file that it would replace', async () => {
    const before = stored('late.iso')
    const plan = await planned('late.iso', true)
    proxy.cutNextAfter(SIZE / 2)
    expect(expectErr(await send(plan)).kind).to.be.oneOf(['unreachable', 'outcome-unknown'])
    expect(stored('late.iso')).to.deep.equal(before)
  })

  it('Ctrl-C ends an upload at once, and stores nothing', async () => {
    const stop = new AbortController()
    const slow: ByteSource = {
      sizeBytes: SIZE,
      async *pieces() {
        yield Buffer.alloc(PIECE)
        stop.abort()
        await new Promise(setImmediate)
        yield Buffer.alloc(PIECE)
      },
    }
    const plan = await planned('stopped.iso', false, slow)
    const sent = await plan.apply({...waitOptions(), signal: stop.signal})
    const failed = expectErr(sent)
    expect(failed).to.include({kind: 'interrupted'})
    expect(failed.details).to.deep.equal({sent: false})
    expect(failed.message).to.contain('Nothing was stored')
    expect(stored('stopped.iso')).to.equal(undefined)
  })
})

/** The same numbers on every machine. */
function seeded(seed: number): () => number {
  let state = seed
  return () => {
    state = (state + 0x6d_2b_79_f5) | 0
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state)
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32
  }
}
