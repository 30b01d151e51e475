import path from 'node:path'
import {parseIgnoreRule} from '../../domain/audit/ignore.js'
import type {CreationDefaults} from '../../domain/create/defaults.js'
import {defined} from '../../domain/defined.js'
import {parseChecksum} from '../../domain/file/image.js'
import {parseVmidSpan} from '../../domain/guest/vmid.js'
import type {SshSettings} from '../../domain/shell/ssh-command.js'
import type {CloudImage} from '../../domain/template/image-catalog.js'
import {normalizeEndpoint, normalizeFingerprint} from '../../domain/text/fingerprint.js'
import {Secret} from '../../domain/text/secret.js'
import {parseSize, type SizeUnit} from '../../domain/text/size.js'
import {splitCommand} from '../../domain/text/split-command.js'
import type {ContextSettings, FileSettings, Login, MachineClass, SecretSource, TrustSetting} from '../configuration.js'
import {expandHome} from '../locations.js'
import type {RawConfiguration, RawContext, RawCreation, RawImage} from './schema.js'

export interface Folders {
  /** The configuration file; relative paths start at its folder. */
  readonly file: string
  /** Home directory, for `~/`. */
  readonly home: string
}

/** Normalizes the content of a valid file: lists are lists, sizes are bytes, paths are absolute. */
export function settingsOf(raw: RawConfiguration, folders: Folders): FileSettings {
  return {
    ...(raw.currentContext !== undefined && {currentContext: raw.currentContext}),
    ...(raw.defaults !== undefined && {defaults: creationOf(raw.defaults)}),
    ...(raw.nodes !== undefined && {nodes: mapValues(raw.nodes, creationOf)}),
    contexts: mapValues(raw.contexts ?? {}, (context, name) => contextOf(name, context, folders)),
    machineClasses: mapValues(raw.machineClasses ?? {}, (machine): MachineClass => {
      const {count, image, node, spread, template} = machine
      return {...creationOf(machine), ...defined({template, image, node, count, spread})}
    }),
    ...(raw.images !== undefined && {images: mapValues(raw.images, (image, name) => imageOf(name, image))}),
  }
}

function imageOf(name: string, raw: RawImage): CloudImage {
  const digest = parseChecksum(raw.checksum ?? '')
  return {
    name,
    title: raw.title ?? name,
    url: raw.url,
    checksum: digest.isOk() ? {kind: 'value', checksum: digest.value} : {kind: 'list', url: raw.checksumUrl ?? ''},
    osType: raw.osType ?? 'l26',
    ...defined({user: raw.user, cpu: raw.cpu, firmware: raw.firmware, hasAgent: raw.hasAgent}),
  }
}

function contextOf(name: string, raw: RawContext, folders: Folders): ContextSettings {
  const login = loginOf(raw, folders)
  return {
    name,
    file: folders.file,
    endpoints: listOf(raw.endpoints).map((endpoint) => normalizeEndpoint(endpoint) ?? endpoint),
    trust: trustOf(raw, folders),
    ...(login !== undefined && {login}),
    defaults: creationOf(raw.defaults ?? {}),
    nodes: mapValues(raw.nodes ?? {}, creationOf),
    ...(raw.audit?.ignore !== undefined && {
      auditIgnore: raw.audit.ignore.flatMap((text) => parseIgnoreRule(text).unwrapOr([])),
    }),
    ...(raw.placement?.memoryCeiling !== undefined && {memoryCeiling: raw.placement.memoryCeiling / 100}),
    ...(raw.ssh !== undefined && {ssh: sshOf(raw.ssh, folders)}),
  }
}

function sshOf({user, port, identityFile, hosts, jump}: NonNullable<RawContext['ssh']>, folders: Folders): SshSettings {
  const key = identityFile === undefined ? undefined : absolute(identityFile, folders)
  return defined({user, port, identityFile: key, hosts, jump})
}

function trustOf(raw: RawContext, folders: Folders): TrustSetting {
  if (raw.fingerprint !== undefined) {
    return {kind: 'pin', fingerprint: normalizeFingerprint(raw.fingerprint) ?? raw.fingerprint}
  }

  return raw.caFile === undefined ? {kind: 'system'} : {kind: 'ca', file: absolute(raw.caFile, folders)}
}

function loginOf(raw: RawContext, folders: Folders): Login | undefined {
  if (raw.token !== undefined) {
    const {id, secret, secretCommand, secretEnv, secretFile} = raw.token
    const source = sourceOf({value: secret, command: secretCommand, env: secretEnv, file: secretFile}, folders)
    return source && {kind: 'token', id, secret: source}
  }

  if (raw.user === undefined) return undefined

  const {password, passwordCommand, passwordEnv, passwordFile} = raw
  const source = sourceOf({value: password, command: passwordCommand, env: passwordEnv, file: passwordFile}, folders)
  return {kind: 'password', username: raw.user, ...(source !== undefined && {password: source})}
}

interface RawSource {
  readonly value: string | undefined
  readonly file: string | undefined
  readonly env: string | undefined
  readonly command: string[] | string | undefined
}

export function sourceOf({command, env, file, value}: RawSource, folders: Folders): SecretSource | undefined {
  if (value !== undefined) return {kind: 'value', value: new Secret(value)}
  if (file !== undefined) return {kind: 'file', path: absolute(file, folders)}
  if (env !== undefined) return {kind: 'env', variable: env}
  if (command === undefined) return undefined
  return {kind: 'command', argv: typeof command === 'string' ? (splitCommand(command) ?? []) : command}
}

function creationOf({bridge, cores, diskSize, memory, pool, storage, tags, vmids}: RawCreation): CreationDefaults {
  return defined({
    cores,
    memoryBytes: bytesOf(memory, 'MiB'),
    diskBytes: bytesOf(diskSize, 'GiB'),
    bridge,
    storage,
    pool,
    tags,
    vmids: vmids === undefined ? undefined : parseVmidSpan(vmids).unwrapOr(undefined),
  })
}

function bytesOf(value: number | string | undefined, unit: SizeUnit): number | undefined {
  return value === undefined ? undefined : parseSize(String(value), {unit}).unwrapOr(0)
}

export function absolute(file: string, folders: Folders): string {
  return path.resolve(path.dirname(folders.file), expandHome(file, folders.home))
}

function listOf(value: string[] | string): string[] {
  return typeof value === 'string' ? [value] : value
}

function mapValues<T, U>(fields: Readonly<Record<string, T>>, map: (value: T, key: string) => U): Record<string, U> {
  return Object.fromEntries(Object.entries(fields).map(([key, value]) => [key, map(value, key)]))
}
