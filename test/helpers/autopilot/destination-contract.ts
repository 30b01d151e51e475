import {expect} from 'chai'
import {safeTry, type ResultAsync} from 'neverthrow'
import type {Destination, Listed, UploadOptions} from '../../../src/autopilot/core/drivers/destination.js'
import type {Payload} from '../../../src/autopilot/core/drivers/payload.js'
import {isUnreachableFailure} from '../../../src/autopilot/core/settings/run.js'
import type {Damage, Label, Receipt, Summary} from '../../../src/autopilot/core/state/catalog-records.js'
import type {Failure} from '../../../src/domain/failure.js'
import {homelab} from '../../../src/domain/text/advice.js'
import {plain} from '../cli/plain.js'
import {expectErr, expectOk} from '../result.js'

type Awaitable<T> = Promise<T> | T

/** `truncate` and `flip` damage the data of a replica; `flip` keeps its size. */
export type DataFault = 'flip' | 'truncate'

/** An empty destination for one test. */
export interface DestinationFixture {
  /** Opens the destination as a new run would, without anything cached. */
  open(): Awaitable<Destination>
  /** Returns the data for a backup. Each `variant` has different contents. */
  payload(variant: number): Awaitable<Payload>
  /** Reads a stored replica completely. Default: through the form `stream`. */
  read?(payload: Payload): ResultAsync<unknown, Failure>
  /** Asserts that a payload from `get` has the contents of a variant. */
  expectContents?(payload: Payload, variant: number): Promise<void>
  /** A path that `files` lists for every variant. Absent for disk images. */
  readonly listedPath?: string
  /** Damages the data of this replica only. */
  damage(fault: DataFault, receipt: Receipt): Awaitable<void>
  /** Deletes a replica without the driver. */
  remove(receipt: Receipt): Awaitable<void>
  /** Disconnects the disk or server, and returns the function that reconnects it. */
  disconnect(): Awaitable<() => Awaitable<void>>
  cleanUp(): Awaitable<void>
}

export interface ContractOptions {
  /** The faults that the destination can detect. Default: all. */
  readonly faults?: readonly DataFault[]
  /** Set if the hypervisor writes the replica, so that it is listed before `commit` and has no signed summary. */
  readonly isNative?: boolean
}

const SUMMARY: Summary = {
  components: [{name: '/srv/photos', files: 2, sizeBytes: 10}],
  warnings: ['a file changed while it was read'],
  baselines: [{run: '20251231-030000-base', time: Date.parse('2025-12-31T03:00:00Z')}],
}

export function labelOf(variant: number): Label {
  const day = String(variant).padStart(2, '0')
  return {run: `202601${day}-030000-test`, time: Date.parse(`2026-01-${day}T03:00:00Z`), computer: 'nuc'}
}

/** Returns the value of a result, and throws its failure otherwise. */

/** Stores a replica with the same calls as a backup or a copy. */
export function store(
  destination: Destination,
  label: Label,
  payload: Payload,
  options: Partial<UploadOptions> = {},
): ResultAsync<Listed, Failure> {
  return safeTry(async function* () {
    const upload = yield* destination.begin(label, {isResumed: false, ...options})
    const stored = await upload.write(payload).andThen(() => upload.commit(SUMMARY))
    await upload.close()
    return stored
  })
}

/** Collects the form `stream` of a payload. */
export function contentsOf({stream}: Payload): ResultAsync<Buffer, Failure> {
  const chunks: Uint8Array[] = []
  const read = stream!.read(async (bytes) => {
    for await (const chunk of bytes) chunks.push(chunk)
  })
  return read.map(() => Buffer.concat(chunks))
}

