import type {Answers, Question} from '../../../cli/terminal/questions.js'
import {formatSize} from '../../../domain/text/size.js'
import {literalPattern} from '../../core/programs/exclude-patterns.js'
import {isWithin, outermost} from '../../core/programs/paths.js'
import {nameList} from '../../core/settings/notification.js'
import type {ApplicationSize} from '../../platforms/docker/sizes.js'
import type {FoundService} from '../../platforms/host-kind.js'

/** From this size on, a mount is named even if its backup fits. */
const LARGE_BYTES = 10 * 1024 ** 3

/** A discovered service. Only Docker applications are measured. */
export interface MeasuredService extends FoundService {
  readonly size?: ApplicationSize | undefined
  /** The folders with file system snapshots among its files. */
  readonly snapshotFolders?: readonly string[] | undefined
}

export interface LargeMount {
  readonly path: string
  readonly sizeBytes: number
  readonly services: readonly string[]
  /** True if the backups do not fit even without all larger mounts. */
  readonly isTooLarge: boolean
}

/** Returns the size of the measured services. A mount counts once for each service that uses it. */
export function totalBytes(services: readonly MeasuredService[]): number {
  return services.reduce((sum, {size}) => sum + (size?.sizeBytes ?? 0), 0)
}

/** Returns the mounts that are large, or that keep the backups from fitting into `freeBytes`. The largest is first. */
export function largeMounts(services: readonly MeasuredService[], freeBytes = Infinity): LargeMount[] {
  const uses = services
    .flatMap(({name, size}) => size?.mounts.map((mount) => ({...mount, name})) ?? [])
    .sort((a, b) => b.sizeBytes - a.sizeBytes)
  const large: LargeMount[] = []
  let remaining = services
  for (const [path, users] of Map.groupBy(uses, (use) => use.path)) {
    const {sizeBytes} = users[0]!
    const isTooLarge = totalBytes(remaining) > freeBytes
    if (!isTooLarge && sizeBytes < LARGE_BYTES) break

    large.push({path, sizeBytes, services: users.map(({name}) => name), isTooLarge})
    remaining = withoutMounts(remaining, [path])
  }

  // If the backups do not fit without any mount either, the mounts are not the cause.
  return totalBytes(remaining) > freeBytes ? largeMounts(services) : large
}

/** Adds the settings that leave these mounts out of the backups of each service that has them. */
export function withoutMounts(services: readonly MeasuredService[], paths: readonly string[]): MeasuredService[] {
  return services.map((service) => {
    const {options = {}, size} = service
    const excluded = size?.mounts.filter(({path}) => paths.includes(path)) ?? []
    if (size === undefined || excluded.length === 0) return service

    const earlier = (options['exclude_mounts'] ?? []) as readonly string[]
    const nested = excluded.filter(({isNested}) => isNested).map(({realPath}) => literalPattern(realPath))
    const mounts = size.mounts.filter((mount) => !excluded.includes(mount))
    const outer = outermost(excluded.map(({realPath}) => realPath))
    const removed = excluded.filter(({realPath}) => outer.includes(realPath))
    // A subfolder with its own mount stays in the backup.
    const kept = mounts.filter(({realPath}) => outer.some((parent) => isWithin(realPath, parent)))
    return {
      ...service,
      options: {
        ...options,
        exclude_mounts: [...earlier, ...excluded.map(({path}) => path)],
        ...(nested.length > 0 && {exclude: nested}),
        ...(excluded.length === size.pathCount && {backup: false}),
      },
      size: {...size, mounts, sizeBytes: size.sizeBytes - bytesOf(removed) + bytesOf(kept)},
    }
  })
}

function bytesOf(mounts: ApplicationSize['mounts']): number {
  return mounts.reduce((sum, {sizeBytes}) => sum + sizeBytes, 0)
}

/** Formats a mount as `/mnt/films (2 TiB, jellyfin)`. */
export function mountText({path, services, sizeBytes}: LargeMount): string {
  return `${path} (${formatSize(sizeBytes)}, ${nameList(services)})`
}

/**
 * Returns the prompts for `--exclude-mount`. The default keeps everything, because photos look just like films.
 * @param refusal returns why not everything can be backed up
 */
export function largeMountQuestions(
  mountsOf: (answers: Answers) => readonly LargeMount[],
  refusal?: (answers: Answers) => Promise<string | undefined>,
): Question[] {
  return [
    {
      key: '?large',
      ask: 'Back up the large mounts too?',
      when: (answers) => answers['--exclude-mount'] === undefined && mountsOf(answers).length > 0,
      choices(answers) {
        const details = mountsOf(answers).map(mountText).join(', ')
        return [
          {value: 'all', text: 'Yes, all of them', details},
          {value: 'some', text: 'Leave some out', details},
        ]
      },
      refusal: async (answer, answers) => (answer === 'all' ? refusal?.(answers) : undefined),
    },
    {
      key: '--exclude-mount',
      ask: 'Mounts that get no backup:',
      when: (answers) => answers['?large']?.[0] === 'some',
      isMany: true,
      choices: (answers) => mountsOf(answers).map((mount) => ({value: mount.path, text: mountText(mount)})),
    },
  ]
}
