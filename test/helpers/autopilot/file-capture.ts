import {ResultAsync} from 'neverthrow'
import type {Payload} from '../../../src/autopilot/core/drivers/payload.js'
import type {Capturer} from '../../../src/autopilot/core/drivers/source.js'
import {isWithin} from '../../../src/autopilot/core/programs/paths.js'
import {Programs} from '../../../src/autopilot/core/programs/program.js'
import {TarListing, type ArchivedFile} from '../../../src/autopilot/core/programs/tar.js'
import type {Component} from '../../../src/autopilot/core/settings/component.js'
import type {ServiceSettings} from '../../../src/autopilot/core/settings/settings.js'
import type {Receipt} from '../../../src/autopilot/core/state/catalog-records.js'
import {kindOf} from '../../../src/autopilot/platforms/service-kinds.js'
import {DEFAULTS} from './autopilot-settings.js'
import {StubAutopilot} from './stub-autopilot.js'

export const RUN = '20260131-033000-aaaa'

export interface CaptureOptions {
  readonly programs?: Programs
  readonly keyFile?: string
  /** `backup.root` */
  readonly root?: string
  readonly others?: readonly ServiceSettings[]
  /** Newest first. */
  readonly earlier?: readonly Receipt[]
}

/** A capture whose archive was listed. It serves as the receipt for later captures. */
export interface ListedCapture extends Receipt {
  readonly components: readonly Component[]
  /** The entries of the archive, without directories. */
  readonly entries: readonly ArchivedFile[]
  readonly payload: Payload
}

export function fileService(paths: readonly string[], more: Partial<ServiceSettings> = {}): ServiceSettings {
  return {name: 'photos', type: 'generic', backup: true, paths, exclude: [], ...more}
}

export function capturerOf(service: ServiceSettings, options: CaptureOptions = {}): Capturer {
  const {keyFile, others = [], programs = new Programs(process.env), root} = options
  const settings = {...DEFAULTS, backup: {...DEFAULTS.backup, backend: 'files', root}, services: [service, ...others]}
  const state = {runs: () => [], activeRuns: () => new Set(), readValue: () => undefined}
  return kindOf(service).source(service, new StubAutopilot({keyFile, programs, settings, state}))
}

/** Captures a service, reads its archive, and counts the files of each component as a backup does. */
export async function captureFiles(service: ServiceSettings, options: CaptureOptions = {}): Promise<ListedCapture> {
  const entries: ArchivedFile[] = []
  const listing = new TarListing((entry) => void (entry.type !== 'directory' && entries.push(entry)))
  const captured = await capturerOf(service, options).capture({run: RUN, earlier: options.earlier ?? []}, (payload) =>
    payload
      .stream!.read(async (bytes) => {
        for await (const _ of listing.through(bytes));
      })
      .andThen(() => ResultAsync.fromSafePromise(listing.end()))
      .map(() => payload),
  )
  if (captured.isErr()) throw new Error(captured.error.message)

  const components = captured.value.components.map((component) => {
    if (component.leftOut !== undefined) return component

    const own = entries.filter(({path}) => (component.paths ?? [component.name]).some((root) => isWithin(path, root)))
    return {...component, files: own.length, sizeBytes: own.reduce((sum, {sizeBytes = 0}) => sum + sizeBytes, 0)}
  })
  return {id: RUN, run: RUN, time: 0, sizeBytes: listing.bytes, components, entries, payload: captured.value.value}
}
