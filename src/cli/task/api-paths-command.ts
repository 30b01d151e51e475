import {Args} from '@oclif/core'
import {ok, type Result} from 'neverthrow'

import type {Failure} from '../../domain/failure.js'
import {apiPaths, type ApiPath} from '../../repositories/api.js'
import {ListCommand} from '../list-command.js'

/** Lists the paths of the API, without a server. */
export abstract class ApiPathsCommand extends ListCommand<ApiPath, unknown, {readonly text?: string}> {
  static override args = {text: Args.string({description: 'List only API paths that contain this text.'})}
  protected readonly noun = 'paths'
  protected override readonly nameKey = 'path'
  protected readonly columns = [{key: 'path', whole: true}, {key: 'methods'}, {key: 'parameters', default: false}]

  protected fetch(_flags: unknown, {text = ''}: {readonly text?: string}): Promise<Result<ApiPath[], Failure>> {
    return apiPaths().then((paths) => ok(paths.filter(({path}) => path.includes(text))))
  }
}
