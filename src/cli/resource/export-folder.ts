import fs from 'node:fs'
import path from 'node:path'
import {ok, type Result} from 'neverthrow'
import {replaceFile} from '../../config/replace-file.js'
import {compact} from '../../domain/compact.js'
import {fail, type Failure} from '../../domain/failure.js'
import {keyOf, type Desired, type Document} from '../../domain/resource/resource.js'
import {filePaths, fileText, hasHeaderOf, pathStem} from '../../services/resource/export-files.js'
import {withEarlierValue, type Exported} from '../../services/resource/export.js'
import {isNested, resourceKindOf} from '../../services/resource/stages.js'
import {readTextFile} from '../process/read-file.js'
import {DocumentParser} from './documents.js'
import {resourceFiles} from './files.js'
import {userDataTest} from './user-data.js'

/** A file in the folder of an export. */
interface ExistingFile {
  /** Relative to the folder. */
  readonly path: string
  readonly text: string
  /** Empty if the file is invalid, or is user data. */
  readonly resources: readonly Desired[]
}

/** What happens to a file. `kept`: the resource is described in a file that the user maintains. */
export interface ExportChange {
  readonly file: string
  readonly action: 'created' | 'kept' | 'removed' | 'unchanged' | 'updated'
  readonly kind: string
  readonly id: string
}

interface PlannedFile extends ExportChange {
  readonly text?: string
}

/** The folder of an export. Only files that start with the header of an earlier export are overwritten or removed. */
export class ExportFolder {
  private constructor(
    private readonly folder: string,
    private readonly files: readonly ExistingFile[],
  ) {}

  /**
   * Reads the existing files of an export folder.
   * @param folder an absolute path, which need not exist yet
   */
  static async open(folder: string): Promise<Result<ExportFolder, Failure>> {
    if (!fs.existsSync(folder)) return ok(new ExportFolder(folder, []))
    if (!fs.statSync(folder).isDirectory()) {
      return fail('usage', `--to: ${folder} is not a folder`, {hint: 'To write one file, redirect the output instead'})
    }

    const parser = new DocumentParser()
    return resourceFiles('.', folder).asyncMap(async (names) => {
      const texts: {name: string; path: string; text: string}[] = []
      for (const name of names) {
        const file = path.join(folder, name)
        texts.push({name, path: file, text: await readTextFile(file).unwrapOr('')})
      }

      const isUserData = userDataTest(texts)
      const files = texts.map((file): ExistingFile => {
        const resources = isUserData(file) ? [] : parser.parse(file.text, file.name).unwrapOr([])
        return {
          path: file.name.replaceAll(path.sep, '/'),
          text: file.text,
          resources: resources.filter((resource) => !isNested(resource)),
        }
      })
      return new ExportFolder(folder, files)
    })
  }

  /** The resources of the files that an earlier export has written. */
  exported(): Desired[] {
    return compact(this.files.map((file) => exportedIn(file)))
  }

  /**
   * Plans which files to write, keep and remove.
   * @param deleted resources from `exported` that no longer exist
   */
  plan(resources: readonly Exported[], deleted: readonly Desired[]): PlannedFile[] {
    const fileOf = new Map(
      this.files.flatMap((file) => file.resources.map((resource) => [keyOf(resource), file] as const)),
    )
    // A hand-written file can name a guest without its VMID.
    const existingFor = (resource: Exported) =>
      fileOf.get(keyOf(resource)) ?? fileOf.get(keyOf({kind: resource.kind, id: String(resource.document['name'])}))
    const outdated = new Set(this.files.filter((file) => deleted.some((resource) => resource === exportedIn(file))))
    for (const resource of resources) {
      const existing = existingFor(resource)
      if (existing !== undefined && isRenamed(existing, resource)) outdated.add(existing)
    }

    const currentFor = (resource: Exported) =>
      [existingFor(resource)].find((file) => file !== undefined && !outdated.has(file))
    const taken = this.files.filter((file) => !outdated.has(file)).map((file) => file.path)
    const paths = filePaths(
      resources.filter((resource) => currentFor(resource) === undefined),
      taken,
    )
    const written = resources.map((resource): PlannedFile => {
      const {id, kind} = resource
      const [existing, current] = [existingFor(resource), currentFor(resource)]
      const earlier = existing && exportedIn(existing)
      if (existing !== undefined && earlier === undefined) return {file: existing.path, action: 'kept', kind, id}

      const text = fileText(withEarlierValue(resource, earlier?.document), earlier && unreportedKeys(earlier, resource))
      if (current === undefined) return {file: paths.get(resource) ?? '', action: 'created', kind, id, text}
      return text === current.text
        ? {file: current.path, action: 'unchanged', kind, id}
        : {file: current.path, action: 'updated', kind, id, text}
    })
    const removals = [...outdated].flatMap((file) =>
      file.resources.map(({id, kind}): PlannedFile => ({file: file.path, action: 'removed', kind, id})),
    )
    return [...removals, ...written]
  }

  /**
   * Fails with `refused` if a file would be written or removed through a symbolic link. The folder may be a Git
   * repository, in which others can place links to any path of this machine.
   */
  checkLinks(planned: readonly PlannedFile[]): Result<void, Failure> {
    for (const {action, file} of planned) {
      if (action === 'kept' || action === 'unchanged') continue

      let current = this.folder
      for (const name of file.split('/')) {
        current = path.join(current, name)
        const stats = fs.lstatSync(current, {throwIfNoEntry: false})
        if (stats?.isSymbolicLink() === true) {
          return fail('refused', `--to: ${current} is a symbolic link`, {hint: 'Remove the link, and export again'})
        }

        if (stats?.isDirectory() !== true) break
      }
    }

    return ok(undefined)
  }

  /** Writes the files with mode 0600, because notes can contain passwords. */
  write(planned: readonly PlannedFile[], unique: string): Result<void, Failure> {
    for (const {action, file, text} of planned) {
      const target = path.join(this.folder, file)
      try {
        if (action === 'removed') fs.rmSync(target, {force: true})
        if (text === undefined) continue

        fs.mkdirSync(path.dirname(target), {recursive: true, mode: 0o700})
        replaceFile(target, text, unique)
      } catch (error) {
        return fail('unexpected', `cannot write ${target} (${(error as NodeJS.ErrnoException).code})`, {
          hint: 'Check the permissions and the free space, and export again',
        })
      }
    }

    return ok(undefined)
  }
}

/** A copy that was changed to describe another resource still has the header of the original, and belongs to the user. */
function exportedIn({resources: [resource, ...others], text}: ExistingFile): Desired | undefined {
  const isExported = resource !== undefined && others.length === 0 && hasHeaderOf(resource, text)
  return isExported ? resource : undefined
}

/** True if an exported file still has its original path, but its guest has been renamed. */
function isRenamed(file: ExistingFile, resource: Exported): boolean {
  const earlier = exportedIn(file)
  return earlier !== undefined && file.path.startsWith(pathStem(earlier)) && pathStem(earlier) !== pathStem(resource)
}

/**
 * The keys that the user has added and the server cannot report: references to secrets, and keys that only apply at
 * creation.
 */
function unreportedKeys({document, secrets}: Desired, resource: Exported): Document {
  const {fields} = resourceKindOf(resource)
  const isCreationOnly = (key: string) => Object.hasOwn(fields, key) && fields[key]?.toApi === undefined
  const isKept = (key: string) =>
    !Object.hasOwn(resource.document, key) && (isCreationOnly(key) || secrets.some(({field}) => field === key))
  return Object.fromEntries(Object.entries(document).filter(([key]) => isKept(key)))
}
