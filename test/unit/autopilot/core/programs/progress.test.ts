import {spawn} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import {Readable} from 'node:stream'
import {expect} from 'chai'
import {ok} from 'neverthrow'
import {transferLines} from '../../../../../src/autopilot/cli/output/transfers.js'
import type {Installation} from '../../../../../src/autopilot/core/autopilot.js'
import {Programs} from '../../../../../src/autopilot/core/programs/program.js'
import {inPhase, metered, startMeter, Transfer} from '../../../../../src/autopilot/core/programs/progress.js'
import {countOutput, pipedBytes} from '../../../../../src/autopilot/core/programs/stall.js'
import {drain} from '../../../../../src/autopilot/core/programs/streams.js'
import {Transfers} from '../../../../../src/autopilot/core/runs/transfers.js'
import {transferText, type TransferStatus} from '../../../../../src/autopilot/core/settings/transfer.js'
import {packBytes} from '../../../../../src/autopilot/destinations/restic/login.js'
import {
  followStatus,
  sizesInStatus,
  statusVariables,
} from '../../../../../src/autopilot/destinations/restic/status-lines.js'
import {sizesInLog} from '../../../../../src/autopilot/platforms/proxmox/tasks.js'
import {processIdentity} from '../../../../../src/config/process/identity.js'
import {ConfigFolder} from '../../../../helpers/cli/config-folder.js'
import {expectErr, expectOk} from '../../../../helpers/result.js'

const MIB = 2 ** 20
const PHOTOS = {name: 'photos', action: 'backing up'}

