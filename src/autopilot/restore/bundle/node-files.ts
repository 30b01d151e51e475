import {ResultAsync} from 'neverthrow'
import {COROSYNC_KEY, nodeCommand} from '../../../domain/shell/node-commands.js'
import {Inventory} from '../../../services/lookup/inventory.js'
import type {Autopilot} from '../../core/autopilot.js'
import {asRoot} from '../../core/programs/guest-programs.js'
import type {Component} from '../../core/settings/component.js'
import {isDeployed} from '../../platforms/proxmox/deployed.js'
import type {NodeFile} from './bundle.js'

const LINE = /^((?:\/[\w@+-][\w.@+-]*)+) ([\w+/=]*)$/
/** Matches the credentials that mount options and APT sources can contain. */
const LOGINS = /(?<=\bpass(?:word2?)?=|\bsecret=)[^\s,]+|(?<=:\/\/[^\s/:@]+:)[^\s/@]+(?=@)/g

interface NodeFiles {
  readonly files: readonly NodeFile[]
  /** An entry for each node whose system files could not be read, with the reason. */
  readonly gaps: readonly Component[]
}

/**
 * Reads the system files of all nodes over SSH, including secrets. An autopilot that was deployed to a container does
 * not read corosync's authentication key. Never fails.
 */
export async function readNodeFiles(autopilot: Autopilot): Promise<NodeFiles> {
  const pve = (await autopilot.cluster()).unwrapOr(undefined)
  // The simulator's nodes have no system files to read.
  if (pve === undefined || pve.simulatesHosts) return {files: [], gaps: []}

  const {nodes} = await pve.repository(Inventory).resources('node').unwrapOr({nodes: []})
  const words = nodeCommand((await isDeployed(autopilot)) ? 'readSystemFiles' : 'readSystemFilesAndKey')
  const read = async (node: string): Promise<NodeFiles> => {
    const printed = await autopilot.installation
      .nodeRoute(pve, node)
      .andThen((target) => new ResultAsync(autopilot.programs.run(asRoot(target, words))))
    const files = parseNodeFiles(node, printed.unwrapOr(''))
    if (printed.isOk() && (files.length > 0 || printed.value.trim() === '')) return {files, gaps: []}

    const leftOut = printed.isErr() ? printed.error.message : 'the node printed its files in an unknown format'
    const remedy = 'Set up SSH access to the node, or remove backup.system_files'
    return {files: [], gaps: [{name: `system files of ${node}`, leftOut, remedy}]}
  }

  const all = await Promise.all(
    nodes
      .map(({node}) => node)
      .sort()
      .map((node) => read(node)),
  )
  return {files: all.flatMap(({files}) => files), gaps: all.flatMap(({gaps}) => gaps)}
}

/** Parses the system files of a node, as printed by the `PRINT_FILES` script. Files with unusual names are skipped. */
export function parseNodeFiles(node: string, output: string): NodeFile[] {
  const files: NodeFile[] = []
  for (const line of output.split('\n')) {
    const [, path, base64 = ''] = LINE.exec(line) ?? []
    if (path !== undefined) files.push({node, path, base64})
  }

  return files
}

/**
 * Removes the corosync key and any passwords from the nodes' system files, before they are stored at an unencrypted
 * destination.
 */
export function withoutSecrets(files: readonly NodeFile[]): NodeFile[] {
  return files
    .filter(({path}) => path !== COROSYNC_KEY)
    .map((file) => {
      const text = Buffer.from(file.base64, 'base64').toString('latin1').replaceAll(LOGINS, 'REMOVED')
      return {...file, base64: Buffer.from(text, 'latin1').toString('base64')}
    })
}
