import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../../../domain/compact.js'
import {fail, type Failure} from '../../../../../domain/failure.js'
import {linkFreePaths, outermost} from '../../../../core/programs/paths.js'
import type {Programs} from '../../../../core/programs/program.js'
import type {EngineName} from '../../../../core/settings/database.js'
import type {ServiceSettings} from '../../../../core/settings/settings.js'
import type {
  ImageMove,
  TagChange,
  TagEditor,
  TagOffers,
  TagPlan,
  TagSearch,
} from '../../../../core/settings/tag-change.js'
import {findDatabases} from '../../../databases/detect.js'
import {readProject} from '../../application.js'
import {exclusionTest} from '../../compose/files.js'
import {containersOf, type ComposeProject} from '../../compose/project.js'
import type {ComposeLocation, Container} from '../../compose/types.js'
import {isUpdatable} from '../pull.js'
import {chooseTags, digestRefusal, mayBeMajorStep, type Candidate} from './choice.js'
import {changedMeanwhile, checksumsOf, readSources, replaceFile} from './files.js'
import {changedLines, editedTexts, editFor, mountVariables, nameOf, traceImages, type Edit} from './source.js'

type Exclusions = Pick<ServiceSettings, 'exclude' | 'excludedMounts'>

/** The files of a Compose project during one update or rollback, which may change the tags in them. */
export class ProjectTags implements TagEditor {
  private project: ComposeProject | undefined
  /** The moves that are prepared, but not written yet. */
  private pending: readonly ImageMove[] = []
  private moves: readonly ImageMove[] = []

  constructor(
    private readonly location: ComposeLocation,
    private readonly exclusions: Exclusions,
    private readonly programs: Programs,
  ) {}

  /** The image names in which the containers may differ from the files, because a tag was changed. */
  get movedImages(): string[] {
    return this.moves.flatMap(({from, to}) => [from, to])
  }

  /**
   * Returns the project with the prepared tags. It is read again only after a tag was written, so that an update and
   * its rollback work on the same services. Fails like `readProject`.
   */
  load(): ResultAsync<ComposeProject, Failure> {
    return safeTry(
      async function* (this: ProjectTags) {
        this.project ??= yield* readProject(this.location, this.programs)
        return ok(withMoves(this.project, this.pending))
      }.bind(this),
    )
  }

  search(offers: TagOffers): ResultAsync<TagSearch, Failure> {
    const {exclusions, programs} = this
    return this.load().andThen((project) => searchTags(project, offers, exclusions, programs))
  }

  prepare({checksums, images}: TagPlan): ResultAsync<void, Failure> {
    return this.load()
      .andThen((project) => readSources(project, this.programs))
      .andThen((sources) => {
        const changed = Object.entries(checksumsOf(sources)).find(([path, checksum]) => checksums[path] !== checksum)
        if (changed !== undefined) return err(changedMeanwhile(changed[0]))

        this.pending = images
        this.moves = images
        return ok()
      })
  }

  write({checksums, images}: TagPlan): ResultAsync<void, Failure> {
    return safeTry(
      async function* (this: ProjectTags) {
        const expected = withMoves(yield* this.load(), images)
        yield* this.move(images, checksums)

        // Only Compose knows for certain what the files mean.
        const {services} = yield* this.load()
        const wrong = services.find(({image, name}) =>
          expected.services.some((planned) => planned.name === name && planned.image !== image),
        )
        if (wrong === undefined) return ok()
        return fail('refused', `with the new tag, ${wrong.name} would get ${wrong.image}, which was not planned`)
      }.bind(this),
    )
  }

  isWritten({images}: TagChange): ResultAsync<boolean, Failure> {
    return this.findEdits(reversed(images)).map(({edits}) => edits.length > 0)
  }

  revert({images}: TagChange): ResultAsync<void, Failure> {
    return this.move(reversed(images))
  }