describe('progress of transfers', () => {
  let folder: ConfigFolder
  let now: number
  let shown: readonly TransferStatus[]
  beforeEach(() => {
    folder = new ConfigFolder()
    now = 0
    shown = []
  })
  afterEach(() => folder.remove())

  function newTransfers(progressFolder = `${folder.path}/progress`, owner = processIdentity(process.pid)): Transfers {
    const onProgress = (statuses: readonly TransferStatus[]) => (shown = statuses)
    const installation = {progressFolder, onProgress, state: {holder: owner}, timing: {now: () => now}}
    return new Transfers({installation: installation as unknown as Installation})
  }

  function textAfter(transfers: Transfers, seconds: number): string[] {
    for (let second = 0; second < seconds; second++) {
      now += 1000
      transfers.sample()
    }

    return shown.map((status) => `${status.action} ${transferText(status)}`.trimEnd())
  }

  it('names the phase of a transfer while no data moves', async () => {
    const transfers = newTransfers()
    await transfers.track(PHOTOS, async () => {
      const during = await inPhase('dumping a database', async () => ok(textAfter(transfers, 1)))
      expect(expectOk(during)).to.deep.equal(['dumping a database'])
      expect(textAfter(transfers, 1)).to.deep.equal(['backing up'])
      return ok()
    })
  })

  it('estimates the remaining time from the previous size, until a total is known', async () => {
    const transfers = newTransfers()
    await transfers.track({...PHOTOS, expectedBytes: 100 * MIB}, async () => {
      expect(textAfter(transfers, 1)).to.deep.equal(['backing up'])
      const meter = startMeter()
      expect(textAfter(transfers, 1)).to.deep.equal(['backing up 0 B of ~100 MiB'])
      meter.set(20 * MIB)
      expect(textAfter(transfers, 2)).to.deep.equal(['backing up 20 MiB of ~100 MiB, 10 MiB/s, 8s left'])
      meter.set(120 * MIB)
      expect(textAfter(transfers, 1)).to.deep.equal(['backing up 120 MiB, 40 MiB/s'])
      meter.set(160 * MIB, 4000 * MIB)
      expect(textAfter(transfers, 1)).to.deep.equal(['backing up 160 MiB of 3.9 GiB, 40 MiB/s, 1m 36s left'])
      return ok()
    })
    expect(shown).to.deep.equal([])
  })

  it('includes the long pauses between batches in the rate', async () => {
    const transfers = newTransfers()
    await transfers.track(PHOTOS, async () => {
      const meter = startMeter({totalBytes: 2000 * MIB, isBatched: true})
      textAfter(transfers, 1)
      meter.set(1000 * MIB)
      expect(textAfter(transfers, 500)).to.deep.equal(['backing up 1000 MiB of 2 GiB, 2 MiB/s, 8m 20s left'])
      return ok()
    })
  })

  it('counts the data of a pipeline once, and keeps parallel transfers apart', async () => {
    const transfers = newTransfers()
    const bytes = new Map<string, number | undefined>()
    const read = (name: string, size: number) =>
      transfers.track({...PHOTOS, name}, async () => {
        for await (const _ of metered(metered(Readable.from([Buffer.alloc(size), Buffer.alloc(size)])))) {
          transfers.sample()
          bytes.set(name, shown.find((status) => status.name === name)?.bytes)
        }

        return ok()
      })
    await Promise.all([read('small', 5), read('large', 700)])
    expect(Object.fromEntries(bytes)).to.deep.equal({small: 5, large: 700})
  })

  it('shows a long transfer to other processes, and writes nothing for a short one', async () => {
    const transfers = newTransfers()
    await transfers.track(PHOTOS, async () => {
      textAfter(transfers, 4)
      expect(fs.existsSync(`${folder.path}/progress`)).to.equal(false)
      textAfter(transfers, 1)
      expect(newTransfers().all()).to.deep.equal([PHOTOS])
      return ok()
    })
    expect(fs.readdirSync(`${folder.path}/progress`)).to.deep.equal([])
  })

  it('does not show the transfers of a killed process', async () => {
    const transfers = newTransfers(undefined, `${process.pid} 0 earlier-boot`)
    await transfers.track(PHOTOS, async () => {
      textAfter(transfers, 5)
      expect(newTransfers().all()).to.deep.equal([])
      return ok()
    })
  })

  it('does not fail a transfer if the progress cannot be written', async () => {
    const transfers = newTransfers('/dev/null/progress')
    const result = await transfers.track(PHOTOS, async () => ok(textAfter(transfers, 5)))
    expect(result).to.deep.equal(ok(['backing up']))
  })

  it('fits many transfers with long names into 80 columns', () => {
    const sizes = {bytes: 1023 * MIB, totalBytes: 1023 * 2 ** 30, isEstimate: true, bytesPerSecond: 11.5 * MIB}
    const status = {...PHOTOS, ...sizes, name: 'family-photos-and-videos@cloud', remainingSeconds: 86_399}
    const lines = transferLines(new Array<TransferStatus>(10).fill(status), 80)
    expect(lines[0]).to.equal('  family-…os@cloud  backing up  1023 MiB of ~1023 GiB, 11.5 MiB/s, 23h 59m left')
    expect(lines.slice(8)).to.deep.equal(['  and 2 more'])
  })

  it('a transfer of the recovery bundle is not shown under its internal name', () => {
    const status = {...PHOTOS, bytes: 0, name: '_cluster@usb'}
    expect(transferLines([status], 120)[0]).to.contain('recovery bundle@usb')
  })

  it('reads the status lines of restic 0.14 and 0.18', () => {
    const cases = [
      ['{"message_type":"status","percent_done":0,"total_files":1,"total_bytes":300}', [0, 300]],
      ['{"message_type":"status","seconds_elapsed":1,"total_files":1,"bytes_done":70}', [70, undefined]],
      ['[1:02:03] 50.00%  2 / 4 packs copied', [32 * MIB, 64 * MIB]],
      ['[0:01] 66.67%  2 / 3 packs', [32 * MIB, 48 * MIB]],
      ['[0:01] 49.40%  0 files/dirs 14.500 MiB, total 2 files/dirs 30.000 MiB', [14.5 * MIB, 30 * MIB]],
      ['[0:00] 100.00%  1 / 1 snapshots', undefined],
      ['[0:00] 100.00%  3 / 3 packs processed', undefined],
    ] as const
    for (const [line, sizes] of cases) expect(sizesInStatus(line, 16 * MIB), line).to.deep.equal(sizes)
  })

  it('counts packs with the size that the repository being read uses', () => {
    expect(packBytes({})).to.equal(16 * MIB)
    expect(packBytes({RESTIC_PACK_SIZE: '64'})).to.equal(64 * MIB)
    expect(packBytes({RESTIC_PACK_SIZE: '64', RESTIC_FROM_REPOSITORY: '/mnt/restic'})).to.equal(16 * MIB)
  })

  it('leaves the output of restic alone where it is data', async () => {
    const child = spawn('true')
    expect(statusVariables('dump')).to.deep.equal({})
    expect(followStatus('ls', child, MIB)).to.equal(undefined)
    expect(followStatus('backup', child, MIB)?.('{"message_type":"summary"}')).to.equal(false)
    await once(child, 'close')
  })

  it('reads the task logs of vzdump and qmrestore', () => {
    const backup = 'INFO:  25% (1.0 GiB of 4.0 GiB) in 3s, read: 341.3 MiB/s, write: 100.0 MiB/s'
    expect(sizesInLog(backup)).to.deep.equal([1024 * MIB, 4096 * MIB])
    expect(sizesInLog('progress 25% (read 1000 bytes, duration 5 sec)')).to.deep.equal([1000, 4000])
    expect(sizesInLog('INFO: backup is sparse: 1.00 GiB (25%) total zero data')).to.equal(undefined)
  })
})

