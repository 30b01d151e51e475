import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {Flags, type Interfaces} from '@oclif/core'

import {CommandError} from '../../cli/command-error.js'
import {textFlag} from '../../cli/flags.js'
import {failure} from '../../domain/failure.js'

/** Matches `127.0.0.1:8417` and `[::1]:8417`. */
const ADDRESS = /^(?:\[(.+)\]|(.+)):(\d{1,5})$/
const LOOPBACK = /^(?:localhost|127(?:\.\d+){3}|::1)$/i

/** The generated certificate, in the state folder. */
export const CERTIFICATE_FILE = 'dashboard-cert.pem'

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
  tls: Flags.boolean({
    allowNo: true,
    description:
      'Serve HTTPS. Default: on, unless --listen is a loopback address. Use --no-tls behind a reverse proxy.',
  }),
  'tls-cert': {
    ...textFlag(
      'Certificate chain for HTTPS, in PEM format. Default: a self-signed certificate. Overrides --no-tls.',
      'FILE',
    ),
    dependsOn: ['tls-key'],
  },
  'tls-key': {...textFlag('Private key for --tls-cert, in PEM format.', 'FILE'), dependsOn: ['tls-cert']},
}

export type ServeFlags = Interfaces.InferredFlags<typeof serveFlags>

/** True if the dashboard is served over HTTPS. */
export function usesTls(flags: ServeFlags): boolean {
  const isOnNetwork = !LOOPBACK.test(addressOf(flags.listen).host)
  return flags['tls-cert'] !== undefined || ((flags.tls as boolean | undefined) ?? isOnNetwork)
}

/** Returns the arguments that repeat these flags in another working directory. */
export function serveWords(flags: ServeFlags, cwd: string): string[] {
  const words = ['--listen', flags.listen, ...(flags.host ?? []).flatMap((name) => ['--host', name])]
  if (flags['read-only']) words.push('--read-only')
  if ((flags.tls as boolean | undefined) !== undefined) words.push(flags.tls ? '--tls' : '--no-tls')
  for (const name of ['tls-cert', 'tls-key'] as const) {
    const file = flags[name]
    if (file !== undefined) words.push(`--${name}`, path.resolve(cwd, file))
  }

  return words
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

/** Returns the host names that the dashboard accepts in requests. The first one is the address that it listens on. */
export function allowedHosts(flags: ServeFlags, {dashboardUrl = ''}: {readonly dashboardUrl?: string}): string[] {
  // Alerts and login links use `dashboard.url`, so its host must work without `--host`.
  const configured = URL.canParse(dashboardUrl) ? [new URL(dashboardUrl).hostname.replaceAll(/[[\]]/g, '')] : []
  return [addressOf(flags.listen).host, 'localhost', ...(flags.host ?? []), ...configured]
}

/** Returns the base URLs, without a trailing slash, at which browsers reach a dashboard that listens at `serverUrl`. */
export function dashboardUrls(serverUrl: string, flags: ServeFlags): string[] {
  return namesOf(addressOf(flags.listen).host, flags.host ?? []).map((name) => {
    const url = new URL(serverUrl)
    url.hostname = name.includes(':') ? `[${name}]` : name
    return url.origin
  })
}

/**
 * Reads the script and style sheet of the dashboard.
 * @param root installation folder of the program
 */
export function dashboardAssets(root: string): Readonly<Record<'script' | 'style', string>> {
  const asset = (name: string): string => fs.readFileSync(path.join(root, 'dist/dashboard', name), 'utf8')
  return {script: asset('script.js'), style: asset('style.css')}
}
