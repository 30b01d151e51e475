import type {EntryKind} from './kind.js'

const comment = {api: 'comment', flag: 'Free-text comment.'} as const
const description = {api: 'description', flag: 'Free-text comment.'} as const

/** Cluster-wide settings, except access and networks. */

export const METRIC_SERVER: EntryKind = {
  noun: 'metric server',
  about: 'A metric server is an external service, such as InfluxDB, to which Proxmox VE sends usage statistics.',
  topic: 'metric-server',
  path: '/cluster/metrics/server',
  isNamedByPath: true,
  id: 'id',
  example: 'influx',
  sample: '--type influxdb --server 192.0.2.9 --port 8089',
  setSample: '--server 192.0.2.10',
  fields: {
    type: {
      api: 'type',
      flag: 'Metric server type. OpenTelemetry requires Proxmox VE 9.',
      choices: ['graphite', 'influxdb', 'opentelemetry'],
      isFixed: true,
      isRequired: true,
    },
    server: {api: 'server', isRepeated: true, isRequired: true, flag: 'Host name or IP address of the metric server.'},
    port: {api: 'port', isRepeated: true, isRequired: true, type: 'number', flag: 'Port of the metric server.'},
    enabled: {api: 'disable', type: 'inverse', flag: 'Enable sending metrics to this server.'},
  },
}

export const REPLICATION: EntryKind = {
  noun: 'replication job',
  about: 'A replication job copies the disks of a guest to another node on a schedule.',
  idDescription: 'ID of the replication job as VMID-NUMBER, e.g. 100-0.',
  topic: 'replication',
  filteredList: 'guests',
  path: '/cluster/replication',
  id: 'id',
  example: '100-0',
  sample: '--target pve2',
  setSample: '--schedule hourly',
  constant: {type: 'local'},
  fields: {
    target: {api: 'target', flag: 'Node to replicate the guest to.', isFixed: true, isRequired: true},
    schedule: {api: 'schedule', flag: 'Replication schedule, e.g. */15 for every 15 minutes.'},
    rateMegabytes: {api: 'rate', type: 'number', flag: 'Bandwidth limit in MB/s.', isMinor: true},
    enabled: {api: 'disable', type: 'inverse', flag: 'Enable the replication job.'},
    comment,
  },
  loss: 'The copies on the other node are deleted.',
}

const mapping = {
  id: 'id',
  loss: 'Guests that use it can no longer start.',
  since: '8.0',
} as const

export const PCI_MAPPING: EntryKind = {
  ...mapping,
  noun: 'PCI mapping',
  about:
    'A PCI mapping gives a PCI device one name across the cluster. Pass --map once for each node that has the mapped device.',
  topic: 'mapping pci',
  filteredList: 'mappings',
  path: '/cluster/mapping/pci',
  example: 'gpu',
  sample: '--map node=pve1,path=0000:01:00.0,id=10de:1c03',
  setSample: '--comment "Graphics card"',
  fields: {
    map: {
      api: 'map',
      type: 'texts',
      isRepeated: true,
      isRequired: true,
      flag: 'PCI device on one node, as node=NODE,path=ADDRESS,id=VENDOR:DEVICE.',
    },
    mediated: {
      api: 'mdev',
      type: 'flag',
      flag: 'Allow the PCI device to be split into mediated devices, such as vGPUs.',
      isMinor: true,
    },
    liveMigration: {
      api: 'live-migration-capable',
      type: 'flag',
      flag: 'Mark the PCI device as capable of live migration.',
      isMinor: true,
    },
    comment: description,
  },
}

export const USB_MAPPING: EntryKind = {
  ...mapping,
  noun: 'USB mapping',
  about:
    'A USB mapping gives a USB device one name across the cluster. Pass --map once for each node that has the mapped device.',
  topic: 'mapping usb',
  filteredList: 'mappings',
  path: '/cluster/mapping/usb',
  example: 'zigbee',
  sample: '--map node=pve1,id=10c4:ea60',
  setSample: '--comment "Zigbee stick"',
  fields: {
    map: {
      api: 'map',
      type: 'texts',
      isRepeated: true,
      isRequired: true,
      flag: 'USB device on one node, as node=NODE,id=VENDOR:DEVICE[,path=PORT].',
    },
    comment: description,
  },
}

export const DIRECTORY_MAPPING: EntryKind = {
  ...mapping,
  noun: 'directory mapping',
  about:
    'A directory mapping names a directory on the nodes that can be shared with VMs. Pass --map once for each node that has the mapped directory.',
  topic: 'mapping dir',
  filteredList: 'mappings',
  path: '/cluster/mapping/dir',
  since: '8.4',
  example: 'media',
  sample: '--map node=pve1,path=/srv/media',
  setSample: '--comment "Films and music"',
  fields: {
    map: {
      api: 'map',
      type: 'texts',
      isRepeated: true,
      isRequired: true,
      flag: 'Directory on one node, as node=NODE,path=PATH.',
    },
    comment: description,
  },
}

