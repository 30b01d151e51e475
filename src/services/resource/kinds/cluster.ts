import {okAsync, type ResultAsync} from 'neverthrow'
import type {Dictionary} from '../../../domain/dictionary.js'
import {DIRECTORY_MAPPING, METRIC_SERVER, PCI_MAPPING, USB_MAPPING} from '../../../domain/entry/cluster.js'
import type {EntryKind, Values} from '../../../domain/entry/kind.js'
import type {Failure} from '../../../domain/failure.js'
import {entryFields, listType, settingField, type Field} from '../../../domain/resource/fields.js'
import {MASK} from '../../../domain/resource/masks.js'
import type {Resource} from '../../../domain/resource/resource.js'
import {splitList, type Value} from '../../../domain/resource/settings.js'
import type {EntryRequest} from '../../../repositories/entry.js'
import type {ClusterReader} from '../../../repositories/resource/reader.js'
import type {ResourceListing, ResourceKind} from '../kind.js'
import {refuseDeletion} from './checks.js'
import {ConfigResource, listOnly} from './config-resource.js'

const ID = 'cluster'

const CLUSTER_OPTIONS: EntryKind = {
  noun: 'datacenter options',
  topic: 'cluster',
  path: '/cluster/options',
  id: 'id',
  isSingle: true,
  example: ID,
  fields: {
    description: {api: 'description', flag: 'Notes that the web interface shows for the datacenter.'},
    keyboard: {api: 'keyboard', flag: 'Default keyboard layout of VNC consoles, e.g. de.'},
    language: {api: 'language', flag: 'Default language of the web interface, e.g. en.'},
    emailFrom: {api: 'email_from', flag: 'Sender address of notifications.'},
    httpProxy: {api: 'http_proxy', flag: 'Proxy for downloads, e.g. http://ann:(secret)@proxy.lan:3128.'},
    macPrefix: {api: 'mac_prefix', flag: 'Prefix of generated MAC addresses.'},
    migration: {api: 'migration', flag: 'Migration settings, e.g. type=secure,network=10.0.0.0/24.'},
  },
}

const sortedTags = (tags: Value): string => splitList(tags).sort().join(';')

/** The datacenter options: one resource that always exists and has no name. */
class ClusterResource extends ConfigResource {
  declare readonly fields: Dictionary<Field>
  override readonly required = []

  constructor() {
    super(CLUSTER_OPTIONS, {
      kind: ID,
      // The datacenter options are only ever updated. An explicit default must count as a difference, or it would not
      // be copied to another cluster.
      inherits: true,
      folder: ID,
      methods: [`PUT ${CLUSTER_OPTIONS.path}`],
      readOnly: ['allowed-tags'],
      masks: {
        http_proxy: {secret: 'proxyPassword', hide: (url) => url.replace(/^(\w+:\/\/[^:]*:).+(?=@)/, `$1${MASK}`)},
      },
      // The server stores lists of tags sorted.
      normalize: {
        'registered-tags': sortedTags,
        'user-tag-access': (text) => text.replace(/(?<=user-allow-list=)[^,]+/, sortedTags),
      },
      assess: refuseDeletion,
    })
    this.fields = {
      ...entryFields(CLUSTER_OPTIONS),
      registeredTags: settingField('registered-tags', listType(';'), 'Tags that only administrators may set.'),
    }
  }

  override idOf(): string {
    return ID
  }

  fileName(): string {
    return 'options'
  }

  override list(): ResultAsync<ResourceListing, Failure> {
    return okAsync({ids: [ID], gaps: []})
  }

  override read(reader: ClusterReader, id: string): ResultAsync<Resource | undefined, Failure> {
    return super.read(reader, id).map((found) => found && {...found, identity: {}})
  }

  override touchedBy({path}: EntryRequest): readonly string[] {
    return path === CLUSTER_OPTIONS.path ? [ID] : []
  }

  /** Without Sys.Audit, the server silently returns only two of the options. */
  protected override rows(reader: ClusterReader): ResultAsync<Values[], Failure> {
    return reader
      .requireAudit('/', ['Sys.Audit'])
      .andThen(() => reader.object(CLUSTER_OPTIONS.path))
      .map((row) => [{...row, id: ID, 'registered-tags': sortedTags((row['registered-tags'] ?? '') as Value)}])
  }
}

export const CLUSTER_KIND: ResourceKind = new ClusterResource()

function mappingKind(entry: EntryKind, kind: string): ResourceKind {
  const path = entry.path.replace('/cluster', '')
  const privileges = ['Mapping.Audit', 'Mapping.Use', 'Mapping.Modify']
  const audit = {path, privileges, pathOf: (name: string) => `${path}/${name}`}
  return new ConfigResource(entry, {kind, audit, readOnly: ['type', 'checks']})
}

export const MAPPING_KINDS: readonly ResourceKind[] = [
  mappingKind(PCI_MAPPING, 'pci-mapping'),
  mappingKind(USB_MAPPING, 'usb-mapping'),
  mappingKind(DIRECTORY_MAPPING, 'directory-mapping'),
]

export const METRIC_SERVER_KIND: ResourceKind = new ConfigResource(
  {...METRIC_SERVER, list: listOnly(METRIC_SERVER.path, 'id')},
  // The headers of OpenTelemetry carry its credentials, and the API returns them.
  {
    kind: 'metric-server',
    readsEach: true,
    canHaveSecrets: ({settings}) => settings['type'] !== 'graphite',
    secrets: {token: 'token', otelHeaders: 'otel-headers'},
  },
)
