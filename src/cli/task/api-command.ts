import {Args, Flags} from '@oclif/core'
import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {parseUpid} from '../../domain/task/upid.js'
import {ApiRepository} from '../../repositories/api.js'
import {ReleaseGate} from '../../services/access/release.js'
import {TaskService} from '../../services/task/tasks.js'
import {BaseCommand} from '../base-command.js'
import {dryRunFlag, waitFlags} from '../flags.js'
import type {FlagValues} from '../list-command.js'
import {readReference} from '../process/read-file.js'

type Method = 'delete' | 'get' | 'post' | 'put'

export const apiFlags = {
  data: Flags.string({
    char: 'd',
    description:
      'Add a parameter to the API request. To send a list as an API parameter, repeat its key. Use key=@FILE to read a parameter value from a file, or key=@- for stdin.',
    helpValue: 'key=value',
    multiple: true,
    multipleNonGreedy: true,
  }),
}

const writeFlags = {
  ...apiFlags,
  ...dryRunFlag,
  ...waitFlags,
  check: Flags.boolean({
    allowNo: true,
    default: true,
    description:
      'Validate the parameters against the API schema before sending the request (default). Servers newer than the bundled schemas validate them alone.',
  }),
  wait: Flags.boolean({description: 'If the request starts a task, wait for the task to finish.'}),
}

/** Base of `api get`, `api post`, `api put` and `api delete`: sends a request with this method to any path of the API. */
export abstract class ApiCommand extends BaseCommand {
  static override args = {
    path: Args.string({
      description: 'API path without the /api2/json prefix, e.g. /nodes/pve1/status.',
      required: true,
    }),
  }

  static override flags: Partial<typeof writeFlags> = writeFlags

  protected abstract readonly method: Method

  override async run() {
    const parsed = await this.parse()
    const path = parsed.args['path'] as string
    const flags = parsed.flags as Partial<FlagValues<typeof writeFlags>>
    const {method} = this
    const params = this.unwrap(parseParams(flags.data ?? []))
    for (const [key, value] of Object.entries(params)) {
      if (typeof value === 'string' && value.startsWith('@')) {
        params[key] = await this.unwrap(readReference(value, this.runtime))
      }
    }

    const clean = this.unwrap(readPath(path))
    const pve = await this.pve()
    const api = pve.repository(ApiRepository)
    if (flags.check === true) {
      const version = await this.unwrap(pve.service(ReleaseGate).version())
      await this.unwrap(api.check(method, clean, params, version))
    }

    if (flags['dry-run'] === true) {
      const keys = Object.keys(params)
      return this.present(
        {dryRun: true, method: method.toUpperCase(), path: clean, parameters: keys},
        {text: `would send ${method.toUpperCase()} ${clean}${keys.length === 0 ? '' : ` with ${keys.join(', ')}`}`},
      )
    }

    const data = await this.unwrap(api.send(method, clean, params))
    if (flags.wait === true && typeof data === 'string' && parseUpid(data) !== undefined) {
      const task = await this.unwrap(
        pve.service(TaskService).waitOk(data, `${method.toUpperCase()} ${clean}`, this.waitOptions(flags)),
      )
      return this.present(task, {text: `${data} ended with ${task.exitStatus}`})
    }

    return this.present((data ?? null) as object, {text: responseText(data), verbatim: true})
  }
}

function responseText(data: unknown): string {
  if (data === null || data === undefined) return ''
  return typeof data === 'string' ? data : JSON.stringify(data, null, 2)
}

/** Parses `key=value` pairs; a repeated key makes a list. Fails with `usage` if a pair has no key or no `=`. */
export function parseParams(pairs: readonly string[]): Result<Record<string, string | string[]>, Failure> {
  const params: Record<string, string | string[]> = {}
  for (const pair of pairs) {
    const at = pair.indexOf('=')
    if (at < 1) {
      return fail('usage', `invalid --data: missing ${at === 0 ? 'key' : '"="'}`, {
        hint: 'Use -d key=value for each parameter',
      })
    }

    const key = pair.slice(0, at)
    const value = pair.slice(at + 1)
    const before = params[key]
    params[key] = before === undefined ? value : [...(typeof before === 'string' ? [before] : before), value]
  }

  return ok(params)
}

/** Accepts a path with or without `/api2/json` and the first slash. */
function readPath(text: string): Result<string, Failure> {
  if (/^https?:/i.test(text)) {
    return fail('usage', 'invalid path: it contains a server', {
      hint: 'The server comes from the context. Use a path, e.g. /nodes',
    })
  }

  if (text.includes('?')) {
    return fail('usage', 'invalid path: it contains a "?"', {hint: 'Use -d key=value for each parameter'})
  }

  const below = text.replace(/^\/?api2\/json(?=\/|$)/, '')
  return ok(below.startsWith('/') ? below : `/${below}`)
}
