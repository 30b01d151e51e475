/** Finds other users' folders among the restored files. A write trial in the staging folder says nothing about them. */

import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import {failure, type Failure} from '../../../../domain/failure.js'
import {shellScript} from '../../../../domain/shell/script.js'
import {homelab, prose} from '../../../../domain/text/advice.js'
import {rootAdvice} from '../../../core/programs/sudo.js'
import {toText, type ByteString} from '../../../core/programs/tar-format.js'
import {IS_ROOTLESS} from '../host-login.js'
import type {Changes} from './compare.js'
import {queryScript, quote} from './host.js'
import findLocked from './scripts/find-locked.sh'
import type {RestoreSite} from './survey.js'
import {parentOf, type Tree} from './tree.js'

const FIND_LOCKED = shellScript([findLocked])
const PRINT_IF_ROOTLESS = String.raw`if ${IS_ROOTLESS}; then printf 'rootless\0'; fi`
const ROOTLESS_ADVICE = "From inside a container, give it to root, which is the login's user with rootless Docker"

/**
 * Fails with `refused` if a login other than root would have to change a folder that it neither owns nor can write to,
 * or the mode of another user's file. Also fails like `runCommand`.
 */
export function checkNotLocked(site: RestoreSite, tree: Tree, changes: Changes): ResultAsync<void, Failure> {
  const {adjusted, displaced, incoming, isSuperuser} = changes
  function* commands(): Generator<ByteString> {
    yield FIND_LOCKED
    const folders = new Set([...displaced, ...incoming].map((path) => parentOf(path)))
    for (const folder of folders) yield `check_folder ${quote(folder)}`

    for (const path of displaced) yield `check_move ${quote(path)} ${quote(parentOf(path))}`

    for (const path of adjusted) {
      const wanted = tree.get(path)
      if (wanted?.state === 'same') yield `check_mode ${quote(path)} ${wanted.mode!.toString(8)}`
    }
  }

  const action = `check the permissions of the files of ${site.service}`
  return safeTry(async function* () {
    const [locked] = isSuperuser ? [] : yield* queryScript(site, action, commands())
    if (locked === undefined) return ok()

    const [rootless] = yield* queryScript(site, action, [PRINT_IF_ROOTLESS])
    const advice = rootless === undefined ? rootAdvice(site.host) : ROOTLESS_ADVICE
    const hint = prose`${advice}. Or restore to another folder: ${homelab`autopilot restore ${site.service} --to DIR`}`
    const reason = `${toText(locked)} belongs to another user, and this login cannot change it`
    return err(failure('refused', `cannot restore ${site.service}, because ${reason}`, {hint}))
  })
}