describe('program_timeout', () => {
  const TIMEOUT_MS = 800
  const programs = new Programs(process.env, {timeoutMs: TIMEOUT_MS})
  const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms))

  it('counts the output of a program without help from the runtime, and without consuming it', async () => {
    const pipe = Readable.from([Buffer.from('status'), Buffer.from('line')])
    countOutput(pipe)
    expect(pipe.readableFlowing).to.equal(null)
    await drain(pipe)
    expect(pipedBytes(pipe)).to.equal(10)
  })

  /** Keeps `cat` busy for twice the timeout, and then lets it finish. */
  async function stream(hasFixedLimit: boolean) {
    const {ended, process: child} = await programs.start({command: 'cat', args: []}, hasFixedLimit)
    child.stdout.resume()
    const timer = setInterval(() => child.stdin.write(Buffer.alloc(4096)), 20)
    await (hasFixedLimit ? ended : pause(2 * TIMEOUT_MS))
    clearInterval(timer)
    child.stdin.end()
    return ended
  }

  it('does not stop a program while data moves through its pipes', async () => {
    expect(await stream(false)).to.include({code: 0})
  })

  it('stops a busy program that has a fixed limit', async () => {
    expect(await stream(true)).to.include({hasTimedOut: true})
  })

  it('stops a stream that stalls after some progress', async () => {
    const {ended, process: child} = await programs.start({command: 'cat', args: []})
    child.stdout.resume()
    child.stdin.write(Buffer.alloc(MIB))
    expect(await ended).to.include({hasTimedOut: true})
  })

  it('accepts the progress that a program reports, which needs no /proc', async () => {
    const end = await new Transfer().run(async () => {
      const {ended, process: child} = await programs.start({command: 'cat', args: []})
      const meter = startMeter()
      let bytes = 0
      const timer = setInterval(() => meter.set((bytes += 4096)), 20)
      await pause(2 * TIMEOUT_MS)
      clearInterval(timer)
      child.stdin.end()
      return ended
    })
    expect(end).to.include({code: 0})
  })

  it('does not extend the limit of a hook that keeps printing', async () => {
    const hook = {command: 'sh', args: ['-c', 'while :; do printf %4096s; sleep 0.02; done']}
    const result = await new Programs(process.env).within(200, (limited) => limited.run(hook))
    expect(expectErr(result).message).to.equal('sh timed out')
  })
})
