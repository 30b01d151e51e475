import {ok, ResultAsync, safeTry} from 'neverthrow'
import type {Autopilot} from '../autopilot.js'
import type {Async, Payload} from '../catalog/payload.js'
import type {Receipt} from '../catalog/records.js'
import type {CaptureContext, Captured, Capturer} from '../catalog/source.js'
import type {Component} from '../settings/component.js'
import type {ServiceSettings} from '../settings/settings.js'
import {dumpComponents, hookOutputs} from './dumps.js'
import {fileSet, missingTools} from './file-set/file-set.js'
import {withHooks} from './hooks.js'
import type {ServiceFiles} from './kind.js'
import {leftOutComponents} from './left-out.js'
import {allowsDirectRead, withPacking, type Packing} from './packing.js'
import {checkPaths} from './paths.js'
import {rootComponents} from './roots.js'
import {selectFiles, type Selection} from './selection.js'
import {captureStaged} from './staging.js'
import {tarStream} from './tar-stream.js'
import {removeLeftovers} from './temporary.js'

type Use<T> = (payload: Payload) => Async<T>

/**
 * Returns the capturer of a service that is backed up as files. A capture fails only if the files cannot be read: with `not-found`
 * for a missing path, and with `unreachable` for an offline host. Anything suspicious is reported in the components instead.
 */
export function fileCapturer(service: ServiceSettings, files: ServiceFiles, autopilot: Autopilot): Capturer {
  const {programs} = autopilot

  function capture<T>(context: CaptureContext, use: Use<T>): Async<Captured<T>> {
    return safeTry(async function* () {
      await removeLeftovers(autopilot.state)
      const {value: captured, ...cleanup} = yield* withHooks(service, files, programs, (preStartedAt) =>
        files.write === undefined
          ? capturePaths(context, preStartedAt, use)
          : captureStaged(service, files.write.bind(files), {...context, programs}, use),
      )
      return ok({...captured, ...cleanup})
    })
  }

  function capturePaths<T>(
    {earlier, run}: CaptureContext,
    preStartedAt: number | undefined,
    use: Use<T>,
  ): Async<Captured<T>> {
    return safeTry(async function* () {
      const selection = yield* selectFiles(service, files, autopilot)
      const components = yield* componentsOf(selection, earlier, preStartedAt)
      return withPacking(service, files, {programs, run, selection}, (packing) =>
        offer(selection, packing, use).map((value) => {
          const databases = packing.databases.filter((name) => !selection.paths.includes(name)).map((name) => ({name}))
          return {value, components: [...components, ...databases], warnings: []}
        }),
      )
    })
  }

  function componentsOf(
    selection: Selection,
    earlier: readonly Receipt[],
    startedAt: number | undefined,
  ): Async<Component[]> {
    return safeTry(async function* () {
      const previous = earlier[0]?.components ?? []
      const hookFolder = files.hookFolder?.(service)
      const {components: roots, realPaths} = yield* rootComponents(service, selection, previous, programs)
      const hasHook = startedAt !== undefined
      const dumps = hasHook ? yield* dumpComponents(service, selection, {earlier, hookFolder, startedAt}, programs) : []
      const outputs = hasHook ? yield* hookOutputs(service, startedAt, programs) : []
      const known = {hookOutputs: outputs, previous, realPaths}
      const leftOut = yield* leftOutComponents(service, selection, known, autopilot)
      // If a name occurs twice, the later entry says more: a backed-up path may be the signing key, for example.
      return ok([...new Map([...roots, ...dumps, ...leftOut].map((entry) => [entry.name, entry])).values()])
    })
  }

  /** Passes the files to `use` in every form that is available. */
  function offer<T>({exclude, excludedPaths, paths}: Selection, packing: Packing, use: Use<T>): Async<T> {
    const stream = tarStream(packing.program, programs)
    const isDirect = allowsDirectRead(service, files) && packing.databases.length === 0
    if (!isDirect && files.hasDiskImages === true) return use({stream})
    const single = isDirect ? {tree: {paths, exclude, excludedPaths}} : {fileSet: fileSet(packing.selection, programs)}
    return safeTry(async function* () {
      const used = await use({stream, ...single})
      // A path that disappears while single files are read causes only a warning, or with restic 0.14 nothing at all.
      const checked = await checkPaths(service, paths, programs)
      if (used.isOk() || (checked.isErr() && checked.error.kind === 'not-found')) yield* checked
      return used
    })
  }

  async function limitation(): Promise<string | undefined> {
    const isListed = !allowsDirectRead(service, files) && files.hasDiskImages !== true
    return isListed ? missingTools(service.host, programs) : undefined
  }

  return {
    check: () => new ResultAsync(files.paths(service, programs)).map(() => undefined),
    whyNoFileSet: limitation,
    capture,
  }
}
