import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {Flags} from '@oclif/core'

import {CommandError} from '../../cli/command-error.js'
import type {AppEnvironment} from '../../config/locations.js'
import {replaceFile} from '../../config/replace-file.js'
import {failure} from '../../domain/failure.js'

/** Matches `127.0.0.1:8417` and `[::1]:8417`. */
const ADDRESS = /^(?:\[(.+)\]|(.+)):(\d{1,5})$/
const TOKEN = /^[\w-]{43}$/

export const serveFlags = {
  listen: Flags.custom<string>({
    async parse(text) {
      if (Number(ADDRESS.exec(text)?.[3]) < 65_536) return text
      throw new CommandError(
        failure('usage', `--listen: invalid value "${text}"`, {hint: 'use ADDRESS:PORT, e.g. 127.0.0.1:8417'}),
      )
    },
  })({
    default: '127.0.0.1:8417',
    description: 'Address and port for the dashboard to listen on.',
    env: 'HOMELAB_AUTOPILOT_LISTEN',
    helpValue: 'ADDRESS:PORT',
  }),
  host: Flags.string({
    description: 'Allow access to the dashboard through this host name. Can be repeated.',
    helpValue: 'NAME',
    multiple: true,
  }),
  'read-only': Flags.boolean({description: 'Make the dashboard read-only.'}),
}

/** Splits the value of `--listen` into host and port. */
export function addressOf(listen: string): {readonly host: string; readonly port: number} {
  const [, bracketed, plain = '', port] = ADDRESS.exec(listen) ?? []
  return {host: bracketed ?? plain, port: Number(port)}
}

/** Networks of containers and virtual machines on this computer. Other devices cannot reach it there. */
const INNER = /^(?:br-|cni|docker|lxc|podman|veth|virbr)/

/**
 * Returns the names in the addresses of the dashboard, as other devices can use them.
 * @param host what it listens on
 * @param names names that were allowed for browsers
 */
export function namesOf(host: string, names: readonly string[], interfaces = os.networkInterfaces()): string[] {
  if (host !== '0.0.0.0' && host !== '::') return [host]
  if (names.length > 0) return [...names]
  const outer = Object.entries(interfaces).flatMap(([name, all = []]) => (INNER.test(name) ? [] : all))
  // Link-local addresses (fe80:…) work only together with the name of an interface.
  const usable = outer.filter(({address, family, internal}) =>
    family === 'IPv4' ? !internal : host === '::' && !internal && !address.startsWith('fe80'),
  )
  return usable.length === 0 ? ['localhost'] : usable.map(({address}) => address)
}

/**
 * Returns the token for the dashboard, which stays the same after a restart.
 * @param onUnsaved called if the token file cannot be used. The daemon still starts, because backups do not need the dashboard.
 */
export function readToken(
  file: string,
  {uid, unique}: Pick<AppEnvironment, 'uid' | 'unique'>,
  onUnsaved?: (problem: string) => void,
): string {
  const token = randomBytes(32).toString('base64url')
  try {
    // A token that other users can read, or have put there, is replaced.
    const {mode = 0, uid: owner} = fs.statSync(file, {throwIfNoEntry: false}) ?? {}
    const isOurs = owner !== undefined && (mode & 0o077) === 0 && owner === (uid ?? owner)
    const known = isOurs ? fs.readFileSync(file, 'utf8').trim() : ''
    if (TOKEN.test(known)) return known
    replaceFile(file, `${token}\n`, unique())
  } catch (error) {
    onUnsaved?.(`cannot save the dashboard token in ${file}: ${(error as Error).message}. Fix that and restart`)
  }

  return token
}

/**
 * Reads the script and style sheet of the dashboard.
 * @param root installation folder of the program
 */
export function dashboardAssets(root: string): Readonly<Record<'script' | 'style', string>> {
  const asset = (name: string): string => fs.readFileSync(path.join(root, 'dist/dashboard', name), 'utf8')
  return {script: asset('script.js'), style: asset('style.css')}
}
