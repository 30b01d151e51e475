import {ok, okAsync, ResultAsync, safeTry} from 'neverthrow'
import {fail, failure, type Failure} from '../../../domain/failure.js'
import {nodeNotFound} from '../../../domain/node/node.js'
import {listType, settingField, TEXT, textWhere} from '../../../domain/resource/fields.js'
import {NODE_FIREWALL} from '../../../domain/resource/firewall/format.js'
import type {Change, Resource} from '../../../domain/resource/resource.js'
import {settingsFrom, splitList} from '../../../domain/resource/settings.js'
import {homelab, prose, runOn} from '../../../domain/text/advice.js'
import {isTimeZone} from '../../../domain/time/zone.js'
import {EntryRepository, type EntryRequest} from '../../../repositories/entry.js'
import type {ClusterReader} from '../../../repositories/resource/reader.js'
import {matchPath, removal} from '../entry-resource.js'
import type {Assessment, ResourceListing, Refusal, ResourceKind} from '../kind.js'

/** The API has one parameter for each DNS server, and closes gaps between them. They form the one setting `nameserver`. */
const SERVERS = ['dns1', 'dns2', 'dns3']
const DNS_KEYS = ['nameserver', 'search']
const CONFIG = 'PUT /nodes/{node}/config'

/** The settings of a node itself: `/dns`, `/time` and `/config`. */
export const NODE_KIND: ResourceKind = {
  kind: 'node',
  noun: 'node',
  folder: 'nodes',
  fields: {
    name: {
      schema: textWhere((text) => /^[a-z\d][a-z\d-]*$/i.test(text), 'write a name like pve1'),
      description: 'Name of the node. It must be a member of the cluster.',
    },
    description: settingField('description', TEXT, 'Notes about the node.'),
    dnsServers: settingField('nameserver', listType(' '), 'IP addresses of up to three DNS servers, in order.'),
    searchDomain: settingField('search', TEXT, 'DNS search domain, e.g. home.arpa.'),
    timeZone: settingField('timezone', TEXT, 'Time zone, e.g. Europe/Vienna.'),
    wakeOnLan: settingField('wakeonlan', TEXT, 'MAC address for Wake-on-LAN.'),
  },
  nested: NODE_FIREWALL,
  list: listNodes,
  read,
  comparer(reader) {
    const parameters = reader.api.parameters(CONFIG)
    return okAsync((key, value = '') =>
      // Nodes are only ever updated. An explicit default must count as a difference, or it would not be copied to
      // another cluster.
      key === 'nameserver' ? [...new Set(splitList(value))].join(' ') : parameters.canonical(key, value),
    )
  },
  assess: (change, {reader}) => assess(change, reader),
  write: (change, {reader}) =>
    safeTry(async function* () {
      for (const request of requestsFor(change, reader)) {
        yield* reader.pve.repository(EntryRepository).sendRequest(`change the node ${change.id}`, request)
      }

      return ok(undefined)
    }),
  touchedBy: ({path}) => ['config', 'dns', 'time'].flatMap((end) => matchPath(`/nodes/{node}/${end}`, path) ?? []),
}

/**
 * All members of the cluster, including those that are offline. Every login sees all of them. Fails only if the API
 * request fails.
 */
export function listNodes(reader: ClusterReader): ResultAsync<ResourceListing, Failure> {
  return reader.rows('/nodes').map((rows) => ({ids: rows.map(({node}) => String(node)), gaps: []}))
}

/**
 * True if the node is a member of the cluster. Fails with `node-offline` for an offline member, because a request to it
 * would only fail after a long wait. Passes on the failures of API requests.
 */
export function isMember(reader: ClusterReader, node: string): ResultAsync<boolean, Failure> {
  return reader.rows('/nodes').andThen((rows) => {
    const row = rows.find((candidate) => candidate['node'] === node)
    if (row?.['status'] !== 'offline') return ok(row !== undefined)
    return fail('node-offline', `node ${node} is offline`, {hint: prose`See: ${homelab`proxmox node list`}`})
  })
}

