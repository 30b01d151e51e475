import type {TestRecord} from '../../domain/restore-test/recorded.js'
import {NodeInfoRepository} from '../../repositories/node/info.js'
import type {Pve} from '../../repositories/pve.js'
import {within} from '../operation/within.js'

const TIMEOUT_MS = 5000

/**
 * Tells a record which cluster its endpoints lead to. The ID is the fingerprint of the cluster's CA: every login may
 * read it, all nodes share it, and it outlasts their certificates. Never fails: without an answer, the last ID stays.
 */
export async function identifyCluster(pve: Pve, record: TestRecord | undefined, timeoutMs = TIMEOUT_MS): Promise<void> {
  if (record === undefined) return

  const certificates = await within(pve.repository(NodeInfoRepository).certificates('localhost'), timeoutMs).unwrapOr(
    [],
  )
  const id = certificates.find(({file}) => file === 'pve-root-ca.pem')?.fingerprint
  if (id !== undefined) record.setCluster(id)
}
