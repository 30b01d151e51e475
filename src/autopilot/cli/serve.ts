import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {domainToASCII} from 'node:url'
import {Flags, type Interfaces} from '@oclif/core'
import {CommandError} from '../../cli/command-error.js'
import {textFlag} from '../../cli/flags.js'
import {failure} from '../../domain/failure.js'
import type {Prose} from '../../domain/text/advice.js'
import {THEME_STYLE} from '../../domain/text/theme.js'
import {NO_CHANNEL} from '../core/settings/notification.js'
import type {AutopilotSettings} from '../core/settings/settings.js'

/** Matches `127.0.0.1:8417` and `[::1]:8417`. */
const ADDRESS = /^(?:\[(.+)\]|(.+)):(\d{1,5})$/
const LOOPBACK = /^(?:localhost|127(?:\.\d+){3}|::1)$/i

/** File name of the dashboard's self-signed certificate in the state folder. */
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
    // Browsers and certificates spell international names in Punycode.
    parse: async (name) => domainToASCII(name) || name,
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
export function usesTls(flags: {listen: string; tls?: boolean | undefined; 'tls-cert'?: string | undefined}): boolean {
  const isOnNetwork = !LOOPBACK.test(listenAddressOf(flags.listen).host)
  return flags['tls-cert'] !== undefined || (flags.tls ?? isOnNetwork)
}

/** Splits the value of `--listen` into host and port. */
export function listenAddressOf(listen: string): {readonly host: string; readonly port: number} {
  const [, bracketed, plain = '', port] = ADDRESS.exec(listen) ?? []
  return {host: bracketed ?? plain, port: Number(port)}
}

/** Matches the network interfaces of local containers and VMs, whose addresses other devices cannot reach. */
const VIRTUAL_INTERFACE = /^(?:br-|cni|docker|lxc|podman|veth|virbr)/

/**
 * Returns the host names or IP addresses at which other devices can reach the dashboard.
 * @param host the address from `--listen`
 * @param names the names from `--host`
 */
export function reachableHosts(host: string, names: readonly string[], interfaces = os.networkInterfaces()): string[] {
  if (host !== '0.0.0.0' && host !== '::') return [host]
  if (names.length > 0) return [...names]

  const outer = Object.entries(interfaces).flatMap(([name, all = []]) => (VIRTUAL_INTERFACE.test(name) ? [] : all))
  // Skip link-local IPv6 addresses (fe80:…), which work only with an interface name.
  const usable = outer.filter(({address, family, internal}) =>
    family === 'IPv4' ? !internal : host === '::' && !internal && !address.startsWith('fe80'),
  )
  return usable.length === 0 ? ['localhost'] : usable.map(({address}) => address)
}

/** Returns the host names that the dashboard accepts in requests. The first one is the address that it listens on. */
export function allowedHosts(flags: ServeFlags, {dashboardUrl = ''}: {readonly dashboardUrl?: string}): string[] {
  // Always accept the host name in the `dashboard.url` setting, because alerts and login links point to that URL.
  const configured = URL.canParse(dashboardUrl) ? [new URL(dashboardUrl).hostname.replaceAll(/[[\]]/g, '')] : []
  return [listenAddressOf(flags.listen).host, 'localhost', ...(flags.host ?? []), ...configured]
}

/** Returns the base URLs, without a trailing slash, at which browsers reach a dashboard that listens at `serverUrl`. */
export function dashboardUrls(serverUrl: string, flags: ServeFlags): string[] {
  return reachableHosts(listenAddressOf(flags.listen).host, flags.host ?? []).map((name) => {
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
  return {script: asset('script.js'), style: THEME_STYLE + asset('style.css')}
}

/** Returns the warnings about the config file that the daemon prints when it starts. */
export function startWarnings({channels, warnings}: AutopilotSettings): readonly Prose[] {
  return channels.length === 0 ? [NO_CHANNEL, ...warnings] : warnings
}