/** Returns the refusal for a change on a node that is not in the cluster. Fails only if the nodes cannot be listed. */
export function missingNode(reader: ClusterReader, node: string): ResultAsync<Assessment, Failure> {
  return listNodes(reader).map(({ids}) => {
    const nodes = ids.map((id) => ({node: id}))
    return {refusals: [{failure: nodeNotFound(node, nodes)}]}
  })
}

function read(reader: ClusterReader, id: string): ResultAsync<Resource | undefined, Failure> {
  return safeTry(async function* () {
    if (!(yield* isMember(reader, id))) return ok(undefined)

    const get = (end: string) => reader.object(`/nodes/${id}/${end}`)
    const [{digest, ...config}, dns, time] = yield* ResultAsync.combine([get('config'), get('dns'), get('time')])
    const nameserver = SERVERS.flatMap((key) => dns[key] ?? []).join(' ')
    return ok({
      kind: 'node',
      id,
      identity: {name: id},
      settings: settingsFrom({...config, nameserver, search: dns['search'], timezone: time['timezone']}, () => true),
      ...(typeof digest === 'string' && {digest}),
    })
  })
}

function assess(change: Change, reader: ClusterReader): ResultAsync<Assessment, Failure> {
  const {action, id, keys, settings} = change
  if (action === 'create') return missingNode(reader, id)
  if (action === 'delete') {
    const hint = prose`Remove "absent". To remove the node from the cluster, run on another node: ${runOn('node')`pvecm delnode ${id}`}`
    return okAsync({refusals: [{failure: failure('refused', 'a node cannot be deleted', {hint})}]})
  }

  const requests = requestsFor(change, reader).filter(({path}) => !path.endsWith('/time'))
  const errors = requests.flatMap((request) => reader.api.errors(request))
  if (splitList(settings['nameserver']).length > SERVERS.length) {
    errors.push(['nameserver', 'a node has at most three DNS servers'])
  }

  // `Intl` also accepts offsets and names in lower case, which the server does not.
  const zone = String(settings['timezone'] ?? '')
  if (keys.includes('timezone') && !(/^[A-Z][\w+-]*(\/[A-Z][\w+-]*)*$/.test(zone) && isTimeZone(zone))) {
    errors.push(['timezone', 'must be the name of a time zone, such as Europe/Vienna or UTC'])
  }

  const refusals = errors.map(([key, reason]): Refusal => ({
    key: SERVERS.includes(key) ? 'nameserver' : key,
    failure: failure('invalid-parameter', reason),
  }))
  return okAsync({refusals, warnings: requests.flatMap((request) => reader.api.warnings(request))})
}

function requestsFor({id, keys, present, settings}: Change, reader: ClusterReader): EntryRequest[] {
  const requests: EntryRequest[] = []
  const put = (end: string, parameters: EntryRequest['parameters']) =>
    requests.push({method: 'put', path: `/nodes/${id}/${end}`, parameters})

  const configKeys = keys.filter((key) => key !== 'timezone' && !DNS_KEYS.includes(key))
  if (configKeys.length > 0) {
    const removed = configKeys.filter((key) => settings[key] === undefined)
    put('config', {
      ...Object.fromEntries(Object.entries(settings).filter(([key]) => configKeys.includes(key))),
      ...removal(removed, reader.api.parameters(CONFIG)),
      ...(present?.digest !== undefined && {digest: present.digest}),
    })
  }

  // The server writes resolv.conf from the request alone, so unchanged values are sent too.
  if (keys.some((key) => DNS_KEYS.includes(key))) {
    const servers = splitList(settings['nameserver']).slice(0, SERVERS.length)
    const numbered = Object.fromEntries(servers.map((address, index) => [`dns${index + 1}`, address]))
    put('dns', {search: settings['search'] ?? '', ...numbered})
  }

  if (keys.includes('timezone')) put('time', {timezone: settings['timezone'] ?? ''})
  return requests
}
