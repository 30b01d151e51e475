import type {ResultAsync} from 'neverthrow'
import * as z from 'zod/mini'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import type {HistorySpan} from '../../domain/guest/current-status.js'
import type {
  NodeCertificate,
  NodeService,
  NodeUpdate,
  NodeUsagePoint,
  PackageSource,
  Subscription,
} from '../../domain/node/info.js'
import type {PackageSources} from '../../domain/node/package-sources.js'
import {
  asFlag,
  asNumber,
  asRounded,
  asText,
  records,
  requestAndParse,
  requestChange,
  requestRecord,
  requestRows,
  requestTask,
  type Fields,
} from '../reply.js'
import {Repository} from '../repository.js'

const sourceFiles = z.looseObject({
  files: z.array(z.looseObject({path: z.string(), repositories: records})),
  'standard-repos': z.optional(records),
})
const logLines = z.array(z.looseObject({t: z.string()}))

export interface SyslogFilter {
  readonly since?: string
  readonly until?: string
  readonly service?: string
  /** Maximum number of lines, starting at `start`. */
  readonly limit: number
  readonly start: number
}

/** Services, logs, packages and certificates of a node: `/nodes/{node}/…`. Needs Sys.Audit on the node, and Sys.Syslog for the logs. */
export class NodeInfoRepository extends Repository {
  /** `GET /nodes/{node}/services` */
  services(node: string): ResultAsync<NodeService[], Failure> {
    return requestRows(`list the services of node ${node}`, () => this.at(node).services.$get()).map((rows) =>
      rows.map((row) =>
        defined({
          service: asText(row.service) ?? asText(row.name) ?? '',
          description: asText(row.desc),
          state: asText(row.state) ?? 'unknown',
          activeState: asText(row['active-state']),
          unitState: asText(row['unit-state']),
        }),
      ),
    )
  }

  /** `GET /nodes/{node}/syslog`. Times are in the node's time zone. */
  syslog(node: string, filter: SyslogFilter): ResultAsync<string[], Failure> {
    return requestAndParse(
      `read the system log of node ${node}`,
      () => this.at(node).syslog.$get(defined({...filter})),
      logLines,
    ).map((lines) => lines.map(({t}) => t))
  }

  /** The last lines of the log; `GET /nodes/{node}/journal`. The first and last line of the response are cursors, not log lines. */
  lastLog(node: string, lines: number): ResultAsync<string[], Failure> {
    return requestAndParse(
      `read the system log of node ${node}`,
      () => this.at(node).journal.$get({lastentries: lines}),
      z.array(z.string()),
    ).map((reported) => reported.slice(1, -1))
  }

  /** Available updates, as of the last refresh; `GET /nodes/{node}/apt/update` (needs Sys.Audit, before 9.3 Sys.Modify). */
  updates(node: string): ResultAsync<NodeUpdate[], Failure> {
    return requestRows(`list the updates of node ${node}`, () => this.at(node).apt.update.$get()).map((rows) =>
      rows.map((row) =>
        defined({
          node,
          package: asText(row.Package) ?? '',
          title: asText(row.Title),
          installedVersion: asText(row.OldVersion),
          version: asText(row.Version) ?? '',
          origin: asText(row.Origin),
          section: asText(row.Section),
          priority: asText(row.Priority),
        }),
      ),
    )
  }

  /** Updates the package database; task type `aptupdate`. `POST /nodes/{node}/apt/update` */
  refreshUpdates(node: string): ResultAsync<string, Failure> {
    return requestTask(`check for updates on node ${node}`, () => this.at(node).apt.update.$post({}))
  }

  /** The node's APT repositories; `GET /nodes/{node}/apt/repositories`. */
  packageSources(node: string): ResultAsync<PackageSources, Failure> {
    return requestAndParse(
      `list the repositories of node ${node}`,
      () => this.at(node).apt.repositories.$get(),
      sourceFiles,
    ).map(({files, 'standard-repos': standard = []}) => ({
      sources: files.flatMap(({path, repositories}) =>
        repositories.map((row, index) => ({
          path,
          index,
          enabled: asFlag(row.Enabled),
          urls: Array.isArray(row.URIs) ? row.URIs.map(String) : [],
        })),
      ),
      standard: new Map(standard.map(({handle, status}) => [String(handle), asFlag(status)])),
    }))
  }

