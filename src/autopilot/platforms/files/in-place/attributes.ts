import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {counted} from '../../../../domain/text/lines.js'
import {NO_FOLLOW} from '../../../core/programs/no-follow.js'
import type {Chunks} from '../../../core/programs/streams.js'
import {ARCHIVE_END, encodeHeader, type TarEntry} from '../../../core/programs/tar-entries.js'
import {toText, type ByteString} from '../../../core/programs/tar-format.js'
import {unpackingProgram} from '../../../core/programs/tar.js'
import {privateFile, unpack, withHostFolder} from './contents.js'
import {queryScript, quote, quoteName} from './host.js'
import {listHost, type LiveFile, type RestoreSite} from './survey.js'
import {copyString, innermost, parentOf, type DesiredFile, type Tree} from './tree.js'

/** The setuid and setgid bits of a mode. `chown` clears them. */
export const SET_ID_BITS = 0o6000

export function hasOwnerAndMode(wanted: DesiredFile, file: LiveFile): boolean {
  return wanted.mode === file.mode && wanted.uid === file.uid && wanted.gid === file.gid
}

export function hasAttributes(wanted: DesiredFile, file: LiveFile): boolean {
  return hasOwnerAndMode(wanted, file) && wanted.mtime === file.mtime
}

/**
 * Sets the owner, mode and modification time of each restored file. As with tar, owners are restored only when running
 * as root. If the site `needsOwners`, another login restores what it may, which is its own groups. Returns warnings
 * about owners and times that cannot be set, or the failures of `runCommand`.
 * @param onLostOwners called if there is a warning about owners
 */
export function setAttributes(
  site: RestoreSite,
  tree: Tree,
  isSuperuser: boolean,
  onLostOwners?: () => void,
): ResultAsync<string[], Failure> {
  const fixes: {path: ByteString; hasOwner: boolean; hasMode: boolean; hasTime: boolean}[] = []
  function onFile({gid, mode, mtime, path, type, uid}: LiveFile): void {
    const wanted = tree.get(path)
    if (wanted?.mode === undefined || wanted.type !== type) return

    const hasOwner = !(isSuperuser || site.needsOwners) || (wanted.uid === uid && wanted.gid === gid)
    const losesSetId = !hasOwner && (mode & SET_ID_BITS) !== 0
    // Opening a FIFO or a device is not safe, so `compareWithHost` replaces one whose mode differs.
    const hasMode = !['directory', 'file'].includes(type) || (wanted.mode === mode && !losesSetId)
    const hasTime = wanted.mtime === mtime
    if (!hasOwner || !hasMode || !hasTime) fixes.push({path: copyString(path), hasOwner, hasMode, hasTime})
  }

  function* commands(): Generator<ByteString> {
    yield NO_FOLLOW
    // Process the contents of a directory before the directory itself, because its new mode may lock its owner out.
    for (const {hasMode, hasOwner, hasTime, path} of fixes.reverse()) {
      const {gid, mode, mtime, uid} = tree.get(path)!
      const name = quoteName(path)
      yield `enter ${quote(parentOf(path))}`
      const orReport = isSuperuser ? '' : ` 2>/dev/null || printf 'owner%s\\0' ${quote(path)}`
      if (!hasOwner) yield `chown -h +${uid}:+${gid} ${name}${orReport}`
      // Pad the mode with leading zeros. With fewer digits, chmod keeps the setgid bit of a directory.
      if (!hasMode) yield `set_mode ${name} ${mode!.toString(8).padStart(5, '0')}`
      if (!hasTime) yield `touch -c -h -m -d ${quote(`@${mtime}`)} ${name} || printf 'time%s\\0' ${quote(path)}`
    }
  }

  const action = `set the owners, modes and times of the files of ${site.service}`
  return safeTry(async function* () {
    yield* listHost(site, onFile)
    const failed = fixes.length === 0 ? [] : yield* queryScript(site, action, commands())
    const pathsWithout = (attribute: 'owner' | 'time'): ByteString[] =>
      failed.filter((record) => record.startsWith(attribute)).map((record) => record.slice(attribute.length))

    const warnings: string[] = []
    const undated = pathsWithout('time')
    if (undated.length > 0) {
      warnings.push(
        `cannot set the modification time of ${counted(undated.length, 'path')}, such as ${toText(undated[0]!)}`,
      )
    }

    // The container that loads a dump sets the owners in its data directory.
    const dataDirectories = new Set(site.dataDirectories)
    const unowned = pathsWithout('owner').filter((path) => innermost(path, dataDirectories) === undefined)
    if (unowned.length > 0) {
      const paths = `${counted(unowned.length, 'path')}, such as ${toText(unowned.at(-1)!)}`
      warnings.push(
        `cannot restore the owners of ${paths}. The application may be unable to write there. Change the owners from inside a container`,
      )
      onLostOwners?.()
    }

    return ok(warnings)
  })
}

/**
 * Restores only the ACLs and extended attributes of the given files. The host may lack setfacl and setfattr, so this
 * unpacks empty files with the right attributes and copies the attributes from those. Returns warnings, or the failures
 * of `runCommand`.
 */
export function setExtendedAttributes(
  site: RestoreSite,
  tree: Tree,
  paths: readonly ByteString[],
): ResultAsync<string[], Failure> {
  if (paths.length === 0) return okAsync([])

  async function* placeholders(): Chunks {
    for (const [index, path] of paths.entries()) {
      const {extended, mode, type} = tree.get(path)!
      const attributes = JSON.parse(extended!) as NonNullable<TarEntry['attributes']>
      const kind = type === 'directory' ? type : 'file'
      yield encodeHeader({...privateFile(`/${index}`, 0), type: kind, mode: mode!, attributes})
    }

    yield ARCHIVE_END
  }

  return withHostFolder(site, site.service, (folder) =>
    safeTry(async function* () {
      const commands = paths.map((path, index) => {
        const enter = `enter ${quote(parentOf(path))}`
        const copy = `cp -RT --attributes-only --preserve=mode,xattr ${quote(`${folder}/${index}`)}`
        return `${enter}; with_open ${quoteName(path)} ${copy} || printf '%s\\0' ${quote(path)}`
      })
      yield* unpack(placeholders(), unpackingProgram(folder, site.host), site)
      const failed = yield* queryScript(site, 'set extended attributes', [NO_FOLLOW, ...commands])
      if (failed.length === 0) return ok([])

      const files = `${counted(failed.length, 'unchanged file')}, such as ${toText(failed[0]!)}`
      return ok([`cannot set the ACLs and extended attributes of ${files}`])
    }),
  )
}
