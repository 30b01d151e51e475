import {defined} from '../../domain/defined.js'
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