export const NOTIFICATION_TARGET: EntryKind = {
  noun: 'notification target',
  about:
    'A notification target is an email address, Gotify server or webhook to which Proxmox VE can send notifications.',
  topic: 'notification target',
  path: '/cluster/notifications/endpoints/{type}',
  list: {path: '/cluster/notifications/targets'},
  id: 'name',
  since: '8.1',
  example: 'phone',
  sample: '--type gotify --server https://gotify.example.org --token-file gotify.token',
  setSample: '--server https://push.example.org',
  fields: {
    type: {
      api: 'type',
      flag: 'Notification target type.',
      choices: ['gotify', 'sendmail', 'smtp', 'webhook'],
      isFixed: true,
      isRequired: true,
    },
    enabled: {api: 'disable', type: 'inverse', flag: 'Enable the notification target.'},
    origin: {api: 'origin', isMinor: true},
    server: {api: 'server', flag: 'URL of the Gotify server, or host name of the SMTP server.', isMinor: true},
    token: {api: 'token', type: 'secret', flag: 'the Gotify application token'},
    to: {api: 'mailto', type: 'texts', flag: 'Email address of a recipient.', isMinor: true},
    toUser: {
      api: 'mailto-user',
      type: 'texts',
      flag: 'Proxmox VE user to send email to, e.g. root@pam.',
      isMinor: true,
    },
    from: {api: 'from-address', flag: 'Email address of the sender.', isMinor: true},
    author: {api: 'author', flag: 'Sender name shown in emails.', isMinor: true},
    mode: {
      api: 'mode',
      flag: 'Encryption mode of the SMTP connection.',
      choices: ['insecure', 'starttls', 'tls'],
      isMinor: true,
    },
    port: {api: 'port', type: 'number', flag: 'Port of the SMTP server.', isMinor: true},
    username: {api: 'username', flag: 'SMTP user name.', isMinor: true},
    password: {api: 'password', type: 'secret', flag: 'the SMTP password'},
    url: {api: 'url', flag: 'Webhook URL.', isMinor: true},
    method: {
      api: 'method',
      flag: 'HTTP method of the webhook request.',
      choices: ['post', 'put', 'get'],
      isMinor: true,
    },
    header: {
      api: 'header',
      type: 'texts',
      flag: 'HTTP header of the webhook request, as name=NAME,value=BASE64.',
      isMinor: true,
    },
    body: {api: 'body', flag: 'Base64-encoded template for the body of the webhook request.', isMinor: true},
    comment,
  },
  loss: 'Notifications to this target stop.',
}

export const NOTIFICATION_MATCHER: EntryKind = {
  noun: 'notification matcher',
  about: 'A notification matcher selects notifications and routes them to notification targets.',
  topic: 'notification matcher',
  path: '/cluster/notifications/matchers',
  id: 'name',
  since: '8.1',
  example: 'failed-backups',
  sample: '--target phone --field exact:type=vzdump --severity error',
  setSample: '--mode any',
  fields: {
    target: {api: 'target', type: 'texts', flag: 'Notification target to send matching notifications to.'},
    severity: {
      api: 'match-severity',
      type: 'texts',
      flag: 'Match notifications with these severities, e.g. warning,error.',
    },
    field: {
      api: 'match-field',
      type: 'texts',
      flag: 'Match notifications by a metadata field, e.g. exact:type=vzdump or regex:hostname=^pve.',
    },
    calendar: {
      api: 'match-calendar',
      type: 'texts',
      flag: 'Match notifications sent during these times, e.g. mon..fri 8-17.',
      isMinor: true,
    },
    mode: {
      api: 'mode',
      flag: 'Whether a notification must match all conditions or any condition. Default: all.',
      choices: ['all', 'any'],
      isMinor: true,
    },
    inverted: {
      api: 'invert-match',
      type: 'flag',
      flag: 'Invert the notification matcher, so that it routes only notifications that fail its conditions.',
      isMinor: true,
    },
    expression: {
      api: 'expression',
      flag: 'Match notifications by a JSON expression instead of the other conditions, e.g. {"not":{"match":{"type":"severity","severities":["info"]}}}. Requires Proxmox VE 9.3.',
      isMinor: true,
    },
    enabled: {api: 'disable', type: 'inverse', flag: 'Enable the notification matcher.'},
    origin: {api: 'origin', isMinor: true},
    comment,
  },
}
