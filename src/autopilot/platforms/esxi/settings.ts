import type {ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import type {Secret} from '../../../domain/text/secret.js'

// The platform adds its own settings, because the core does not import platforms.
declare module '../../core/settings/settings.js' {
  interface AutopilotSettings {
    readonly esxiHosts?: readonly EsxiHost[]
  }

  interface ServiceSettings {
    /** The VM and its ESXi host. Only for services of type `esxi`. */
    readonly esxi?: EsxiVmSettings
  }
}

/** An ESXi host, as listed under `esxi_hosts` in the config file. */
export interface EsxiHost {
  readonly name: string
  /** Address of the ESXi host, as `HOST` or `HOST:PORT`. */
  readonly address: string
  readonly user: string
  readonly password: () => ResultAsync<Secret, Failure>
  /**
   * SHA-256 fingerprint of the host's TLS certificate. If absent, a trusted authority must have signed the certificate.
   */
  readonly fingerprint?: string
}

export const ESXI_BACKUP_MODES = ['snapshot', 'quiesce', 'shutdown'] as const
export type EsxiBackupMode = (typeof ESXI_BACKUP_MODES)[number]

/** The VM of a service of type `esxi`. */
export interface EsxiVmSettings {
  readonly host: EsxiHost
  /** Name of the VM on the ESXi host. */
  readonly vm: string
  /** BIOS UUID of the VM in lower case. If set, the VM name is only used to choose between VMs with the same UUID. */
  readonly uuid?: string
  readonly backupMode: EsxiBackupMode
  /** ESXi datastore for restored VMs and test VMs. By default, each disk is restored to its original datastore. */
  readonly restoreDatastore?: string
}

/** Returns the URL of a host; null if the address is not `HOST` or `HOST:PORT`. */
export function esxiUrl(address: string): URL | null {
  return /^[^\s/@?#\\]+$/.test(address) ? URL.parse(`https://${address}`) : null
}

/** Returns the host name or IP address of a host, without the port. */
export function esxiHostname({address}: Pick<EsxiHost, 'address'>): string {
  return (esxiUrl(address)?.hostname ?? address).replaceAll(/^\[|\]$/g, '')
}
