import {okAsync, ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {parseBuildTime} from '../../../../domain/image/downgrade.js'
import {shellScript} from '../../../../domain/shell/script.js'
import {trimmedLines} from '../../../../domain/text/lines.js'
import type {Programs} from '../../../core/programs/program.js'
import type {RemoteHost} from '../../../core/programs/remote-host.js'
import {inspectImages, runDocker} from '../containers.js'
import {identifyImage, isTag, type ImageSource} from '../image-identity.js'
import type {ImageBuilds} from './image-age.js'
import keepOnly from './keep-only.sh'

/** Shell script that prints exactly one line for each Docker image: its ID, or nothing if the image does not exist. */
const IDS = `for image; do echo "$(docker image inspect --format '{{.Id}}' "$image" 2>/dev/null)"; done`
const TAG = 'while [ $# -gt 0 ]; do docker tag "$1" "$2" || exit; shift 2; done'
/** Shell script that deletes the given Docker images if they have no tag and no container uses them. */
const DISCARD = `for id; do
if [ "$(docker image inspect --format '{{len .RepoTags}}' "$id" 2>/dev/null)" = 0 ]
then docker image rm "$id" >/dev/null 2>&1 || true; fi; done`
const KEEP_ONLY = shellScript([keepOnly])

/** Image IDs by image name, such as `nginx:1.27`. */
export type ImageIds = ReadonlyMap<string, string>

/** The Docker images of one host. All methods fail like `Programs.run`. */
export class ImageStore {
  constructor(
    private readonly host: RemoteHost | undefined,
    private readonly programs: Programs,
  ) {}

  /** Returns the ID of each of the images that exists. */
  idsOf(names: readonly string[]): ResultAsync<ImageIds, Failure> {
    return this.script(IDS, names).map((text) => {
      const lines = text.split('\n')
      const ids = new Map<string, string>()
      for (const [index, name] of names.entries()) {
        const id = lines[index]
        if (id) ids.set(name, id)
      }

      return ids
    })
  }

  /** Returns the labels and the date of each of the images that exists. */
  buildsOf(ids: readonly string[]): ResultAsync<ImageBuilds, Failure> {
    return inspectImages([...new Set(ids)], this.host, this.programs).map(
      (images) =>
        new Map(
          images.map(({Config, Created, Id}) => [Id, {labels: Config?.Labels ?? {}, builtAt: parseBuildTime(Created)}]),
        ),
    )
  }

  /** Returns the tags that point at an image. */
  tagsOf(id: string): ResultAsync<string[], Failure> {
    return inspectImages([id], this.host, this.programs).map(([image]) => image?.RepoTags ?? [])
  }

  /** Says where an image came from, or returns undefined if it does not exist. */
  identify(name: string): ResultAsync<ImageSource | undefined, Failure> {
    return inspectImages(['--', name], this.host, this.programs).map(([image]) => image && identifyImage(image, name))
  }

  /** Returns the image names that match a pattern with wildcards. */
  namesMatching(pattern: string): ResultAsync<string[], Failure> {
    const args = ['image', 'ls', '--filter', `reference=${pattern}`, '--format', '{{.Repository}}:{{.Tag}}']
    return this.docker(args).map(trimmedLines)
  }

  /**
   * Pulls an image, which points its name at the newest version.
   * @param platform an empty string for that of the host
   */
  pull(name: string, platform: string): ResultAsync<void, Failure> {
    return this.docker(['pull', '--quiet', `--platform=${platform}`, '--', name]).map(() => undefined)
  }

  /** Points each name at its image. A name that is pinned by digest needs no tag, and Docker would refuse one. */
  tag(images: ImageIds): ResultAsync<void, Failure> {
    const words = [...images].filter(([name]) => isTag(name)).flatMap(([name, id]) => [id, name])
    return this.script(TAG, words).map(() => undefined)
  }

  /** Removes the names. Docker deletes an image together with its last name. */
  untag(names: readonly string[]): ResultAsync<void, Failure> {
    return names.length === 0 ? okAsync() : this.docker(['image', 'rm', ...names]).map(() => undefined)
  }

  /** Deletes those of the images that have neither a name nor a container. */
  deleteUnused(ids: readonly string[]): ResultAsync<void, Failure> {
    return this.script(DISCARD, ids).map(() => undefined)
  }

  /** Tags the images in a local repository, and removes all its other tags. An empty list empties the repository. */
  keepOnly(repository: string, ids: readonly string[]): ResultAsync<void, Failure> {
    return this.script(KEEP_ONLY, [repository, ...ids]).map(() => undefined)
  }

  private docker(args: readonly string[]): ResultAsync<string, Failure> {
    return new ResultAsync(this.programs.run({command: 'docker', args, host: this.host}))
  }

  private script(script: string, words: readonly string[]): ResultAsync<string, Failure> {
    return words.length === 0 ? okAsync('') : new ResultAsync(runDocker(script, words, this.host, this.programs))
  }
}
