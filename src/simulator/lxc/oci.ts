import {defined} from '../../domain/defined.js'
import {parseVariables} from '../../domain/guest-config/variables.js'
import type {GuestConfig} from '../kernel/state.js'
import type {ImageConfig} from '../storage/registry.js'
import {printNetwork} from './mount-points.js'

/** The options that an OCI image sets. They replace those of the request (docs/proxmox/files.md, "OCI images"). */
export function ociOptions(requested: GuestConfig, image: ImageConfig): GuestConfig {
  const {entrypoint, env = [], stopSignal = 'SIGTERM', user, workdir} = image
  const raw = defined({
    'lxc.init.uid': user?.uid,
    'lxc.init.gid': user?.gid,
    'lxc.init.groups': user?.groups,
    'lxc.init.cwd': workdir,
    'lxc.signal.halt': stopSignal,
  })
  // The interfaces already have MAC addresses, so no new ones are generated.
  const nics = Object.entries(requested)
    .filter(([key]) => /^net\d+$/.test(key))
    .map(([key, value]) => [key, printNetwork(`${value},host-managed=1`, () => '')])

  return {
    cmode: 'console',
    ...defined({entrypoint}),
    ...(env.length > 0 && {env: env.join('\0')}),
    ...Object.fromEntries([...nics, ['lxc', Object.entries(raw)]]),
  }
}

/** The console output of a program that exits at once; undefined if it runs. Existing databases are not simulated. */
export function startupError(config: GuestConfig): string | undefined {
  if (config['entrypoint'] !== 'docker-entrypoint.sh postgres') return undefined

  const variables = parseVariables(config['env'])
  const hasPassword = variables.get('POSTGRES_PASSWORD') || variables.get('POSTGRES_PASSWORD_FILE')
  if (hasPassword || variables.get('POSTGRES_HOST_AUTH_METHOD') === 'trust') return undefined

  return [
    'Error: Database is uninitialized and superuser password is not specified.',
    '       You must specify POSTGRES_PASSWORD to a non-empty value for the superuser.',
    '',
  ].join('\r\n')
}
