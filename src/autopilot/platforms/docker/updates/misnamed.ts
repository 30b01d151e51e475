/** Finds the definitions that name another image than the one that a rollback or a restore has started. */

import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import type {MisnamedImage} from '../../../core/drivers/restorer.js'
import type {Programs} from '../../../core/programs/program.js'
import {readApplication, type DockerService} from '../application.js'
import type {Docker} from '../backup/definitions.js'
import {readProjectTexts} from '../compose/drift.js'
import type {ComposeService, Container} from '../compose/types.js'
import {keptName} from '../image-names.js'
import {ImageStore} from './image-store.js'

type Mismatch = Omit<MisnamedImage, 'place'>

/** Compares the images of containers with their definitions. Fails like `Programs.run`. */
export function findMismatches(
  services: readonly Pick<ComposeService, 'image' | 'name'>[],
  containers: readonly Container[],
  {host, programs}: Docker,
): ResultAsync<Mismatch[], Failure> {
  const pairs = services.flatMap(({image: named, name}) => {
    const container = containers.find(({service}) => service === name)
    if (named === undefined || container === undefined) return []

    const {image: id, imageName} = container
    return [{part: name, named, id, candidates: [imageName, keptName({id, name: named})]}]
  })
  const names = pairs.flatMap(({candidates, named}) => [named, ...candidates])
  return new ImageStore(host, programs).idsOf([...new Set(names)]).map((ids) =>
    pairs.flatMap(({candidates, id, named, part}) => {
      const running = candidates.find((name) => ids.get(name) === id)
      return ids.get(named) === id || running === undefined ? [] : [{part, named, running}]
    }),
  )
}

/** Implements `Restorer.misnamedImages` for a Compose project. Fails like `readApplication`, also for unreadable files. */
export function misnamedImages(
  service: DockerService,
  known: readonly MisnamedImage[],
  programs: Programs,
): ResultAsync<MisnamedImage[], Failure> {
  return safeTry(async function* () {
    if (service.compose === undefined) return ok([])

    const {containers, distrust, host, project, unreadable} = yield* await readApplication(service, programs)
    if (project === undefined) return err((unreadable ?? distrust)!)

    const isRemoved = ({named, part}: Mismatch): boolean =>
      project.services.some(({image, name}) => name === part && image === named) &&
      !containers.some((container) => container.service === part)
    const found = yield* findMismatches(project.services, containers, {host, programs})
    const mismatches = [...found, ...known.filter((image) => isRemoved(image))]
    if (mismatches.length === 0) return ok([])

    const texts = yield* readProjectTexts(project, programs)
    const misnamed: MisnamedImage[] = []
    for (const mismatch of mismatches) misnamed.push({...mismatch, place: await placeOfImage(mismatch.part, texts)})

    return ok(misnamed)
  })
}

interface ProjectFile {
  readonly path: string
  readonly text: string
}

/** Says where the image of a Compose service is set, as in `line 3 of /srv/shop/compose.yaml`. */
export async function placeOfImage(
  service: string,
  {envFiles, files}: Record<'envFiles' | 'files', readonly ProjectFile[]>,
): Promise<string> {
  const {isScalar, parseDocument} = await import('yaml')
  const lineAt = ({path, text}: ProjectFile, offset: number): string =>
    `line ${text.slice(0, offset).split('\n').length} of ${path}`

  // A later file overrides an earlier one.
  for (const file of files.toReversed()) {
    const document = parseDocument(file.text, {logLevel: 'silent', uniqueKeys: false})
    const image = document.getIn(['services', service, 'image'], true)
    if (!isScalar(image) || !image.range) continue

    const variable = String(image.value)
      .match(/(?<=\$\{?)[A-Za-z_]\w*/g)
      ?.at(-1)
    const definition = new RegExp(`^(?:export )?${variable} *[:=]`, 'm')
    const envFile = variable === undefined ? undefined : envFiles.findLast(({text}) => definition.test(text))
    const source = envFile && `, which uses ${variable} from ${lineAt(envFile, envFile.text.search(definition))}`
    return lineAt(file, image.range[0]) + (source ?? '')
  }

  return `the image of ${service} in its Compose file`
}
