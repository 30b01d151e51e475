import type {Routes} from '../../kernel/call.js'
import {die} from '../../kernel/pve-error.js'

/** Ceph is not installed on simulated nodes, so every request fails like on a real node without it. */
const notInstalled = (): never => die('binary not installed: /usr/bin/ceph-mon')

export const clusterCephRoutes: Routes = {
  'GET /cluster/ceph/flags': notInstalled,
  'GET /cluster/ceph/flags/{flag}': notInstalled,
  'GET /cluster/ceph/metadata': notInstalled,
  'GET /cluster/ceph/status': notInstalled,
  'POST /cluster/ceph/restart-bulk': notInstalled,
  'PUT /cluster/ceph/flags': notInstalled,
  'PUT /cluster/ceph/flags/{flag}': notInstalled,
}
