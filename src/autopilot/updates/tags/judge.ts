import {err, ok, ResultAsync, safeTry} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {isBuiltYearBefore} from '../../../domain/image/downgrade.js'
import {comparableTags, judgeTags, offersUpTo, type TagVerdicts} from '../../../domain/image/newer-tags.js'
import type {Autopilot} from '../../core/autopilot.js'
import {StoredValue} from '../../core/state/stored-value.js'
import {readBuildTime, readDigest} from './manifests.js'
import type {RegistrySession} from './registry-session.js'

/** `latest` is usually the newest tag, or else near the running one. This many are compared at each end. */
const LATEST_CANDIDATES = 64
const PARALLEL_REQUESTS = 8
/** How often an old build may give way to the next tag. Each time costs a pull. */
const MAX_OLD_BUILDS = 5
const MAX_REMEMBERED_BUILDS = 50

interface Build {
  readonly tag: string
  readonly digest?: string | undefined
  readonly builtAt?: number | undefined
}

/** The images of each repository whose manifests were read. */
const BUILDS = new StoredValue<readonly Build[]>('registry-builds')

/** Applies the rule, and asks the registry only for the facts that can change its answer. */
export class TagJudge {
  private readonly digests = new Map<string, string | undefined>()
  private readonly oldBuilds = new Set<string>()

  constructor(
    private readonly autopilot: Autopilot,
    private readonly session: RegistrySession,
    private readonly repository: string,
    private readonly tags: readonly string[],
  ) {}

  verdicts(
    latestDigest: string | undefined,
    runningBuiltAt: () => Promise<number | undefined>,
  ): ResultAsync<TagVerdicts, Failure> {
    const {digests, oldBuilds, session, tags} = this
    const current = session.image.tag
    return safeTry(
      async function* (this: TagJudge) {
        const comparable = comparableTags(current, tags)
        if (latestDigest !== undefined && comparable.length > 0) yield* this.findLatest(latestDigest, comparable)

        let verdicts = judgeTags(current, tags, {digests})
        const builtAt = comparable.length > 0 ? await runningBuiltAt() : undefined
        for (let round = 0; builtAt !== undefined && round < MAX_OLD_BUILDS; round++) {
          const before = oldBuilds.size
          for (const tag of offersUpTo('major', verdicts.offered)) {
            if (isBuiltYearBefore(yield* this.buildTime(tag), builtAt)) oldBuilds.add(tag)
          }

          if (oldBuilds.size === before) break

          verdicts = judgeTags(current, tags, {digests, oldBuilds})
        }

        // `11.4` may be another name of `11.4.8`.
        const longer = verdicts.seen.filter(({tag}) => tag.includes(`${/[\d.]+/.exec(current)?.[0]}.`))
        if (longer.length === 0) return ok(verdicts)

        yield* this.readDigests([current, ...longer.map(({tag}) => tag)])
        return ok(judgeTags(current, tags, {digests, oldBuilds}))
      }.bind(this),
    )
  }

  /** Reads digests until one is that of `latest`. It does not matter which tag below the running one has it. */
  private findLatest(latestDigest: string, comparable: readonly string[]): ResultAsync<void, Failure> {
    const ends = new Set([...comparable.slice(0, LATEST_CANDIDATES), ...comparable.slice(-LATEST_CANDIDATES)])
    const left = [this.session.image.tag, ...ends]
    return safeTry(
      async function* (this: TagJudge) {
        for (let count = 2; left.length > 0; count = PARALLEL_REQUESTS) {
          yield* this.readDigests(left.splice(0, count))
          if (this.digests.values().some((digest) => digest === latestDigest)) break
        }

        this.digests.set('latest', latestDigest)
        return ok()
      }.bind(this),
    )
  }

  private readDigests(tags: readonly string[]): ResultAsync<unknown, Failure> {
    const unread = tags.filter((tag) => !this.digests.has(tag))
    return ResultAsync.combine(
      unread.map((tag) => readDigest(this.session, tag).map((digest) => this.digests.set(tag, digest))),
    )
  }

  /** An image that cannot be read has no known age. It is still compared with the running one after its pull. */
  private buildTime(tag: string): ResultAsync<number | undefined, Failure> {
    const {autopilot, digests, repository, session} = this
    const remembered = (): readonly Build[] => BUILDS.get(autopilot.state, repository) ?? []
    return this.readDigests([tag]).andThen(() => {
      const digest = digests.get(tag)
      const known = remembered().find((build) => build.tag === tag && build.digest === digest)
      if (known !== undefined) return ok(known.builtAt)

      return readBuildTime(session, tag)
        .andTee((builtAt) => {
          const others = remembered().filter((build) => build.tag !== tag)
          BUILDS.set(autopilot.state, repository, [{tag, digest, builtAt}, ...others].slice(0, MAX_REMEMBERED_BUILDS))
        })
        .orElse((failed) => (autopilot.signal.aborted ? err(failed) : ok(undefined)))
    })
  }
}
