import {okAsync, ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import type {Failure} from '../../../domain/failure.js'
import {trimmedLines} from '../../../domain/text/lines.js'
import type {Programs} from '../../core/programs/program.js'
import type {RemoteHost} from '../../core/programs/remote-host.js'
import type {Container} from './compose/types.js'

/** An exited container that ran longer than this is treated as a stopped server, not as a completed one-off job. */
const MAX_JOB_SECONDS = 3600

/** Defines the shell functions `field` and `was_stopped`, for the container `$id` that started at `$started`. */
const INSPECT = `root=$(docker info --format '{{.DockerRootDir}}') || exit
field() { docker container inspect --format "$1" "$id"; }
was_stopped() {
  # The API does not return this flag. Without root only the events remain, of which Docker keeps 256.
  file=$root/containers/$id/config.v2.json
  if [ -r "$file" ]; then
    grep -q '"HasBeenManuallyStopped":true' "$file"
  else
    [ -n "$(docker events --since "$started" --until 0s --filter "container=$id" --filter event=kill)" ]
  fi
}`

/** Shell script that prints the IDs of the exited containers that someone has stopped. */
const STOPPED = `${INSPECT}
for id; do
  started=$(field '{{.State.StartedAt}}') || exit
  if was_stopped; then echo "$id"; fi
done`

/** Shell script that prints the IDs of exited containers that look like one-shot jobs rather than servers. */
const ONE_SHOTS = `${INSPECT}
runs_server_of_image() {
  command='{{json .Config.Entrypoint}}{{json .Config.Cmd}}'
  default=$(docker image inspect --format "{{if .Config.ExposedPorts}}$command{{end}}" "$(field '{{.Image}}')" 2>/dev/null)
  [ "$default" = "$(field "$command")" ]
}
for id; do
  started=$(field '{{.State.StartedAt}}') || exit
  finished=$(field '{{.State.FinishedAt}}') || exit
  seconds=$(($(date -d "$finished" +%s || echo 0) - $(date -d "$started" +%s || echo 0)))
  if [ "$seconds" -gt ${MAX_JOB_SECONDS} ] || was_stopped || runs_server_of_image; then continue; fi
  field '{{if not .HostConfig.PortBindings}}{{.Id}}{{end}}'
done`

/**
 * Returns the IDs of containers that are finished one-off jobs, as opposed to stopped servers. Returns the failures of
 * `Programs.run`. A job:
 * - exited by itself with code 0 within an hour,
 * - publishes no port, and
 * - does not run the default command of a server image (one that exposes a port).
 */
export function finishedJobs(
  containers: readonly Container[],
  host: RemoteHost | undefined,
  programs: Programs,
): ResultAsync<readonly string[], Failure> {
  const ids = containers
    .filter(({exitCode, status}) => status === 'exited' && exitCode === 0)
    .filter(({restartPolicy, restarts}) => !restarts || restartPolicy === 'on-failure')
    .map(({id}) => id)
  if (ids.length === 0) return okAsync([])
  return new ResultAsync(programs.run({command: 'sh', args: ['-c', ONE_SHOTS, 'sh', ...ids], host})).map(trimmedLines)
}

/**
 * Returns the Compose services whose containers were all stopped with a command such as `docker stop`, as opposed to
 * those that exited by themselves. Returns the failures of `Programs.run`.
 */
export function stoppedServices(
  containers: readonly Container[],
  host: RemoteHost | undefined,
  programs: Programs,
): ResultAsync<string[], Failure> {
  const exited = containers.filter(({status}) => status === 'exited').map(({id}) => id)
  if (exited.length === 0) return okAsync([])
  return new ResultAsync(programs.run({command: 'sh', args: ['-c', STOPPED, 'sh', ...exited], host})).map((text) => {
    const ids = trimmedLines(text)
    const names = [...new Set(compact(containers.map(({service}) => service)))]
    return names.filter((name) => containers.every(({id, service}) => service !== name || ids.includes(id)))
  })
}