/** Defines the tests that every kind of destination has to pass. */
export function describeDestinationContract(
  name: string,
  createFixture: () => Awaitable<DestinationFixture>,
  {faults = ['truncate', 'flip'], isNative = false}: ContractOptions = {},
): void {
  describe(`the destination contract: ${name}`, () => {
    let fixture: DestinationFixture
    let known: Receipt[]
    beforeEach(async () => {
      fixture = await createFixture()
      known = []
    })
    afterEach(() => fixture.cleanUp())

    async function backUp(variant: number): Promise<Receipt> {
      const {receipt} = expectOk(await store(await fixture.open(), labelOf(variant), await fixture.payload(variant)))
      known.push(receipt)
      return receipt
    }

    const list = async () => expectOk(await (await fixture.open()).list({known})).replicas
    const listedIds = async () => (await list()).map(({receipt}) => receipt.id)
    const verify = async (receipt: Receipt) => expectOk(await (await fixture.open()).verify(receipt, 'full'))
    const read = (payload: Payload): ResultAsync<unknown, Failure> => fixture.read?.(payload) ?? contentsOf(payload)

    it('an unused destination describes itself and lists no replicas', async () => {
      expect(expectOk(await (await fixture.open()).describe())).to.not.equal('')
      expect(await list()).to.deep.equal([])
    })

    if (!isNative) {
      it('a second write replaces the data of the first', async () => {
        const destination = await fixture.open()
        const upload = expectOk(await destination.begin(labelOf(1), {isResumed: false}))
        expectOk(await upload.write(await fixture.payload(1)))
        const {sizeBytes} = expectOk(await upload.write(await fixture.payload(2)))
        const {receipt} = expectOk(await upload.commit(SUMMARY))
        await upload.close()
        expect(receipt.sizeBytes).to.equal(sizeBytes)
        expect(await listedIds()).to.deep.equal([receipt.id])
        const payload = expectOk(await destination.get(receipt, ({message}) => expect.fail(message)))
        expectOk(await read(payload))
        await fixture.expectContents?.(payload, 2)
      })
    }

    it('a stored replica is listed as authentic, with the identity from its receipt', async () => {
      const {id, run, sizeBytes, time} = await backUp(1)
      const [listed, ...others] = await list()
      expect(others).to.deep.equal([])
      expect(run).to.equal(labelOf(1).run)
      expect(listed?.receipt).to.include({id, run, sizeBytes, time})
      expect(listed?.isAuthentic).to.equal(true)
      expect(listed?.damage).to.equal(undefined)
    })

    it('an intact replica verifies with the size and checksum of its receipt', async () => {
      const receipt = await backUp(1)
      const result = await verify(receipt)
      expect(result).to.include({kind: 'read', sizeBytes: receipt.sizeBytes})
      if (receipt.checksum !== undefined) expect(result).to.include({checksum: receipt.checksum})
    })

    it('each replica returns its own contents and file list', async () => {
      const receipts = [await backUp(1), await backUp(2)]
      for (const [index, receipt] of receipts.entries()) {
        const destination = await fixture.open()
        const payload = expectOk(await destination.get(receipt, ({message}) => expect.fail(message)))
        expectOk(await read(payload))
        await fixture.expectContents?.(payload, index + 1)
        const listed = destination.files(receipt)
        if (fixture.listedPath === undefined) {
          expect(expectErr(await listed).kind).to.equal('not-supported')
        } else {
          const files = expectOk(await listed)
          expect(files.map(({path}) => path)).to.include(fixture.listedPath)
        }
      }
    })

    it('deleting removes only the given replicas, and can be repeated', async () => {
      const [older, newer] = [await backUp(1), await backUp(2)]
      expectOk(await (await fixture.open()).delete([older]))
      expectOk(await (await fixture.open()).delete([older]))
      expect(await listedIds()).to.deep.equal([newer.id])
      expect((await verify(newer)).kind).to.equal('read')
    })

    it('a replica that someone removed is neither listed nor verified', async () => {
      const [older, newer] = [await backUp(1), await backUp(2)]
      await fixture.remove(older)
      expect(await listedIds()).to.deep.equal([newer.id])
      expect((await verify(older)).kind).to.equal('damaged')
    })

    for (const fault of faults) {
      it(`verifying reports damage every time after the fault "${fault}"`, async () => {
        const receipt = await backUp(1)
        await fixture.damage(fault, receipt)
        expect((await verify(receipt)).kind).to.equal('damaged')
        await list()
        expect((await verify(receipt)).kind).to.equal('damaged')
      })

      it(`reading fails with check-failed and reports damage after the fault "${fault}"`, async () => {
        const receipt = await backUp(1)
        await fixture.damage(fault, receipt)
        const reported: Damage[] = []
        const opened = (await fixture.open()).get(receipt, (damage) => reported.push(damage))
        expect(expectErr(await opened.andThen(read)).kind).to.equal('check-failed')
        expect(reported).to.not.deep.equal([])
      })
    }

    it('a disconnected destination is offline, and its replicas are neither missing nor damaged', async () => {
      const receipt = await backUp(1)
      const payload = await fixture.payload(2)
      const reconnect = await fixture.disconnect()
      const destination = await fixture.open()
      const calls = {
        list: () => destination.list({known}),
        verify: () => destination.verify(receipt, 'full'),
        get: () => destination.get(receipt, ({message}) => expect.fail(message)).andThen(read),
        delete: () => destination.delete([receipt]),
        store: () => store(destination, labelOf(2), payload),
      }
      for (const [method, call] of Object.entries(calls)) {
        const failure = expectErr(await call())
        expect(isUnreachableFailure(failure), `${method}: ${failure.message}`).to.equal(true)
      }

      await reconnect()
      expect(await listedIds()).to.deep.equal([receipt.id])
      expect((await verify(receipt)).kind).to.equal('read')
    })

    if (isNative) return

    it('the label and the summary are stored with the replica', async () => {
      await backUp(1)
      const [listed] = await list()
      expect(listed?.receipt).to.deep.include({...labelOf(1), ...SUMMARY})
    })

    it('a summary with a suggested command is complete in the first receipt and in later ones', async () => {
      const upload = expectOk(await (await fixture.open()).begin(labelOf(1), {isResumed: false}))
      expectOk(await upload.write(await fixture.payload(1)))
      const summary = {...SUMMARY, components: [{name: 'pve3', leftOut: 'offline', remedy: homelab`doctor`}]}
      const committed = expectOk(await upload.commit(summary))
      await upload.close()
      for (const listed of [committed, ...(await list())]) expect(plain(listed.receipt)).to.deep.include(plain(summary))
    })

    it('an upload that is closed without a commit leaves no replica', async () => {
      const upload = expectOk(await (await fixture.open()).begin(labelOf(1), {isResumed: false}))
      expectOk(await upload.write(await fixture.payload(1)))
      expect(await list()).to.deep.equal([])
      await upload.close()
      expect(await list()).to.deep.equal([])
    })

    it('a receiver that fails does not make the replica damaged', async () => {
      const receipt = await backUp(1)
      const reported: Damage[] = []
      const {stream} = expectOk(await (await fixture.open()).get(receipt, (damage) => reported.push(damage)))
      const failure = expectErr(
        await stream!.read(async (bytes) => {
          for await (const _ of bytes) throw Object.assign(new Error('disk full'), {code: 'ENOSPC'})
        }),
      )
      expect(failure.kind).to.equal('no-capacity')
      expect(reported).to.deep.equal([])
    })
  })
}
