import {errorText, PveError} from '../kernel/pve-error.js'
import type {ApiRequest, Router} from '../kernel/router.js'
import type {World} from '../kernel/world.js'
import {type CommandResult, failed, success} from './shell.js'

/** Exit code of `qm`, `qmrestore` and `pct` for their own errors. */
const TOOL_FAILED = 255

type ToolRequest = Pick<ApiRequest, 'method' | 'params' | 'path'>

/** Runs one of the tools that call the API as root@pam. Returns undefined for a command that is not one of them. */
export type GuestTools = (node: string, words: readonly string[]) => CommandResult | undefined

class Pending extends Error {
  constructor(readonly result: Promise<CommandResult>) {
    super('the command is still running')
  }
}

/**
 * Runs a script that may use `qmrestore`, `qm create`, `qm set`, `pct restore` and `pct set`. These wait for their tasks, but the
 * simulated shell cannot wait. The script is therefore run again after each one, with the results so far.
 */
export async function withGuestTools(
  world: World,
  router: Router,
  script: (tools: GuestTools) => CommandResult,
): Promise<CommandResult> {
  const results: CommandResult[] = []
  for (;;) {
    const replayed = [...results]
    try {
      return script((node, words) => {
        const request = requestOf(node, words)
        if (request === undefined) return undefined

        const known = replayed.shift()
        if (known === undefined) throw new Pending(callAsRoot(world, router, node, request))
        return known
      })
    } catch (error) {
      if (!(error instanceof Pending)) throw error

      results.push(await error.result)
    }
  }
}

function requestOf(node: string, words: readonly string[]): ToolRequest | undefined {
  const [tool, ...rest] = words.map((word) => Buffer.from(word, 'latin1').toString())
  const [first = '', second = '', third = ''] = rest
  const guests = `/nodes/${node}/${tool === 'pct' ? 'lxc' : 'qemu'}`
  const create = (params: ApiRequest['params']) => ({method: 'POST', path: guests, params})
  if (tool === 'qmrestore') return create({...optionsOf(rest.slice(2)), archive: first, vmid: second})
  if (tool === 'qm' && first === 'create') return create({...optionsOf(rest.slice(2)), vmid: second})
  if (tool === 'pct' && first === 'restore') {
    return create({...optionsOf(rest.slice(3)), vmid: second, ostemplate: third, restore: '1'})
  }

  if (first === 'set') return {method: 'PUT', path: `${guests}/${second}/config`, params: optionsOf(rest.slice(2))}
  return undefined
}

function optionsOf(words: readonly string[]): Record<string, string> {
  return Object.fromEntries(
    words.flatMap((word, index) => (index % 2 === 0 ? [[word.replace(/^--?/, ''), words[index + 1] ?? '']] : [])),
  )
}

async function callAsRoot(world: World, router: Router, node: string, request: ToolRequest): Promise<CommandResult> {
  try {
    const answer = await router.handle(world, {...request, user: 'root@pam', via: node})
    const upid = 'data' in answer ? answer.data : undefined
    if (typeof upid !== 'string') return success()

    await world.tasks.ended(upid)
    const status = world.tasks.get(upid)?.status ?? 'unexpected status'
    return /^(?:OK|WARNINGS: \d+)$/.test(status) ? success() : failed(status, TOOL_FAILED)
  } catch (error) {
    const invalid = Object.entries(error instanceof PveError ? (error.errors ?? {}) : {})
    const lines = [errorText(error), ...invalid.map(([key, text]) => `${key}: ${text}`)]
    return failed(lines.join('\n'), TOOL_FAILED)
  }
}
