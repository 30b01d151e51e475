import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {BOOT_PATHS, COROSYNC_KEY} from '../../../domain/shell/node-commands.js'
import {prose, runOn} from '../../../domain/text/advice.js'
import type {Programs} from '../../core/programs/program.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {fromFiles, type ServiceKind} from '../service-kind.js'
import {listedPaths, locatePaths, restorablePaths} from './paths.js'
import type {OnRedirected} from './redirection.js'
import {fileSettings} from './settings.js'

/** The configuration files needed to replace a Proxmox VE node with a fresh installation. */
const NODE_PATHS = ['/etc/pve', '/etc/network/interfaces', '/etc/hosts', '/etc/hostname']
/** The database behind /etc/pve. It must not be replaced on a running node. */
const DATABASE = '/var/lib/pve-cluster/config.db'
const OPTIONAL_PATHS = [...BOOT_PATHS, COROSYNC_KEY]
const OTHER_PATHS = ['/etc']

/** The service type for the system configuration of a host. */
export const host: ServiceKind = {
  type: 'host',
  description:
    'The system configuration of a host. Without `backup_paths`, the backup of a `host` service contains `/etc`. On a Proxmox VE node, the default backup of a `host` service contains `/etc/pve`, the cluster database, the network configuration, the host names, `fstab`, kernel options, modules, APT sources and the corosync key.',
  settings: fileSettings,
  system: {},
  ...fromFiles({
    paths: pathsOf,
    database: DATABASE,
    optionalPaths: OPTIONAL_PATHS,
    inPlaceWarning:
      'this restore also moves newer files out of the way, including the configuration of any package or user that was added after the backup; to restore only some files, use --path',
    async restorable(service, programs) {
      const paths = service.paths.length > 0 ? ok(service.paths) : await defaultPaths(service, programs)
      return paths.isErr() ? paths : restorablePaths(paths.value, service, programs)
    },
    async checkInPlace(service, programs) {
      const isNode = (await pathsOf(service, programs)).map((paths) => paths.includes(DATABASE)).unwrapOr(false)
      if (!isNode) return ok(undefined)
      return fail(
        'not-supported',
        `cannot restore ${service.name} in place: the running Proxmox VE node is using these files`,
        {
          hint: prose`Use --to DIR, and copy what you need. To replace all of /etc/pve: ${runOn('node')`systemctl stop pve-cluster`}, copy ${DATABASE}, and restart the node`,
        },
      )
    },
  }),
}

async function pathsOf(
  service: ServiceSettings,
  programs: Programs,
  onRedirected?: OnRedirected,
): Promise<Result<readonly string[], Failure>> {
  return service.paths.length > 0 ? listedPaths(service, programs, onRedirected) : defaultPaths(service, programs)
}

/** Returns the paths to back up for a host without `backup_paths`. */
async function defaultPaths(
  service: Pick<ServiceSettings, 'host'>,
  programs: Programs,
): Promise<Result<readonly string[], Failure>> {
  return (await locatePaths(['/etc/pve', ...OPTIONAL_PATHS], service.host, programs)).map(({missing}) =>
    missing.includes('/etc/pve')
      ? OTHER_PATHS
      : [...NODE_PATHS, DATABASE, ...OPTIONAL_PATHS.filter((file) => !missing.includes(file))],
  )
}
