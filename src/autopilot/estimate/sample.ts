import {randomUUID} from 'node:crypto'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {text} from 'node:stream/consumers'
import {pipeline} from 'node:stream/promises'
import {ok, safeTry} from 'neverthrow'
import {parseSize} from '../../domain/text/size.js'
import type {Autopilot} from '../autopilot.js'
import type {CurrentData} from '../catalog/forecast.js'
import {withCleanup, type Async} from '../catalog/payload.js'
import type {Sample, Survey} from '../catalog/source.js'
import {availableCompression, compressed, compressorOf} from '../destinations/archive-folder/packing.js'
import type {Programs} from '../programs/program.js'

const MIB = 2 ** 20
const SAMPLE_BYTES = 256 * MIB
/**
 * For less data than this, the storage estimate skips measuring restic's compression. The measurement needs a temporary
 * repository, which takes several seconds to create.
 */
const MIN_DRY_RUN_BYTES = 8 * MIB
/**
 * Matches the compressed size, which restic 0.14 prints only as text: `Would add to the repository: 790.345 KiB
 * (520.893 KiB stored)`
 */
const STORED = /^Would add .*\(([\d.]+ \w+) stored\)/m

/**
 * Measures how well a sample of a service's data compresses in an archive and in restic. If restic is not installed,
 * both ratios are equal. Fails with the source's failure if the files cannot be read.
 */
export function measureRatios({programs, settings}: Autopilot, survey: Survey): Async<CurrentData['ratios']> {
  return safeTry(async function* () {
    if (survey.sizeBytes === 0) return ok(undefined)
    const sample = survey.sample(SAMPLE_BYTES)
    const packer = compressorOf({
      ...settings.backup,
      compression: await availableCompression(settings.backup, programs),
    })
    let storedBytes = 0
    const readBytes = yield* sample.read(async (tar) => {
      for await (const chunk of compressed(tar, packer, programs)) storedBytes += chunk.length
    })
    const archive = storedBytes / Math.max(1, readBytes)
    const chunks = survey.sizeBytes < MIN_DRY_RUN_BYTES ? undefined : await dryRun(sample, programs).unwrapOr(undefined)
    return ok({archive, chunks: chunks ?? archive})
  })
}

/**
 * Measures how well restic compresses some sample files, as stored size divided by original size. Uses an empty
 * repository, so that existing data does not skew the result.
 */
function dryRun(sample: Sample, programs: Programs): Async<number | undefined> {
  const repository = path.join(os.tmpdir(), `homelab-estimate-${randomUUID()}`)
  const env = {RESTIC_REPOSITORY: repository, RESTIC_PASSWORD: randomUUID()}
  const measured = safeTry(async function* () {
    yield* await programs.run({command: 'restic', args: ['init', '--no-cache'], env})
    let output = ''
    const readBytes = yield* sample.read(async (tar) => {
      const restic = programs.start({command: 'restic', args: ['backup', '--no-cache', '--dry-run', '--stdin'], env})
      const [printed] = await Promise.all([text(restic.process.stdout), pipeline(tar, restic.process.stdin)])
      output = printed
    })
    const stored = parseSize(STORED.exec(output)?.[1]?.replace(' ', '') ?? '')
    return ok(stored.map((bytes) => bytes / Math.max(1, readBytes)).unwrapOr(undefined))
  })
  return withCleanup(measured, () => fs.promises.rm(repository, {recursive: true, force: true}))
}
