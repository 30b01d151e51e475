import {ancestorsOf} from '../../../../../../src/autopilot/platforms/docker/layer/changes.js'
import type {ContainerFile} from '../../../../../../src/autopilot/platforms/docker/layer/files.js'
import {judgeLayer, type LayerFacts} from '../../../../../../src/autopilot/platforms/docker/layer/rule.js'

export const MIB = 2 ** 20
export const DAY = 86_400_000
export const CREATED = Date.UTC(2027, 0, 1)
export const SQLITE = 'SQLite format 3'
export const ELF = '\u007FELF'

export interface TestFile extends ContainerFile {
  /** True if the image has this path too. */
  readonly isChanged?: boolean
}

/** A file that the container has added at its first start. Its contents are in no image. */
export function added(path: string, more: Partial<TestFile> = {}): TestFile {
  return {path, type: 'file', bytes: 4096, modifiedAt: CREATED + 5000, head: '', digest: 'new', ...more}
}

export const late = (path: string, more: Partial<TestFile> = {}) => added(path, {modifiedAt: CREATED + DAY, ...more})
export const copied = (path: string, more: Partial<TestFile> = {}) => added(path, {digest: 'image', ...more})
export const edited = (path: string, more: Partial<TestFile> = {}) => added(path, {isChanged: true, ...more})
/** A file of the image that only got another owner or mode. */
export const chowned = (path: string, more: Partial<TestFile> = {}) =>
  copied(path, {isChanged: true, modifiedAt: CREATED - DAY, ...more})
/** A file from a package that was built before the container's creation. */
export const unpacked = (path: string, more: Partial<TestFile> = {}) =>
  added(path, {modifiedAt: CREATED - DAY, ...more})

export function many(count: number, make: (index: number) => TestFile): TestFile[] {
  return Array.from({length: count}, (_, index) => make(index))
}

export type Situation = Partial<LayerFacts> & {readonly programFolders?: readonly string[]}

export function judge(files: readonly TestFile[], {programFolders = ['/usr/bin'], ...facts}: Situation = {}) {
  const inImage = new Set(programFolders.flatMap((folder) => [...ancestorsOf(folder), folder]))
  const changes = new Map(
    files.flatMap(({isChanged = false, path}) => [
      ...ancestorsOf(path).map((folder) => [folder, !inImage.has(folder)] as const),
      [path, !isChanged] as const,
    ]),
  )
  return judgeLayer({
    changes,
    files,
    image: {digests: ['image'], programFolders},
    createdAt: CREATED,
    setups: [CREATED + 1000],
    mountPoints: ['/config'],
    hasOnlyEmptyMounts: false,
    ...facts,
  })
}
