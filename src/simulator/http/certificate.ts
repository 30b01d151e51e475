import {existsSync, mkdirSync, readFileSync, renameSync, writeFileSync} from 'node:fs'
import {join} from 'node:path'
import {selfSignedCertificate, type Certificate} from '../../domain/access/certificate.js'
import {SIMULATOR_ORGANIZATION} from '../../domain/shell/simulator-identity.js'

/** The name for the cluster's CA, which no node can have. The CA only identifies the cluster, and signs nothing. */
export const CLUSTER_CA = 'root_ca'

/** Creates a self-signed certificate for a node's name and the loopback addresses. */
export function makeCertificate(node: string): Promise<Certificate> {
  if (node === CLUSTER_CA) {
    return selfSignedCertificate({subject: 'CN=Proxmox Virtual Environment', hosts: [], now: Date.now(), days: 3650})
  }

  const loopback = Array.from({length: 9}, (_, index) => `127.0.0.${index + 1}`)
  const subject = `CN=${node}, O=${SIMULATOR_ORGANIZATION}`
  return selfSignedCertificate({subject, hosts: [...loopback, 'localhost', node], now: Date.now(), days: 730})
}

/** The certificate of a node. With a directory, it is created once and then stored there; otherwise it is valid until the process ends. */
export async function loadCertificate(node: string, directory?: string): Promise<Certificate> {
  if (directory === undefined) return makeCertificate(node)

  const path = join(directory, `certificate-${node}.json`)
  if (existsSync(path)) return JSON.parse(readFileSync(path, 'utf8')) as Certificate

  const made = await makeCertificate(node)
  mkdirSync(directory, {recursive: true, mode: 0o700})
  writeFileSync(`${path}.tmp`, JSON.stringify(made), {mode: 0o600})
  renameSync(`${path}.tmp`, path)
  return made
}
