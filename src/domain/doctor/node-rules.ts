import {hasPrivilege, type Permissions} from '../access/permissions.js'
import type {ClusterStatus} from '../cluster/resources.js'
import {keepsQuorum, type QuorumDevice} from '../cluster/votes.js'
import {guestNameOrId, type Guest} from '../guest.js'
import {
  CLOCK_TOLERANCE_SECONDS,
  isDown,
  type NodeCertificate,
  type NodeDetails,
  type NodeService,
  type NodeTime,
  type PackageSource,
  type Subscription,
} from '../node/info.js'
import type {ClusterNode} from '../node/node.js'
import {isEnterprise} from '../node/package-sources.js'
import {homelab, runOn, type Advice} from '../text/advice.js'
import {naturalOrder} from '../text/natural-order.js'
import {CLOCK_TOLERANCE_MS} from '../time/clock.js'
import {formatDuration} from '../time/duration.js'
import {formatTimeWithZone} from '../time/format.js'
import {type Diagnosis} from './finding.js'

interface NodeServices {
  readonly node: string
  readonly services: readonly NodeService[]
}

/**
 * Returns the local command that runs a shell line on a node. Without a node, it runs on the server that answers API
 * requests.
 */
export type OnNode = (line: string, node?: string) => Advice

/** Nodes that are offline, and nodes that are online, but do not answer. */
export function nodeFindings(
  nodes: readonly Pick<ClusterNode, 'node' | 'status'>[],
  guests: readonly Pick<Guest, 'name' | 'node' | 'vmid'>[],
  silent: ReadonlyMap<string, string>,
  onNode: OnNode,
): Diagnosis[] {
  return nodes.flatMap(({node, status}): Diagnosis[] => {
    const own = guests
      .filter((guest) => guest.node === node)
      .sort((a, b) => a.vmid - b.vmid)
      .map(guestNameOrId)
    const evidence = own.length === 0 ? 'no guests on it' : `guests on it: ${own.join(', ')}`
    if (status === 'offline') {
      return [
        {
          code: 'node-offline',
          severity: 'problem',
          subject: node,
          message: 'offline',
          evidence,
          fix: homelab`proxmox node wake ${node}`,
        },
      ]
    }

    const reason = silent.get(node)
    return reason === undefined
      ? []
      : [
          {
            code: 'node-silent',
            severity: 'problem',
            subject: node,
            message: 'online, but its API does not answer',
            evidence: reason,
            fix: onNode('systemctl restart pvedaemon pveproxy', node),
          },
        ]
  })
}

/** Reports a cluster that has no quorum, or would lose quorum if one node failed. */
export function quorumFindings(
  {cluster, members}: ClusterStatus,
  votes: ReadonlyMap<string, number>,
  device: QuorumDevice | undefined,
): Diagnosis[] {
  if (cluster === undefined) return []

  const subject = cluster.name
  const off = members.filter(({online}) => !online).map(({node}) => node)
  const {all, left} = keepsQuorum(members, '', votes, device)
  const evidence = `${left} of ${all} votes, ${Math.floor(all / 2) + 1} needed`
  const wake = off[0] === undefined ? {} : {fix: homelab`proxmox node wake ${off[0]}`}
  if (!cluster.quorate) {
    return [
      {
        code: 'quorum-lost',
        severity: 'problem',
        subject,
        message: 'no quorum: guests cannot be started or changed',
        evidence,
        ...wake,
      },
    ]
  }

  const found: Diagnosis[] = []
  if (device?.connected === false) {
    const host = device.host?.replace(/:\d+$/, '')
    found.push({
      code: 'quorum-device-offline',
      severity: 'warning',
      subject,
      message: 'quorum device not connected',
      evidence: `${host ?? 'host unknown'}: ${device.state}`,
      ...(host !== undefined && {
        fix: runOn('this-computer')`ssh -t root@${host} ${'systemctl restart corosync-qnetd'}`,
      }),
    })
  }

  const vital = members.filter(({node, online}) => online && !keepsQuorum(members, node, votes, device).keeps)
  if (vital.length > 0) {
    found.push({
      code: 'quorum-at-risk',
      severity: off.length > 0 ? 'warning' : 'notice',
      subject,
      part: vital.map(({node}) => node).join(', '),
      message: `quorum is lost if ${vital.map(({node}) => node).join(' or ')} fails`,
      evidence: members.length === 2 && device === undefined ? `${evidence}; a quorum device adds a vote` : evidence,
      ...wake,
    })
  }

  return found
}

/** Both values are in seconds. */
interface MeasuredClock {
  readonly offset: number
  readonly uncertainty: number
}

function clocksAgree(a: MeasuredClock, b: MeasuredClock): boolean {
  return Math.abs(a.offset - b.offset) <= CLOCK_TOLERANCE_SECONDS + a.uncertainty + b.uncertainty
}

