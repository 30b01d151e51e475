import * as z from 'zod/mini'
import type {ConfigProblem} from '../../../config/problem.js'
import {defined} from '../../../domain/defined.js'
import {described, optional, titled} from '../../../domain/described.js'
import {failAsync} from '../../../domain/failure.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {secretOf, type ConfigContext} from '../../core/config-context.js'
import {SECRET_SOURCES, secretKeys, text, certificateFingerprint} from '../../core/settings/fields.js'
import {esxiUrl, type EsxiBackupMode, type EsxiHost, type EsxiVmSettings} from './settings.js'

export const esxiHostSchema = z.strictObject({
  name: described(
    z.string().check(z.regex(/^[A-Za-z0-9][\w.-]*$/)),
    'Unique name of the ESXi host. Use this name in the `esxi_host` setting of a service and with `status --lost`.',
  ),
  address: described(
    titled('HOST or HOST:PORT', z.string().check(z.refine((address) => esxiUrl(address) !== null))),
    'Host name or IP address of the ESXi host, optionally with a port. vCenter is not supported.',
  ),
  user: optional(text, 'User with which the autopilot logs in to the ESXi host.', 'root'),
  ...secretKeys('password', 'Password of the user on the ESXi host.'),
  fingerprint: optional(
    certificateFingerprint,
    'SHA-256 fingerprint of the TLS certificate of the ESXi host. Without `fingerprint`, a trusted authority must have signed the certificate.',
  ),
})

type RawEsxiHost = z.infer<typeof esxiHostSchema>

/** The config keys of a service of type `esxi`, as defined in `service.ts`. */
interface RawVm {
  readonly name: string
  readonly type: string
  readonly esxi_host?: string
  readonly vm?: string
  readonly uuid?: string
  readonly backup_mode?: EsxiBackupMode
  readonly restore_datastore?: string
}

export function esxiHostOf(raw: RawEsxiHost, reading: ConfigContext): EsxiHost {
  const {address, fingerprint, name, user = 'root'} = raw
  const password =
    secretOf(raw, 'password', reading) ?? (() => failAsync('config-invalid', `the ESXi host ${name} has no password`))
  return {name, address, user, password, ...defined({fingerprint})}
}

/**
 * Returns the ESXi VM settings of a service. Returns undefined for other service types, or if the host is not in
 * `esxi_hosts`.
 */
export function esxiVmOf(service: RawVm, hosts: readonly EsxiHost[]): EsxiVmSettings | undefined {
  const {
    backup_mode: backupMode = 'snapshot',
    name,
    restore_datastore: restoreDatastore,
    type,
    uuid,
    vm = name,
  } = service
  const host = type === 'esxi' ? hostFor(service, hosts) : undefined
  return host && {host, vm, backupMode, ...defined({uuid: uuid?.toLowerCase(), restoreDatastore})}
}

function hostFor<T extends {readonly name: string}>({esxi_host: wanted}: RawVm, hosts: readonly T[]): T | undefined {
  if (wanted === undefined) return hosts.length === 1 ? hosts[0] : undefined
  return hosts.find(({name}) => name === wanted)
}

/**
 * Validates `esxi_hosts` and the services that refer to them. The services may come from other files in `services.d`.
 */
export function esxiProblems(hosts: readonly RawEsxiHost[], services: readonly RawVm[]): Omit<ConfigProblem, 'file'>[] {
  const names = hosts.map(({name}) => name)
  const passwordKeys = ['password', ...SECRET_SOURCES.map((source) => `password_${source}`)]
  const problems: Omit<ConfigProblem, 'file'>[] = []
  for (const [index, host] of hosts.entries()) {
    if (names.indexOf(host.name) !== index) {
      problems.push({
        message: `there are two ESXi hosts named ${host.name}`,
        remedy: 'rename one of them in esxi_hosts',
      })
    }

    if (!passwordKeys.some((key) => key in host)) {
      problems.push({message: `the ESXi host ${host.name} has no password`, remedy: 'add password_file in esxi_hosts'})
    }
  }

  for (const service of services) {
    if (service.type !== 'esxi' || hostFor(service, hosts) !== undefined) continue

    const message =
      service.esxi_host === undefined
        ? `the esxi_host setting of ${service.name} is missing`
        : `the esxi_host setting of ${service.name} is ${service.esxi_host}, which is not in esxi_hosts`
    const remedy =
      names.length === 0
        ? prose`to add the host: ${homelab`autopilot init --host esxi:ADDRESS`}`
        : `use ${names.join(' or ')}`
    problems.push({message, remedy})
  }

  return problems
}
