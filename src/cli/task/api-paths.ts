import {ok, type Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import {apiPaths, type ApiPath} from '../../repositories/api.js'

export type PathRow = ApiPath

/** Returns the paths of the bundled API schema that contain a text. */
export function matchingPaths(text: string): Promise<Result<PathRow[], Failure>> {
  return apiPaths().then((paths) => ok(paths.filter(({path}) => path.includes(text))))
}
