import {X509Certificate} from 'node:crypto'
import {isIP} from 'node:net'
import {ok, Result, safeTry, type ResultAsync} from 'neverthrow'
import {trustedCas} from '../../../cli/connect.js'
import type {ContextSettings} from '../../../config/configuration.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {nodeEndpoint} from '../../../domain/shell/node-endpoint.js'
import {normalizeFingerprint} from '../../../domain/text/fingerprint.js'
import {ClusterRepository} from '../../../repositories/cluster/cluster.js'
import {NodeInfoRepository} from '../../../repositories/node/info.js'
import type {Pve} from '../../../repositories/pve.js'
import type {DeployedContainer} from './container.js'

/** The addresses at which the container connects to the API, and how it verifies them. */
type ApiRoute = Pick<ContextSettings, 'endpoints' | 'trust'>

interface Candidate {
  readonly url: string
  /** As the existing login knows it. It is never read from the address itself. */
  readonly fingerprint: string | undefined
  /** True if the login trusts CAs, and these verify the address. */
  readonly hasCa: boolean
}

/**
 * Tries the addresses of the login and of the nodes from the container, because those of the login may belong to a VPN
 * or tunnel. Fails like `chooseRoute`, or if the cluster or the container cannot be asked.
 */
export function findApiRoute(
  pve: Pve,
  login: ApiRoute,
  inside: Pick<DeployedContainer, 'reaches'>,
  warn?: (text: string) => void,
): ResultAsync<ApiRoute, Failure> {
  return safeTry(async function* () {
    const candidates = yield* candidatesOf(pve, login)
    const answering: Candidate[] = []
    for (const candidate of candidates) if (yield* inside.reaches(candidate.url)) answering.push(candidate)

    const route = yield* chooseRoute(login, candidates, answering)
    if (route.trust.kind !== login.trust.kind) {
      warn?.(
        `the container cannot reach ${login.endpoints.join(', ')}, so it trusts the fingerprint of ${route.endpoints[0]}. Deploy again whenever that node's certificate is renewed`,
      )
    }

    return ok(route)
  })
}

/** Puts the answering addresses first. Fails with `unreachable` if none of them can be verified. */
function chooseRoute(
  {trust}: ApiRoute,
  candidates: readonly Candidate[],
  answering: readonly Candidate[],
): Result<ApiRoute, Failure> {
  const ordered = [...answering, ...candidates]
  // A CA outlasts renewed certificates, so it stays wherever it works. Listing an address that it does not verify would
  // make that address unusable, whereas the container learns an unlisted one together with its fingerprint.
  if (answering.some(({hasCa}) => hasCa)) return ok({endpoints: urlsOf(ordered.filter(({hasCa}) => hasCa)), trust})

  // A context's fingerprint is that of its first endpoint, which then reports those of the others.
  const first = answering.find(({fingerprint}) => fingerprint !== undefined)
  if (first?.fingerprint !== undefined) {
    return ok({endpoints: urlsOf([first, ...ordered]), trust: {kind: 'pin', fingerprint: first.fingerprint}})
  }

  const tried = urlsOf(candidates).join(', ')
  return fail('unreachable', `the autopilot's container cannot connect to the Proxmox VE API; it tried ${tried}`, {
    hint: "Check the container's bridge, VLAN and gateway, and the firewall of the nodes. Then run the same command again",
  })
}

function urlsOf(candidates: readonly Candidate[]): string[] {
  return [...new Set(candidates.map(({url}) => url))]
}

function candidatesOf(pve: Pve, {endpoints, trust}: ApiRoute): ResultAsync<Candidate[], Failure> {
  return safeTry(async function* () {
    const {members} = yield* pve.repository(ClusterRepository).status()
    const known = pve.connection.endpoints.list()
    const cas = trustedCas(trust)?.toString()
    const candidates: Candidate[] = endpoints.map((url) => ({
      url,
      fingerprint: known.find((endpoint) => endpoint.url === url)?.fingerprint,
      hasCa: trust.kind !== 'pin',
    }))
    for (const {ip, node, online} of members) {
      if (ip === undefined || isIP(ip) === 0) continue

      const url = nodeEndpoint(ip, known[0]?.url)
      if (url === undefined || endpoints.includes(url)) continue

      // Without its certificate, a node is listed but never comes first.
      const pem = online ? await pve.repository(NodeInfoRepository).servedCertificate(node).unwrapOr('') : ''
      const [certificate] = certificatesIn(pem)
      const hasCa = cas !== undefined && isIssuedFor(ip, certificate, cas)
      candidates.push({url, fingerprint: normalizeFingerprint(certificate?.fingerprint256 ?? ''), hasCa})
    }

    return ok(candidates)
  })
}

/** True if the certificate lists the address, and one of the CAs has signed it directly. */
function isIssuedFor(ip: string, certificate: X509Certificate | undefined, cas: string): boolean {
  if (certificate?.checkIP(ip) === undefined) return false
  return certificatesIn(cas).some((ca) => certificate.issuer === ca.subject && certificate.verify(ca.publicKey))
}

function certificatesIn(pem: string): X509Certificate[] {
  const parse = Result.fromThrowable((block: string) => new X509Certificate(block))
  const blocks = pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? []
  return blocks.flatMap((block) => parse(block).unwrapOr([]))
}