/** Nodes whose clock differs from most others, or all nodes if they differ from this machine. */
export function clockFindings(times: readonly NodeTime[]): Diagnosis[] {
  const clocks = times.flatMap(({clockOffsetSeconds: offset, clockUncertaintySeconds: uncertainty = 0, node}) =>
    offset === undefined ? [] : [{node, offset, uncertainty}],
  )
  const agreeing = (clock: MeasuredClock) => clocks.filter((other) => clocksAgree(clock, other)).length
  // An uncertain clock agrees with all others, so it is a poor reference.
  const [right] = [...clocks].sort(
    (a, b) => a.uncertainty - b.uncertainty || agreeing(b) - agreeing(a) || Math.abs(a.offset) - Math.abs(b.offset),
  )
  if (right === undefined) return []

  const evidence = clocks.map(({node, offset}) => `${node} ${offset > 0 ? '+' : ''}${offset} s`).join(', ')
  const wrong = clocks.filter((clock) => !clocksAgree(clock, right))
  if (wrong.length > 0) {
    return wrong.map(({node, offset}) => ({
      code: 'clock-wrong',
      severity: 'warning',
      subject: node,
      message: `clock is ${apart(offset - right.offset)} ${right.node}`,
      evidence,
      fix: chronyRestartCommand(node),
    }))
  }

  if ((Math.abs(right.offset) - right.uncertainty) * 1000 <= CLOCK_TOLERANCE_MS) return []
  // If several nodes agree, their time is taken as correct.
  return clocks.length === 1
    ? [
        {
          code: 'clock-wrong',
          severity: 'warning',
          subject: right.node,
          message: `clock is ${apart(right.offset)} this machine`,
          evidence,
          fix: chronyRestartCommand(right.node),
        },
      ]
    : [
        {
          code: 'clock-wrong',
          severity: 'warning',
          subject: 'this machine',
          message: `clock is ${apart(-right.offset)} the nodes`,
          evidence,
        },
      ]
}

function apart(seconds: number): string {
  return `${formatDuration(Math.abs(seconds))} ${seconds > 0 ? 'ahead of' : 'behind'}`
}

/** Returns the command that restarts chrony. Chrony steps the clock at startup, but only slews it afterwards. */
function chronyRestartCommand(node: string): Advice {
  return homelab`proxmox api post /nodes/${node}/services/chrony/restart --wait`
}

export function serviceFindings(nodes: readonly NodeServices[], standalone: boolean): Diagnosis[] {
  return nodes.flatMap(({node, services}) =>
    services
      .filter((unit) => isDown(unit, standalone))
      .map(({description, service, state}) => ({
        code: 'service-stopped',
        severity: /^(?:pve|corosync)/.test(service) ? 'problem' : 'warning',
        subject: node,
        part: service,
        message: `service ${service} is not running`,
        evidence: description === undefined ? state : `${state}: ${description}`,
        fix: homelab`proxmox api post /nodes/${node}/services/${service}/start --wait`,
      })),
  )
}

/** Nodes with an older version than others. */
export function versionFindings(nodes: readonly Pick<NodeDetails, 'node' | 'version'>[], onNode: OnNode): Diagnosis[] {
  const known: {node: string; version: string}[] = []
  for (const {node, version} of nodes) {
    if (version !== undefined) known.push({node, version})
  }

  const newest = [...known].sort((a, b) => naturalOrder(b.version, a.version))[0]
  if (newest === undefined) return []

  return known
    .filter(({version}) => version !== newest.version)
    .map(({node, version}) => {
      const major = majorOf(version)
      return {
        code: 'node-outdated',
        severity: 'warning',
        subject: node,
        message: `older than ${newest.node}: Proxmox VE ${version}, not ${newest.version}`,
        evidence: 'guests may fail to migrate to it',
        // The next major version has a checklist, and is not installed by an upgrade.
        fix: onNode(major < majorOf(newest.version) ? checklistOf(major) : 'apt update && apt full-upgrade', node),
      }
    })
}

/**
 * The months in which the support of major releases has ended, from the FAQ of the Proxmox VE manual. A release is added
 * once its month has passed, so no clock decides this.
 */
const END_OF_SUPPORT: ReadonlyMap<number, string> = new Map([
  [6, 'September 2022'],
  [7, 'July 2024'],
  [8, 'August 2026'],
])

/** Nodes with a release that gets no more security updates. */
export function supportFindings(nodes: readonly Pick<NodeDetails, 'node' | 'version'>[], onNode: OnNode): Diagnosis[] {
  return nodes.flatMap(({node, version = ''}): Diagnosis[] => {
    const major = majorOf(version)
    const end = END_OF_SUPPORT.get(major)
    if (end === undefined) return []
    return [
      {
        code: 'node-unsupported',
        severity: 'warning',
        subject: node,
        message: `Proxmox VE ${major} gets no more security updates`,
        evidence: `its support ended in ${end}; its checklist prepares the upgrade to ${major + 1}`,
        fix: onNode(checklistOf(major), node),
      },
    ]
  })
}

function majorOf(version: string): number {
  return Number(version.split('.', 1)[0])
}

/** The program of Proxmox VE that checks a node for the next major release. */
function checklistOf(major: number): string {
  return `pve${major}to${major + 1} --full`
}

