/** Tags and SSH keys are added to those that a clone inherits. Proxmox VE itself replaces the whole list. */

import {decodeSshKeys, type CloudInitSpec} from '../guest-config/cloud-init.js'
import {parseTags} from '../guest.js'
import type {CreationDefaults} from './defaults.js'

type Config = Readonly<Record<string, unknown>>

/** Puts the tags of the template before the requested ones. */
export function withInheritedTags(creation: CreationDefaults, config: Config): CreationDefaults {
  const {tags = []} = creation
  if (tags.length === 0) return creation

  const inherited = parseTags(String(config['tags'] ?? ''))
  return {...creation, tags: [...inherited, ...missingTags(tags, inherited)]}
}

/** Puts the SSH keys of the template before the requested ones. An inherited key keeps its options and comment. */
export function withInheritedKeys(cloudInit: CloudInitSpec, config: Config): CloudInitSpec {
  const {sshKeys = []} = cloudInit
  if (sshKeys.length === 0) return cloudInit

  const inherited = sshKeyLines(String(config['sshkeys'] ?? ''))
  return {...cloudInit, sshKeys: [...inherited, ...missingKeys(sshKeys, inherited)]}
}

/** Ignores case, as Proxmox VE does by default. */
export function missingTags(wanted: readonly string[], present: readonly string[]): string[] {
  return wanted.filter((tag) => !present.some((other) => other.toLowerCase() === tag.toLowerCase()))
}

/** Compares only the data of the keys. */
export function missingKeys(wanted: readonly string[], present: readonly string[]): string[] {
  const dataOf = (key: string): string => /\sAAAA[\d+/=A-Za-z]+/.exec(key)?.[0].trim() ?? key
  return wanted.filter((key) => !present.some((other) => dataOf(other) === dataOf(key)))
}

/** The keys in a `sshkeys` value. */
export function sshKeyLines(value: string): string[] {
  return decodeSshKeys(value)
    .split(/\r?\n/)
    .filter((line) => !/^\s*(?:#|$)/.test(line))
}
