/** Asks the nodes over SSH what the Proxmox API cannot tell: what is mounted where, and who has which address. */

import {ResultAsync} from 'neverthrow'
import type {AuditFacts, MountedFolder, NodeView} from '../../../domain/audit/facts.js'
import {guestsThatMayBe, whereIsGuest, whereIsStorage, type Guess} from '../../../domain/audit/whereabouts.js'
import {compact} from '../../../domain/compact.js'
import {nodeCommand} from '../../../domain/shell/node-commands.js'
import type {Autopilot} from '../../core/autopilot.js'
import {asRoot} from '../../core/programs/guest-programs.js'
import {mountOf, parseMounts, type Mount} from '../../core/programs/mountinfo.js'
import {shareMount, shareServer} from '../../core/settings/location.js'

const LOCAL_TYPES = /^(?:btrfs|exfat|ext[234]|f2fs|fuseblk|ntfs3|vfat|xfs|zfs)$/
/** In /proc/net/arp, the flags of an entry that has an answer. */
const COMPLETE = '0x2'

/** Asks the nodes only if the forecast would have to guess. A node that does not answer is left out. */
export async function withNodeViews(autopilot: Autopilot, facts: AuditFacts): Promise<AuditFacts> {
  const guesses = guessesIn(facts)
  const mayBeGuest = guesses.some((guess) => guess.kind === 'server' && guestsThatMayBe(guess.server, facts).length > 0)
  const pathsOn = (node: string): string[] => [
    ...new Set(compact(guesses.map((guess) => guess.kind === 'folder' && guess.node === node && guess.path))),
  ]
  const nodes = [...facts.nodes].filter(([node, {isOnline}]) => isOnline && (mayBeGuest || pathsOn(node).length > 0))
  const pve = nodes.length === 0 ? undefined : (await autopilot.cluster()).unwrapOr(undefined)
  if (pve === undefined || pve.simulatesHosts) return facts

  const {installation, programs} = autopilot
  const nodeViews = new Map<string, NodeView>()
  await Promise.all(
    nodes.map(async ([node]) => {
      const paths = pathsOn(node)
      const printed = await installation
        .nodeRoute(pve, node)
        .andThen((target) => new ResultAsync(programs.run(asRoot(target, nodeCommand('locateFolders', ...paths)))))
      if (printed.isOk()) nodeViews.set(node, parseNodeView(printed.value, paths))
    }),
  )
  return {...facts, nodeViews}
}

function guessesIn(facts: AuditFacts): Guess[] {
  const ofStorages = facts.storages.flatMap(({nodes = [...facts.nodes.keys()], storage}) =>
    nodes.map((node) => whereIsStorage(storage, node, facts)),
  )
  return [...ofStorages, ...facts.audited.map((subject) => whereIsGuest(subject, facts))].flatMap(
    ({guesses}) => guesses,
  )
}

/** Parses the output of `locate-folders.sh`. */
export function parseNodeView(output: string, paths: readonly string[]): NodeView {
  const [mounts = '', fstab = '', arp = '', ...realPaths] = output.split('\0')
  const folders = new Map<string, MountedFolder>()
  for (const [index, path] of paths.entries()) {
    const mounted = mountedFolder(path, realPaths[index] || undefined, mounts, fstab)
    if (mounted !== undefined) folders.set(path, mounted)
  }

  const neighbours = new Map<string, string>()
  for (const line of arp.split('\n')) {
    const [address = '', , flags, mac = ''] = line.split(/\s+/)
    if (flags === COMPLETE) neighbours.set(address, mac.toUpperCase())
  }

  return {folders, neighbours}
}

/** Undefined for a folder that was not found, and for one on a file system that may hide anything, such as mergerfs. */
function mountedFolder(
  path: string,
  realPath: string | undefined,
  mounts: string,
  fstab: string,
): MountedFolder | undefined {
  // The data of a share that is not mounted right now is on its server all the same.
  const share = shareMount(realPath ?? path, mounts, fstab) ?? shareMount(realPath ?? path, fstab, '')
  if (share !== undefined) {
    const address = /(?:^|,)addr=([^,]+)/.exec(share.options)?.[1]
    return {servers: [...new Set(compact([shareServer(share.source), address]))]}
  }

  const mount = realPath === undefined ? undefined : mountOf(realPath, parseMounts(mounts))
  if (mount?.point === '/') return {servers: [], isOnSystemDisk: true}
  if (mount === undefined || !LOCAL_TYPES.test(mount.type)) return undefined

  const pool = poolOf(mount)
  return {servers: [], ...(pool !== undefined && {pool})}
}

/** In the name of a logical volume's device, one dash ends the volume group, and two stand for a dash. */
function poolOf({source, type}: Mount): string | undefined {
  if (type === 'zfs') return source.split('/')[0]
  return /^\/dev\/mapper\/((?:[^-]|--)+)-[^-]/.exec(source)?.[1]?.replaceAll('--', '-')
}