  /** Adds a standard APT repository, or enables it if it is already configured; `PUT /nodes/{node}/apt/repositories`. */
  enableRepository(node: string, handle: string): ResultAsync<unknown, Failure> {
    const request = () => this.at(node).apt.repositories.$put({handle})
    return requestChange(`enable the ${handle} repository on node ${node}`, request)
  }

  /** Disables an APT repository; `POST /nodes/{node}/apt/repositories`. */
  disableRepository(node: string, {index, path}: PackageSource): ResultAsync<unknown, Failure> {
    const request = () => this.at(node).apt.repositories.$post({path, index, enabled: false})
    return requestChange(`disable a repository in ${path} on node ${node}`, request)
  }

  /** `GET /nodes/{node}/certificates/info` */
  certificates(node: string): ResultAsync<NodeCertificate[], Failure> {
    return requestRows(`list the certificates of node ${node}`, () => this.at(node).certificates.info.$get()).map(
      (rows) => rows.map((row) => certificateFrom(node, row)),
    )
  }

  /** The certificate of the node's API as PEM, or an empty string. pveproxy prefers a custom one to the node's own. */
  servedCertificate(node: string): ResultAsync<string, Failure> {
    return requestRows(`read the certificate of node ${node}`, () => this.at(node).certificates.info.$get()).map(
      (rows) => {
        const pemOf = (file: string) => asText(rows.find(({filename}) => filename === file)?.pem)
        return pemOf('pveproxy-ssl.pem') ?? pemOf('pve-ssl.pem') ?? ''
      },
    )
  }

  /** `GET /nodes/{node}/subscription`, open to every login. */
  subscription(node: string): ResultAsync<Subscription, Failure> {
    return requestRecord(`read the subscription of node ${node}`, () => this.at(node).subscription.$get()).map((row) =>
      defined({
        node,
        status: asText(row.status) ?? 'unknown',
        level: asText(row.level),
        productName: asText(row.productname),
        message: asText(row.message),
        nextDueDate: asText(row.nextduedate),
        serverId: asText(row.serverid),
        sockets: asNumber(row.sockets),
      }),
    )
  }

  /** Average usage, oldest first. Gaps have a time, but no values. `GET /nodes/{node}/rrddata` */
  history(node: string, span: HistorySpan): ResultAsync<NodeUsagePoint[], Failure> {
    return requestRows(`read the history of node ${node}`, () =>
      this.at(node).rrddata.$get({timeframe: span, cf: 'AVERAGE'}),
    ).map((rows) =>
      rows
        .filter((row) => asNumber(row.time) !== undefined)
        .map((row) => pointFrom(row))
        .sort((a, b) => (a.time < b.time ? -1 : 1)),
    )
  }

  private at(node: string) {
    return this.api.nodes.$(node)
  }
}

function certificateFrom(node: string, row: Fields): NodeCertificate {
  const date = (value: unknown): string | undefined => {
    const seconds = asNumber(value)
    return seconds === undefined ? undefined : new Date(seconds * 1000).toISOString()
  }

  return defined({
    node,
    file: asText(row.filename) ?? '',
    subject: asText(row.subject),
    issuer: asText(row.issuer),
    names: Array.isArray(row.san) ? row.san.map(String) : undefined,
    fingerprint: asText(row.fingerprint),
    notBefore: date(row.notbefore),
    notAfter: date(row.notafter),
    keyType: asText(row['public-key-type']),
    keyBits: asNumber(row['public-key-bits']),
  })
}

function pointFrom(row: Fields): NodeUsagePoint {
  return defined({
    time: new Date((asNumber(row.time) ?? 0) * 1000).toISOString(),
    cpuUsage: asNumber(row.cpu),
    ioWait: asNumber(row.iowait),
    loadAverage: asNumber(row.loadavg),
    memoryUsedBytes: asRounded(row.memused),
    swapUsedBytes: asRounded(row.swapused),
    rootUsedBytes: asRounded(row.rootused),
    netInBytesPerSecond: asRounded(row.netin),
    netOutBytesPerSecond: asRounded(row.netout),
  })
}