  /** @param planned the checksums that the files must have. Default: those with which they are read now. */
  private move(moves: readonly ImageMove[], planned?: TagPlan['checksums']): ResultAsync<void, Failure> {
    const {location, programs} = this
    this.pending = []
    this.moves = moves
    return safeTry(
      async function* (this: ProjectTags) {
        const {checksums, edits} = yield* this.findEdits(moves)
        for (const [path, text] of editedTexts(edits)) {
          this.project = undefined
          yield* replaceFile({path, text}, (planned ?? checksums)[path] ?? '', {host: location.host, programs})
        }

        return ok()
      }.bind(this),
    )
  }

  /** Returns the edits for those images that the files still name as `from`. */
  private findEdits(moves: readonly ImageMove[]): ResultAsync<{edits: Edit[]} & Pick<TagPlan, 'checksums'>, Failure> {
    return this.load()
      .andThen((project) => readSources(project, this.programs))
      .map(async (sources) => {
        const parts = moves.map(({part}) => part)
        const traced = await traceImages(parts, sources)
        const edits = moves.map(({from, part, to}) => {
          const pieces = traced.get(part) ?? []
          return nameOf(pieces) === from && editFor(pieces, to)
        })
        return {edits: compact(edits), checksums: checksumsOf(sources)}
      })
  }
}

function searchTags(
  project: ComposeProject,
  offers: TagOffers,
  exclusions: Exclusions,
  programs: Programs,
): ResultAsync<TagSearch, Failure> {
  return safeTry(async function* () {
    const containers = yield* await containersOf(project, programs)
    const sources = yield* readSources(project, programs)
    const names = project.services.map(({name}) => name)
    const traced = await traceImages(names, sources)

    const unchecked: Failure[] = []
    const candidates: Candidate[] = []
    for (const {image, isJob, name} of project.services) {
      const own = containers.filter(({service}) => service === name)
      const isRunning = own.some(({isFinishedJob, status}) => status === 'running' || isFinishedJob || isJob)
      const isLocal = own.some(({imageSource}) => imageSource?.origin === 'local')
      const found = isUpdatable(image) && !isLocal ? await offers(image) : ok([])
      if (isRunning && found.isErr()) unchecked.push(found.error)
      if (isRunning && image?.includes('@')) unchecked.push(digestRefusal(name))

      const offered = found.unwrapOr([])
      const mayBeMajor = offered.some((tag) => mayBeMajorStep(image ?? '', tag))
      const engines = mayBeMajor ? yield* databaseServers(own, project, exclusions, programs) : []
      const pieces = traced.get(name)
      const isTraced = image === undefined || nameOf(pieces ?? []) === image
      candidates.push({name, image, pieces: isTraced ? pieces : undefined, offered, isRunning, engines})
    }

    const {edits, moves, obstacles} = chooseTags(candidates, await mountVariables(sources))
    const plan = {images: moves, lines: changedLines(edits), checksums: checksumsOf(sources)}
    return ok({obstacles: [...obstacles, ...unchecked], ...(moves.length > 0 && {plan})})
  })
}

/** SQLite does not count, because it is a part of the application, which migrates it. */
function databaseServers(
  containers: readonly Container[],
  {host}: ComposeProject,
  exclusions: Exclusions,
  programs: Programs,
): ResultAsync<EngineName[], Failure> {
  const isExcluded = exclusionTest(exclusions)
  const folders = containers
    .flatMap(({mounts}) => mounts)
    .filter(({isReadOnly, source}) => !isReadOnly && source.startsWith('/') && !isExcluded(source))
    .map(({source}) => source)
  return linkFreePaths(folders, {host, programs})
    .andThen((paths) => findDatabases({host, paths: outermost(paths), exclude: [], excludedPaths: []}, programs))
    .map((databases) => databases.map(({engine}) => engine).filter((engine) => engine !== 'sqlite'))
}

function withMoves(project: ComposeProject, moves: readonly ImageMove[]): ComposeProject {
  const services = project.services.map((service) => {
    const move = moves.find(({part}) => part === service.name)
    return move === undefined ? service : {...service, image: move.to}
  })
  return {...project, services}
}

function reversed(moves: readonly ImageMove[]): ImageMove[] {
  return moves.map(({from, part, to}) => ({part, from: to, to: from}))
}
