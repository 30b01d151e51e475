import type {Document} from 'yaml'
import {defined} from '../../domain/defined.js'
import type {RawCommon, RawHypervisor} from './schema.js'

/** The top-level keys of a config file after the shorthand `hypervisor_host` has been merged into `hypervisor`. */
export type LongForm = Omit<RawCommon, 'hypervisor' | 'hypervisor_host'> & {readonly hypervisor?: RawHypervisor}

/** Expands the config shorthands `hypervisor: proxmox` and `hypervisor_host` to a full `hypervisor` section. */
export function expandHypervisor({hypervisor, hypervisor_host: host, ...others}: RawCommon): LongForm {
  if (hypervisor === undefined && host === undefined) return others
  return {...others, hypervisor: {...(typeof hypervisor === 'object' && hypervisor), ...defined({host})}}
}

/** Only `autopilot init` reads these settings. Afterwards the Proxmox storage has its own login to the backup server. */
const UNUSED_PASSWORDS = ['', '_command', '_env', '_file'].map((form) => `backup.proxmox_backup_server.password${form}`)

/** Prepares a config file for another machine: removes the local paths, and replaces the address and login of the cluster. */
export function replaceMachineSettings(document: Document, hypervisor: RawHypervisor): void {
  const pathsOf = (...keys: string[]) =>
    keys
      .flatMap((key) => [key, `global.${key}`])
      .map((key) => key.split('.'))
      .filter((path) => document.hasIn(path))
  const [first] = pathsOf('hypervisor', 'hypervisor_host')
  if (first !== undefined) document.setIn([...first.slice(0, -1), 'hypervisor'], hypervisor)

  for (const path of pathsOf('hypervisor_host', 'state_dir', 'log_file', ...UNUSED_PASSWORDS)) document.deleteIn(path)
}
