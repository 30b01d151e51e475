import {err, ok, type Result} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {trimmedLines} from '../../../../domain/text/lines.js'
import type {Clock} from '../../../../domain/time/clock.js'
import type {ComposeLocation, ComposeService, Container} from '../compose/types.js'
import {containersOf, readProject, type ComposeProject} from '../compose/project.js'
import {runDocker} from '../containers.js'
import {checkRecreatable} from '../compose/drift.js'
import type {Programs} from '../../../core/programs/program.js'
import type {ServiceSettings} from '../../../core/settings/settings.js'
import {ImageUpdates, isActive, type Stack} from './images.js'

/**
 * Shell script that prints the Compose services whose containers share the network, IPC or PID namespace of a deleted
 * container.
 */
const ORPHANS = `label=com.docker.compose
ids=$(docker ps --all --quiet --filter "label=$label.project=$1" --filter "label=$label.oneoff=False") || exit
modes='{{.HostConfig.NetworkMode}} {{.HostConfig.IpcMode}} {{.HostConfig.PidMode}}'
for id in $ids; do
  for mode in $(docker inspect --format "$modes" "$id"); do
    case $mode in container:*) ;; *) continue ;; esac
    docker container inspect "\${mode#container:}" >/dev/null 2>&1 ||
      docker inspect --format "{{index .Config.Labels \\"$label.service\\"}}" "$id"
  done
done`
/**
 * If container B uses container A's network, recreating A means that B must be recreated too, then any container that
 * uses B's, and so on. This limits the number of rounds.
 */
const MAX_LINKS = 5

/** Updates the containers of a Compose project to the newest images in their registries. */
export class ComposeUpdates extends ImageUpdates {
  constructor(
    service: Pick<ServiceSettings, 'compose' | 'host' | 'name' | 'project' | 'update'>,
    programs: Programs,
    clock: Clock,
  ) {
    const {compose: path = '', host, project, update} = service
    super(service, new ComposeStack({path, project, host: update?.host ?? host}, programs), programs, clock)
  }
}

class ComposeStack implements Stack {
  readonly pullHint =
    'Check the network and docker login. To skip an image, set pull_policy: never for it in the Compose file'
  #project: ComposeProject | undefined

  constructor(
    private readonly location: ComposeLocation,
    private readonly programs: Programs,
  ) {}

  async read(change?: 'rollback' | 'update'): Promise<Result<ComposeProject, Failure>> {
    const read = this.#project === undefined ? await readProject(this.location, this.programs) : ok(this.#project)
    if (read.isErr()) return read
    this.#project = read.value
    return change === undefined ? read : checkRecreatable(read.value, this.programs).map(() => read.value)
  }

  async containers(): Promise<Result<readonly Container[], Failure>> {
    const project = await this.read()
    return project.isErr() ? err(project.error) : containersOf(project.value, this.programs)
  }

  async start(
    images: ReadonlyMap<string, string>,
    _areNewest: boolean,
    stopped: readonly string[],
  ): Promise<Result<void, Failure>> {
    const project = await this.read()
    if (project.isErr()) return err(project.error)
    const {host, isOld, name, program} = project.value
    const services = project.value.services.filter((service) => !stopped.includes(service.name))
    // Pass `--pull missing`, because `pull_policy: always` in the Compose file would otherwise pull newer images.
    // Compose v1 never pulls here.
    const up = (...more: readonly string[]): Promise<Result<string, Failure>> => {
      const args = [...program.args, 'up', '--detach', ...(isOld ? [] : ['--pull', 'missing']), ...more]
      return this.programs.run({...program, args, host})
    }
    const containers = await this.containers()
    if (containers.isErr()) return err(containers.error)
    // A failed update can leave a container with the wrong image. Recreate that container even if it belongs to a
    // Compose profile that is not running.
    const isOutdated = ({image = '', name: key}: ComposeService): boolean =>
      containers.value.some(
        (container) => container.service === key && container.image !== (images.get(image) ?? container.image),
      )
    const wanted = services.filter((service) => isActive(service, containers.value) || isOutdated(service))
    // Compose would otherwise start a stopped service that another one depends on.
    const options = stopped.length === 0 ? [] : ['--no-deps']
    const upWanted = () => up(...options, '--', ...wanted.map((service) => service.name))
    let started = await upWanted()
    for (let link = 0; link < MAX_LINKS; link++) {
      const printed = await runDocker(ORPHANS, [name], host, this.programs)
      if (printed.isErr()) return err(printed.error)
      const orphans = new Set(trimmedLines(printed.value))
      const stale = services.flatMap((service) => (orphans.has(service.name) ? [service.name] : []))
      if (stale.length === 0) break
      const created = await up('--no-deps', '--force-recreate', ...stale)
      // `compose up` may have failed because containers were attached to the network of a deleted container. That is
      // fixed now, so try again.
      started = created.isErr() || started.isOk() ? created : await upWanted()
    }

    return started.map(() => undefined)
  }
}
