import {err, ok, Result} from 'neverthrow'
import {fail, failure, type Failure} from '../failure.js'
import {parseCidr, parseIp, type Cidr, type IpFamily} from '../text/ip-address.js'
import {formatPropertyString, parsePropertyString} from '../text/property-string.js'
import {staleGateways} from './gateway.js'

/**
 * Requested cloud-init settings of a VM. Absent values are not changed. The password is not included, because it is a secret: it
 * is sent separately as `cipassword`.
 */
export interface CloudInitSpec {
  readonly user?: string
  /** Public SSH keys, one per line, checked with `parsePublicKeys`. They replace the existing ones. */
  readonly sshKeys?: readonly string[]
  /** `192.0.2.5/24` or `dhcp` for the first NIC, `net1=192.0.2.5/24` for another one. A gateway can follow: `…,gw=192.0.2.1`. */
  readonly ip?: readonly string[]
  /** Gateway of the NIC in `ip`, if that has a single entry; otherwise of the first NIC. */
  readonly gateway?: string
  /** Like `ip`, with `auto` for SLAAC. */
  readonly ip6?: readonly string[]
  readonly gateway6?: string
  readonly dns?: readonly string[]
  readonly searchDomain?: string
  /** Custom files, e.g. `user=local:snippets/x.yml`; the kinds are user, network, meta and vendor. */
  readonly custom?: readonly string[]
  /** Upgrade packages at the first boot; Proxmox VE 8 and later. */
  readonly upgrade?: boolean
}

/** The existing values of `ipconfigN` and `cicustom`, whose other parts are kept. */
export type CloudInitBefore = Readonly<Record<string, unknown>>

const CUSTOM_KINDS = ['meta', 'network', 'user', 'vendor']
const FAMILIES = {
  4: {address: 'ip', gateway: 'gw', flag: '--ip', gatewayFlag: '--gateway', words: ['dhcp'], example: '192.0.2.5/24'},
  6: {
    address: 'ip6',
    gateway: 'gw6',
    flag: '--ip6',
    gatewayFlag: '--gateway6',
    words: ['dhcp', 'auto'],
    example: '2001:db8::5/64',
  },
} as const

/**
 * The VM options for these settings: `ciuser`, `sshkeys`, `ipconfigN`, `nameserver`, `searchdomain`, `cicustom`, `ciupgrade`.
 * `sshkeys` is already percent-encoded (docs/proxmox/guests.md, "Cloud-init").
 * @param before the VM's configuration; empty for a new VM
 * @returns a `usage` failure that names the flag and the value
 */
export function cloudInitValues(
  spec: CloudInitSpec,
  before: CloudInitBefore = {},
): Result<Record<string, string>, Failure> {
  return Result.combine([
    userValue(spec.user),
    spec.sshKeys === undefined
      ? ok<Record<string, string>, Failure>({})
      : encodeSshKeys(spec.sshKeys).map((sshkeys) => ({sshkeys})),
    addressValues(spec, before),
    nameserverValue(spec.dns),
    searchValue(spec.searchDomain),
    customValue(spec.custom, before),
    ok<Record<string, string>, Failure>(spec.upgrade === undefined ? {} : {ciupgrade: spec.upgrade ? '1' : '0'}),
  ]).map((parts) => Object.assign({}, ...parts) as Record<string, string>)
}

/** The requested addresses in CIDR notation, without their NIC and gateway. */
export function staticAddresses({ip = [], ip6 = []}: CloudInitSpec): string[] {
  return [...ip, ...ip6].flatMap((text) => text.split(/[,=]/)).filter((part) => part.includes('/'))
}

/** Characters that are not allowed in YAML. */
const UNPRINTABLE = /[\p{Cc}\p{Cs}\uFEFF\uFFFE\uFFFF]/gu

/**
 * Encodes keys for `sshkeys`: percent-encoded, with %20 for a space (docs/proxmox/guests.md, "Cloud-init"). Proxmox VE
 * copies each line unquoted into the guest's YAML user-data, where `: ` and ` #` have a special meaning. These are
 * removed from key comments. Fails with `usage` if they occur in a key's options, which cannot be changed safely.
 */
