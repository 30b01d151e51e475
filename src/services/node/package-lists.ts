import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {updateFindings} from '../../domain/doctor/node-rules.js'
import type {Failure} from '../../domain/failure.js'
import {parseUpid} from '../../domain/task/upid.js'
import {DAY_MS} from '../../domain/time/duration.js'
import {NodeInfoRepository} from '../../repositories/node/info.js'
import {Service} from '../service.js'

/** Proxmox VE refreshes the lists every night. */
const MAX_AGE_DAYS = 3

/** A node lists its updates from whatever package lists it has, and never says that those are incomplete. */
export class PackageListService extends Service {
  private readonly info = this.pve.repository(NodeInfoRepository)

  /** Returns why updates may be missing from a node's list, or undefined if its last refresh was recent and complete. */
  async whyIncomplete(node: string): Promise<string | undefined> {
    if (await this.lacksSubscription(node)) return 'its package repository needs a subscription'
    return this.refreshProblem(node).match(
      (problem) => problem,
      ({message}) => `cannot tell when it has refreshed its package lists: ${message}`,
    )
  }

  private async lacksSubscription(node: string): Promise<boolean> {
    const {info} = this
    const found = info
      .packageSources(node)
      .andThen(({sources}) =>
        info.subscription(node).map((subscription) => updateFindings([{node, sources, subscription}])),
      )
    // If these cannot be read, the failed refresh still shows.
    return (await found.unwrapOr([])).length > 0
  }

  private refreshProblem(node: string): ResultAsync<string | undefined, Failure> {
    const {clock, pve, taskList} = this
    return safeTry(async function* () {
      const [last] = yield* taskList.list(node, {type: 'aptupdate', source: 'archive', limit: 1})
      if (last === undefined) return ok('its tasks show no refresh of its package lists')
      if (last.outcome === 'failed') return ok(`the last refresh of its package lists failed: ${last.exitStatus}`)

      const days = Math.floor((Math.max(clock.now(), pve.serverClock.now()) - Date.parse(last.startedAt)) / DAY_MS)
      if (days >= MAX_AGE_DAYS) return ok(`the last refresh of its package lists was ${days} days ago`)

      const upid = parseUpid(last.upid)
      const servers = failedServers(upid === undefined ? [] : yield* taskList.log(upid))
      return ok(servers.length === 0 ? undefined : `the last refresh failed to read ${servers.join(', ')}`)
    })
  }
}

/** The task ends with OK if a source refuses the connection. Only the host is named, because a URL may hold a token. */
function failedServers(log: readonly string[]): string[] {
  const urls = log.flatMap((line) => /^(?:[EW]: Failed to fetch|Err:\d+) (\S+)/.exec(line)?.slice(1) ?? [])
  return [...new Set(urls.map((url) => URL.parse(url)?.host || 'a package source'))]
}
