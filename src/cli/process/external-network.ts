import {resolveHost} from '../../proxmox/lookup.js'
import type {ExternalNetwork} from '../../repositories/pve.js'

/** Access to the network outside the cluster; passed in, because services do no I/O. */
export const externalNetwork: ExternalNetwork = {
  probe: {
    tcp: async (...target) => (await import('./network-probe.js')).networkProbe.tcp(...target),
    http: async (...target) => (await import('./network-probe.js')).networkProbe.http(...target),
  },
  images: {
    digest: async (...image) => (await import('./image-reader.js')).imageReader.digest(...image),
    head: async (...image) => (await import('./image-reader.js')).imageReader.head(...image),
    format: async (...image) => (await import('./image-reader.js')).imageReader.format(...image),
    open: async (...image) => (await import('./image-reader.js')).imageReader.open(...image),
  },
  resolve: resolveHost,
  fetchText: async (...source) => (await import('./fetch-text.js')).textFetcher()(...source),
}