interface NodeSources {
  readonly node: string
  readonly sources: readonly PackageSource[]
  readonly subscription?: Pick<Subscription, 'status'>
}

/** Finds nodes that use an enterprise repository without a subscription. Package updates fail on these nodes. */
export function updateFindings(all: readonly NodeSources[]): Diagnosis[] {
  const nodes = all
    .filter(({subscription}) => subscription !== undefined && !/^(?:active|new)$/.test(subscription.status))
    .filter(({sources}) => sources.some((source) => isEnterprise(source)))
    .map(({node}) => node)
  if (nodes.length === 0) return []
  return [
    {
      code: 'subscription-missing',
      severity: 'warning',
      subject: nodes.join(', '),
      message: 'package repository needs a subscription',
      evidence: 'apt cannot use the Proxmox VE enterprise repository',
      fix: homelab`proxmox node no-subscription ${nodes}`,
    },
  ]
}

/**
 * Certificates with fewer days left were not renewed automatically: Proxmox VE renews its own ones two weeks before they expire,
 * and those of ACME a month before.
 */
const RENEWAL_DAYS = 14
const DAY_MS = 24 * 60 * 60 * 1000
const OWN = 'pve-ssl.pem'

export function certificateFindings(
  certificates: readonly NodeCertificate[],
  nowMs: number,
  onNode: OnNode,
): Diagnosis[] {
  return certificates.flatMap(({file, issuer = '', node, notAfter}): Diagnosis[] => {
    const days = Math.floor((Date.parse(notAfter ?? '') - nowMs) / DAY_MS)
    if (notAfter === undefined || days >= RENEWAL_DAYS) return []

    const fix = certificateFix({file, issuer, node}, onNode)
    return [
      {
        code: days < 0 ? 'certificate-expired' : 'certificate-expiring',
        severity: days < 0 ? 'problem' : 'warning',
        subject: node,
        message: days < 0 ? `certificate expired ${-days}d ago` : `certificate expires in ${days}d`,
        evidence: `${file}, valid until ${formatTimeWithZone(notAfter)}`,
        fix,
      },
    ]
  })
}

function certificateFix({file, issuer = '', node}: Pick<NodeCertificate, 'file' | 'issuer' | 'node'>, onNode: OnNode) {
  if (file === OWN) return onNode('pvecm updatecerts --force && systemctl restart pveproxy', node)

  const isAcme = /Let's Encrypt|ZeroSSL|Buypass|Google Trust/.test(issuer)
  if (isAcme) return homelab`proxmox api put /nodes/${node}/certificates/acme/certificate --wait`
  return homelab`proxmox api delete /nodes/${node}/certificates/custom -d restart=1`
}

/** True if lists of backups and disks are complete: Proxmox VE leaves out what the login may not use. */
export function seesVolumes(permissions: Permissions): boolean {
  return (
    hasPrivilege(permissions, '/storage/*', 'Datastore.Allocate') ||
    (hasPrivilege(permissions, '/storage/*', 'Datastore.Audit') &&
      hasPrivilege(permissions, '/storage/*', 'Datastore.AllocateSpace') &&
      hasPrivilege(permissions, '/vms/*', 'VM.Backup') &&
      hasPrivilege(permissions, '/vms/*', 'VM.Config.Disk'))
  )
}

/** True if the list of guests is complete. */
export function seesGuests(permissions: Permissions): boolean {
  return hasPrivilege(permissions, '/vms/*', 'VM.Audit')
}

/** True if the list of storages is complete. */
export function seesStorages(permissions: Permissions): boolean {
  return (
    hasPrivilege(permissions, '/storage/*', 'Datastore.Audit') ||
    hasPrivilege(permissions, '/storage/*', 'Datastore.Allocate')
  )
}

/** Privileges that a user or API token lacks for these checks. */
export function permissionFindings(login: string, permissions: Permissions, onNode: OnNode): Diagnosis[] {
  const missing = [
    ...(hasPrivilege(permissions, '/', 'Sys.Audit') ? [] : ['Sys.Audit on /']),
    ...(seesGuests(permissions) ? [] : ['VM.Audit on /vms']),
    ...(seesVolumes(permissions) ? [] : ['Datastore.Allocate on /storage']),
  ]
  if (missing.length === 0) return []

  const none = Object.keys(permissions).length === 0
  // A token with privilege separation also needs the privileges of its user.
  const [user = ''] = login.split('!')
  const grant = [
    'pveum acl modify / --roles PVEAuditor,PVEDatastoreAdmin',
    ...(user === 'root@pam' ? [] : [`--users ${user}`]),
    ...(user === login ? [] : [`--tokens ${login}`]),
  ]
  return [
    {
      code: 'permissions-missing',
      severity: none ? 'problem' : 'warning',
      subject: login,
      message: none ? 'no permissions' : 'some checks need more permissions',
      evidence: `missing: ${missing.join(', ')}`,
      fix: onNode(grant.join(' ')),
      unchecked: true,
    },
  ]
}
