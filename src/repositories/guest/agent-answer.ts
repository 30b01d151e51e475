import {compact} from '../../domain/compact.js'
import {defined} from '../../domain/defined.js'
import type {AgentReplies, AgentQuery, TrimmedPath} from '../../domain/shell/agent-answers.js'
import {asRecord} from '../../domain/unknown-value.js'
import {asFlag, asNumber, asText, type Fields} from '../reply.js'

type Readers = {readonly [Question in AgentQuery]: (result: unknown) => AgentReplies[Question]}

/** Parsers for the agent's replies. Agents of some operating systems omit values. */
export const READERS: Readers = {
  'get-fsinfo': (result) =>
    rowsOf(result).map((row) =>
      defined({
        name: asText(row.name) ?? '',
        mountpoint: asText(row.mountpoint) ?? '',
        type: asText(row.type) ?? '',
        totalBytes: asNumber(row['total-bytes']),
        usedBytes: asNumber(row['used-bytes']),
        disks: compact(rowsOf(row.disk).map((disk) => asText(disk.dev))),
      }),
    ),
  'get-host-name': (result) => ({hostname: asText(asRecord(result)['host-name']) ?? ''}),
  'get-osinfo': (result) => {
    const row = asRecord(result)
    return defined({
      id: asText(row.id),
      name: asText(row.name),
      prettyName: asText(row['pretty-name']),
      version: asText(row.version),
      versionId: asText(row['version-id']),
      variant: asText(row.variant),
      machine: asText(row.machine),
      kernelRelease: asText(row['kernel-release']),
      kernelVersion: asText(row['kernel-version']),
    })
  },
  // The agent returns nanoseconds.
  'get-time': (result) => ({timeMs: Math.round((asNumber(result) ?? 0) / 1e6)}),
  'get-timezone': (result) => {
    const row = asRecord(result)
    return defined({zone: asText(row.zone), offsetSeconds: asNumber(row.offset) ?? 0})
  },
  'get-users': (result) =>
    rowsOf(result).map((row) => {
      const seconds = asNumber(row['login-time'])
      return defined({
        user: asText(row.user) ?? '',
        domain: asText(row.domain),
        loginTime: seconds === undefined ? undefined : new Date(Math.round(seconds * 1000)).toISOString(),
      })
    }),
  'get-vcpus': (result) =>
    rowsOf(result).map((row) => ({
      id: asNumber(row['logical-id']) ?? 0,
      online: asFlag(row.online),
      canOffline: asFlag(row['can-offline']),
    })),
  info: (result) => {
    const row = asRecord(result)
    const commands = rowsOf(row.supported_commands)
    const named = (enabled: boolean): string[] =>
      commands
        .filter((command) => asFlag(command.enabled) === enabled)
        .map((command) => (asText(command.name) ?? '').replace(/^guest-/, ''))
        .sort()
    return {version: asText(row.version) ?? '', enabled: named(true), disabled: named(false)}
  },
}

/** The results of `fstrim`, one for each file system. */
export function trimmedPaths(result: unknown): TrimmedPath[] {
  return rowsOf(asRecord(result).paths).map((row) =>
    defined({path: asText(row.path) ?? '', trimmedBytes: asNumber(row.trimmed), error: asText(row.error)}),
  )
}

/** A list of objects, or an empty list if it is missing. */
export function rowsOf(value: unknown): Fields[] {
  return Array.isArray(value) ? value.map((row) => asRecord(row)) : []
}
