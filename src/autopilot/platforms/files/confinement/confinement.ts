/**
 * Runs the programs of a Docker service where they follow no link of a container.
 * docs/development/confinement.md has the exceptions.
 */

import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import type {Autopilot} from '../../../core/autopilot.js'
import type {Remedies} from '../../../core/drivers/destination.js'
import {METADATA_FOLDER} from '../../../core/drivers/metadata.js'
import {isWithin, outermost} from '../../../core/programs/paths.js'
import type {Programs, View} from '../../../core/programs/program.js'
import type {RemoteHost} from '../../../core/programs/remote-host.js'
import type {ServiceTree} from '../../../core/programs/view.js'
import {Views} from '../../../core/programs/views.js'
import type {ServiceSettings} from '../../../core/settings/settings.js'
import type {Backup} from '../../../core/state/catalog-records.js'
import {isPlainPath} from '../in-place/tree.js'
import {Keeper, viewPrefix} from './keeper.js'
import {planView, type ViewPlan} from './plan.js'

/**
 * Returns the `Autopilot` with which to work on a service. For a Docker service, all of its programs on that service's
 * host run in one view. Destinations and other services keep the ordinary runner.
 * @param backup its paths are protected too, because the host may no longer know them
 */
export function confined(autopilot: Autopilot, service: ServiceSettings, backup?: Backup): Autopilot {
  if (service.type !== 'docker') return autopilot

  const view = autopilot.part(Views).of(service.name, () => new ServiceView(service))
  if (backup !== undefined) view.cover(storedFolders(backup))
  return autopilot.withPrograms(autopilot.programs.inView(view))
}

/** Returns the paths of a backup for `View.cover`. */
export function storedFolders({components = []}: Backup): string[] {
  const stored = components.filter(({leftOut}) => leftOut === undefined)
  const paths = stored.flatMap(({name, paths: others = []}) => [name, ...others])
  return outermost(paths.filter((path) => isPlainPath(path) && !isWithin(path, METADATA_FOLDER)))
}

/** Like `confined`, for commands that have no config file yet. The view ends with `work`. */
export async function withConfinement<T>(
  service: ServiceSettings,
  programs: Programs,
  work: (programs: Programs) => PromiseLike<T>,
): Promise<T> {
  if (service.type !== 'docker') return work(programs)

  const view = new ServiceView(service)
  try {
    return await work(programs.inView(view))
  } finally {
    await view.close()
  }
}

interface OpenView {
  readonly plan: ViewPlan
  readonly keeper: Keeper | undefined
}

/** Makes its mounts for the first program, and again after they were lost. */
class ServiceView implements View {
  readonly host: RemoteHost | undefined
  private readonly paths = new Set<string>()
  private readonly targets = new Set<string>()
  private tree: ServiceTree | undefined
  private opening: ResultAsync<OpenView, Failure> | undefined

  constructor(private readonly service: ServiceSettings) {
    this.host = service.host
  }

  enter(programs: Programs): ResultAsync<readonly string[], Failure> {
    return this.current(programs).map(({keeper, plan}) => {
      keeper?.heartbeat()
      return viewPrefix(plan, keeper?.records)
    })
  }

  cover(paths: readonly string[]): void {
    const added = paths.filter((path) => !this.paths.has(path))
    for (const path of added) this.paths.add(path)

    if (added.length > 0) void this.close()
  }

  coverTarget(folder: string): void {
    if (this.targets.has(folder)) return

    this.targets.add(folder)
    void this.close()
  }

  coverTree(tree: ServiceTree, programs: Programs): ResultAsync<Remedies, Failure> {
    this.tree = tree
    this.cover(tree.paths)
    void this.close()
    return this.current(programs).map(({plan}) => plan.remedies)
  }

  async close(): Promise<void> {
    const {opening} = this
    this.opening = undefined
    const opened = await opening
    if (opened?.isOk()) await opened.value.keeper?.close()
  }

  private current(programs: Programs): ResultAsync<OpenView, Failure> {
    const known = this.opening
    const renewed = (): ResultAsync<OpenView, Failure> => {
      // Programs that start together share one new view.
      if (this.opening === known || this.opening === undefined) this.opening = this.open(programs.outsideView())
      return this.opening
    }

    if (known === undefined) return renewed()
    return known.orElse(renewed).andThen((view) => (view.keeper?.hasEnded ? renewed() : ok(view)))
  }

  private open(programs: Programs): ResultAsync<OpenView, Failure> {
    const {host, service} = this
    const covered = {tree: this.tree, paths: [...this.paths], targets: [...this.targets]}
    return safeTry(async function* () {
      const plan = yield* planView(service, covered, programs)
      const keeper = plan.folders.length === 0 ? undefined : yield* await Keeper.start(plan, host, programs)
      return ok({plan, keeper})
    })
  }
}