export function encodeSshKeys(keys: readonly string[]): Result<string, Failure> {
  const lines = keys.map((key): Result<string, Failure> => {
    // The data of every key starts with the length of its type's name.
    const [, meaning = key, comment = ''] = /^(.*?\sAAAA[\d+/=A-Za-z]+)(.*)$/s.exec(key.trim()) ?? []
    if (/:\s|\s#/.test(meaning)) {
      return fail('usage', 'the options of an SSH key contain ": " or " #", which would break the cloud-init data', {
        hint: 'Leave out the options before this key',
        details: {field: 'sshkeys'},
      })
    }

    const words = comment.split(/\s+/).map((word) => word.replace(UNPRINTABLE, '').replace(/^#+|(?<!:):+$/g, ''))
    return ok([...meaning.split(/\s+/), ...words].filter((word) => word !== '').join(' '))
  })
  return Result.combine(lines).map((safe) => encodeURIComponent(safe.join('\n')))
}

/** The keys in a `sshkeys` value. Text that is not percent-encoded is returned unchanged. */
export function decodeSshKeys(value: string): string {
  return Result.fromThrowable(decodeURIComponent)(value).unwrapOr(value).trimEnd()
}

/** Key of the VM's cloud-init drive, e.g. `ide2`; undefined if there is none. */
export function cloudInitDrive(config: Readonly<Record<string, unknown>>): string | undefined {
  return Object.keys(config).find(
    (key) => /^(?:ide|sata|scsi)\d+$/.test(key) && /^[^,]*[:/-]cloudinit(?:\.\w+)?(?:,|$)/.test(textOf(config[key])),
  )
}

type Values = Result<Record<string, string>, Failure>

function userValue(user: string | undefined): Values {
  if (user === undefined) return ok({})
  return /^[^\s:]+$/.test(user)
    ? ok({ciuser: user})
    : err(wrong('--user', user, 'Use a user name without spaces and colons'))
}

function nameserverValue(dns: readonly string[] | undefined): Values {
  if (dns === undefined) return ok({})

  const servers = dns.flatMap((text) => text.split(/[\s,;]+/)).filter((text) => text !== '')
  const bad = servers.find((server) => parseIp(server) === undefined)
  return bad === undefined && servers.length > 0
    ? ok({nameserver: servers.join(' ')})
    : err(wrong('--dns', bad ?? dns.join(','), 'Use the addresses of DNS servers, separated by commas: 192.0.2.53'))
}

function searchValue(domain: string | undefined): Values {
  if (domain === undefined) return ok({})
  return /^[\da-z](?:[\d.a-z-]*[\da-z])?(?:[ ,][\da-z](?:[\d.a-z-]*[\da-z])?)*$/i.test(domain)
    ? ok({searchdomain: domain.replaceAll(',', ' ')})
    : err(wrong('--search', domain, 'Use a domain name, e.g. lab.example'))
}

function customValue(custom: readonly string[] | undefined, before: CloudInitBefore): Values {
  if (custom === undefined) return ok({})

  const kinds = parsePropertyString(textOf(before.cicustom))
  for (const part of custom.flatMap((text) => text.split(','))) {
    const [, kind = '', volume = ''] = /^([a-z]+)=(.+)$/.exec(part) ?? []
    if (!CUSTOM_KINDS.includes(kind)) {
      return err(
        wrong('--cicustom', part, `Use KIND=VOLUME; kinds are ${CUSTOM_KINDS.join(', ')}: user=local:snippets/web.yml`),
      )
    }

    if (!/^[a-z][\w.-]*:snippets\/[^,\s]+$/i.test(volume)) {
      return err(wrong('--cicustom', part, 'The file must be on a storage with snippets: user=local:snippets/web.yml'))
    }

    kinds.set(kind, volume)
  }

  return ok({cicustom: formatPropertyString(kinds)})
}

/** The requested address and gateway of one NIC. */
interface AddressFilter {
  readonly nic: number
  readonly address?: string
  readonly gateway?: string
}

function addressValues(spec: CloudInitSpec, before: CloudInitBefore): Values {
  return Result.combine([
    wishesFor(4, spec.ip ?? [], spec.gateway),
    wishesFor(6, spec.ip6 ?? [], spec.gateway6),
  ]).andThen(([four, six]) => {
    const configs = new Map<number, Map<string, string>>()
    for (const [family, requests] of [
      [4, four],
      [6, six],
    ] as const) {
      for (const request of requests) {
        const now = configs.get(request.nic) ?? parsePropertyString(textOf(before[`ipconfig${request.nic}`]))
        const changed = applyRequest(now, request, family)
        if (changed.isErr()) return err(changed.error)

        configs.set(request.nic, changed.value)
      }
    }

    return ok(Object.fromEntries([...configs].map(([nic, parts]) => [`ipconfig${nic}`, formatPropertyString(parts)])))
  })
}

function wishesFor(
  family: IpFamily,
  texts: readonly string[],
  gateway: string | undefined,
): Result<AddressFilter[], Failure> {
  const {flag, gatewayFlag} = FAMILIES[family]
  return Result.combine(texts.map((text) => readRequest(family, text))).andThen((requests) => {
    if (new Set(requests.map(({nic}) => nic)).size < requests.length) {
      return fail('usage', `${flag} names the same network card twice`, {
        hint: `Add the network card: ${flag} net1=…`,
      })
    }

    if (gateway === undefined) return ok(requests)

    const [first, second] = requests
    if (second !== undefined || first?.gateway !== undefined) {
      return fail('usage', `it is not clear which network card ${gatewayFlag} is for`, {
        hint: `Add the gateway to its address: ${flag} net0=${FAMILIES[family].example},${FAMILIES[family].gateway}=…`,
      })
    }

    return ok([{nic: 0, ...first, gateway}])
  })
}

function readRequest(family: IpFamily, text: string): Result<AddressFilter, Failure> {
  const {address: key, gateway: gatewayKey, flag, words, example} = FAMILIES[family]
  const [, nic, rest = ''] = /^(?:net(\d+)=)?(.*)$/s.exec(text.trim()) ?? []
  const parts = parsePropertyString(rest, {defaultKey: key})
  const address = parts.get(key)
  const gateway = parts.get('gw') ?? parts.get(gatewayKey)
  const unknown = [...parts.keys()].find((name) => name !== key && name !== 'gw' && name !== gatewayKey)
  const hint = `Use an address with prefix, e.g. ${example}, or ${words.join(' or ')}; for another NIC net1=…, with a gateway …,gw=ADDRESS`
  if (unknown !== undefined || address === undefined || Number(nic ?? 0) > 31) return err(wrong(flag, text, hint))
  if (!(words as readonly string[]).includes(address) && interfaceOf(address)?.family !== family) {
    return err(wrong(flag, text, hint))
  }

  return ok({nic: Number(nic ?? 0), address, ...(gateway !== undefined && {gateway})})
}

/** Changes the address of a NIC. Without a new gateway, `staleGateways` decides whether the existing one stays. */
function applyRequest(
  now: ReadonlyMap<string, string>,
  request: AddressFilter,
  family: IpFamily,
): Result<Map<string, string>, Failure> {
  const {address: key, gateway: gatewayKey, flag, gatewayFlag, example} = FAMILIES[family]
  const parts = new Map(now)
  if (request.address !== undefined) parts.set(key, request.address)

  if (request.gateway === undefined) {
    for (const stale of staleGateways(now, new Map([[key, request.address]]))) parts.delete(stale)
    return ok(parts)
  }

  const gateway = parseIp(request.gateway)
  if (gateway?.family !== family) {
    return err(
      wrong(
        gatewayFlag,
        request.gateway,
        `Use an IPv${family} address without prefix: ${example.replace(/5\/\d+$/, '1')}`,
      ),
    )
  }

  const own = interfaceOf(parts.get(key) ?? '')
  if (own === undefined) {
    return fail('usage', `the gateway ${request.gateway} needs a static address`, {
      hint: `Give the address too: ${flag} ${example}`,
      details: {field: gatewayFlag, value: request.gateway},
    })
  }

  if (own.value.toString() === gateway.value.toString()) {
    return err(wrong(gatewayFlag, request.gateway, 'This is the address of the guest; use that of the router'))
  }

  parts.set(gatewayKey, request.gateway)
  return ok(parts)
}

/** Parses an address with its prefix length, which cloud-init requires. */
function interfaceOf(text: string): Cidr | undefined {
  return text.includes('/') ? parseCidr(text) : undefined
}

function wrong(field: string, value: string, hint: string): Failure {
  return failure('usage', `${field}: invalid value "${value}"`, {hint, details: {field, value}})
}

function textOf(value: unknown): string {
  return typeof value === 'string' ? value : ''
}
