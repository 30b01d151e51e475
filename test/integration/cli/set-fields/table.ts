/** The objects and changes for `set-fields.test.ts`. Keys and values are those of the API. */

/** The values that differ afterwards; null for a removed one. `net0.tag` is a part of a property string. */
export type Difference = Readonly<Record<string, string | null>>

type Request = readonly [request: string, values: Readonly<Record<string, number | string | readonly string[]>>]

export interface Subject {
  readonly command: string
  /** The arguments that select the object. */
  readonly target: string
  /** Creates the object with all its fields filled, so that a lost value shows. */
  readonly setup: readonly Request[]
  /** API path to read the object from. */
  readonly path: string
  /**
   * Flags, and everything that they change. If `--unset` offers the flag's name and has no row of its own, it is
   * expected to remove the same keys.
   */
  readonly rows: Readonly<Record<string, Difference>>
}

const SECRET = 'the API never returns a secret, so the row only shows that a request is sent and nothing else changes'
/** The command fails, and changes nothing. */
export const REFUSED: Difference = {}

const VLAN = 'the server refuses a VLAN interface without a tag or a parent, unless its name contains them'
const GATEWAY = 'a gateway is removed together with its address'
const SELECTION = 'a job selects its guests in one way only, so the previous selection is removed'

/** The fields with a row that does not change exactly one value, and why. Their rows are run like all others. */
export const EXCEPTIONS: Readonly<Record<string, string>> = {
  'job set --all': SELECTION,
  'job set --pool': SELECTION,
  'lxc nic set --ip': GATEWAY,
  'lxc nic set --ip6': GATEWAY,
  'network set --unset address': 'the server drops the IPv4 gateway of an interface that has only an IPv6 address',
  'network set --unset address6': GATEWAY,
  'network set --unset vlan-device': VLAN,
  'network set --unset vlan-id': VLAN,
  'network set --vlan-aware': 'only a VLAN-aware bridge has a list of VLANs',
  'notification target set --password-file': SECRET,
  'notification target set --token-file': SECRET,
  'notification target set --unset password': SECRET,
  'notification target set --unset token': SECRET,
  'realm set --password-file': SECRET,
  'realm set --unset password': SECRET,
  'sdn vnet set --unset tag': 'only a simple zone allows a VNet without a tag, and it allows none with a tag',
  'storage set --keyring-file': SECRET,
  'storage set --password-file': SECRET,
  'storage set --password-stdin': SECRET,
  'vm nic set --model': 'the model is the key of the MAC address',
}

const ACCESS: readonly Subject[] = [
  {
    command: 'user set',
    target: 'ann@pve',
    setup: [
      ['POST /access/groups', {groupid: 'family'}],
      ['POST /access/groups', {groupid: 'guests'}],
      [
        'POST /access/users',
        {
          userid: 'ann@pve',
          email: 'ann@example.org',
          firstname: 'Ann',
          lastname: 'Lee',
          groups: 'family',
          expire: 4_102_444_800,
          comment: 'old',
        },
      ],
    ],
    path: '/access/users/ann@pve',
    rows: {
      '--email new@example.org': {email: 'new@example.org'},
      '--first-name Anna': {firstname: 'Anna'},
      '--last-name Li': {lastname: 'Li'},
      '--groups guests': {groups: 'guests'},
      '--no-enabled': {enable: '0'},
      '--expires-at 2099-01-01': {expire: '4071023999'},
      '--unset expires-at': {expire: '0'},
      '--comment new': {comment: 'new'},
    },
  },
  {
    command: 'token set',
    target: 'root@pam!ci',
    setup: [['POST /access/users/root@pam/token/ci', {privsep: 0, expire: 4_102_444_800, comment: 'old'}]],
    path: '/access/users/root@pam/token/ci',
    rows: {
      '--privilege-separation': {privsep: '1'},
      '--expires-at 2099-01-01': {expire: '4071023999'},
      '--unset expires-at': {expire: '0'},
      '--comment new': {comment: 'new'},
    },
  },
  {
    command: 'group set',
    target: 'family',
    setup: [
      ['POST /access/groups', {groupid: 'family', comment: 'old'}],
      ['POST /access/users', {userid: 'ann@pve', groups: 'family'}],
    ],
    path: '/access/groups/family',
    rows: {'--comment new': {comment: 'new'}},
  },
  {
    command: 'role set',
    target: 'Operator',
    setup: [['POST /access/roles', {roleid: 'Operator', privs: 'VM.Audit'}]],
    path: '/access/roles/Operator',
    rows: {
      '--privileges VM.Audit,VM.Console': {'VM.Console': '1'},
      '--unset privileges': {'VM.Audit': null},
    },
  },
  {
    command: 'pool set',
    target: 'home',
    setup: [
      ['POST /pools', {poolid: 'home', comment: 'old'}],
      ['PUT /pools/home', {storage: 'nas'}],
    ],
    path: '/pools/home',
    rows: {'--comment new': {comment: 'new'}},
  },
  {
    command: 'realm set',
    target: 'office',
    setup: [
      [
        'POST /access/domains',
        {
          realm: 'office',
          type: 'ldap',
          server1: 'a.lan',
          server2: 'b.lan',
          port: 636,
          mode: 'ldaps',
          verify: 1,
          base_dn: 'dc=old',
          user_attr: 'uid',
          bind_dn: 'cn=old',
          password: 'old',
          default: 1,
          comment: 'old',
        },
      ],
    ],
    path: '/access/domains/office',
    rows: {
      '--comment new': {comment: 'new'},
      '--no-default': {default: null},
      '--server c.lan': {server1: 'c.lan'},
      '--second-server c.lan': {server2: 'c.lan'},
      '--port 389': {port: '389'},
      '--mode ldap': {mode: 'ldap'},
      '--no-verify': {verify: '0'},
      '--base-dn dc=new': {base_dn: 'dc=new'},
      '--user-attribute cn': {user_attr: 'cn'},
      '--bind-dn cn=new': {bind_dn: 'cn=new'},
      '--password-file -': {},
    },
  },
  {
    command: 'realm set',
    target: 'windows',
    setup: [['POST /access/domains', {realm: 'windows', type: 'ad', server1: 'a.lan', domain: 'old.lan', port: 636}]],
    path: '/access/domains/windows',
    rows: {'--domain new.lan': {domain: 'new.lan'}},
  },
  {
    command: 'realm set',
    target: 'sso',
    setup: [
      [
        'POST /access/domains',
        {
          realm: 'sso',
          type: 'openid',
          'issuer-url': 'https://a.lan',
          'client-id': 'old',
          'client-key': 'old',
          autocreate: 1,
          'username-claim': 'email',
        },
      ],
    ],
    path: '/access/domains/sso',
    rows: {
      '--issuer-url https://b.lan': {'issuer-url': 'https://b.lan'},
      '--client-id new': {'client-id': 'new'},
      '--client-key-file -': {'client-key': 'from-stdin'},
      '--no-create-users': {autocreate: '0'},
    },
  },
]

const ENDPOINTS = '/cluster/notifications/endpoints'
const MATCHERS = '/cluster/notifications/matchers'

function mapping(type: string, [before, after]: [string, string], more = {}, rows = {}): Subject {
  return {
    command: `mapping ${type} set`,
    target: 'shared',
    setup: [[`POST /cluster/mapping/${type}`, {id: 'shared', map: [before], description: 'old', ...more}]],
    path: `/cluster/mapping/${type}/shared`,
    rows: {[`--map ${after}`]: {map: after}, '--comment new': {description: 'new'}, ...rows},
  }
}

const CLUSTER: readonly Subject[] = [
  mapping('dir', ['node=pve1,path=/srv/a', 'node=pve1,path=/srv/b']),
  mapping('usb', ['id=10c4:ea60,node=pve1', 'id=10c4:ea61,node=pve1']),
  mapping(
    'pci',
    ['id=10de:1c03,node=pve1,path=0000:01:00.0', 'id=10de:1c03,node=pve1,path=0000:02:00.0'],
    {mdev: 1, 'live-migration-capable': 1},
    {'--no-mediated': {mdev: '0'}, '--no-live-migration': {'live-migration-capable': '0'}},
  ),
  {
    command: 'metric-server set',
    target: 'influx',
    setup: [
      ['POST /cluster/metrics/server/influx', {type: 'influxdb', server: 'a.lan', port: 8089, mtu: 1400, disable: 1}],
    ],
    path: '/cluster/metrics/server/influx',
    rows: {'--server b.lan': {server: 'b.lan'}, '--port 8090': {port: '8090'}, '--enabled': {disable: '0'}},
  },
  {
    command: 'replication set',
    target: '150-0',
    setup: [
      ['POST /storage', {storage: 'tank', type: 'zfspool', pool: 'rpool'}],
      ['POST /nodes/pve1/qemu', {vmid: 150, scsi0: 'tank:1'}],
      [
        'POST /cluster/replication',
        {id: '150-0', type: 'local', target: 'pve2', schedule: '*/30', rate: 2, disable: 1, comment: 'old'},
      ],
    ],
    path: '/cluster/replication/150-0',
    rows: {
      '--schedule hourly': {schedule: 'hourly'},
      '--rate-megabytes 5': {rate: '5'},
      '--enabled': {disable: '0'},
      '--comment new': {comment: 'new'},
    },
  },
  {
    command: 'notification target set',
    target: 'mail',
    setup: [
      [
        `POST ${ENDPOINTS}/smtp`,
        {
          name: 'mail',
          server: 'a.lan',
          port: 587,
          mode: 'starttls',
          username: 'old',
          password: 'old',
          'from-address': 'pve@example.org',
          mailto: ['ann@example.org'],
          'mailto-user': ['root@pam'],
          author: 'old',
          comment: 'old',
          disable: 1,
        },
      ],
    ],
    path: `${ENDPOINTS}/smtp/mail`,
    rows: {
      '--enabled': {disable: '0'},
      '--server b.lan': {server: 'b.lan'},
      '--to new@example.org': {mailto: 'new@example.org'},
      '--to-user automation@pve': {'mailto-user': 'automation@pve'},
      '--from new@example.org': {'from-address': 'new@example.org'},
      '--author new': {author: 'new'},
      '--mode tls': {mode: 'tls'},
      '--port 465': {port: '465'},
      '--username new': {username: 'new'},
      '--password-file -': {},
      '--comment new': {comment: 'new'},
    },
  },
  {
    command: 'notification target set',
    target: 'phone',
    setup: [[`POST ${ENDPOINTS}/gotify`, {name: 'phone', server: 'https://a.lan', token: 'old', comment: 'old'}]],
    path: `${ENDPOINTS}/gotify/phone`,
    rows: {'--token-file -': {}},
  },
  {
    command: 'notification target set',
    target: 'hook',
    setup: [
      [
        `POST ${ENDPOINTS}/webhook`,
        {
          name: 'hook',
          url: 'https://a.lan',
          method: 'post',
          header: ['name=A,value=b2xk'],
          secret: ['name=key,value=b2xk'],
          body: 'b2xk',
        },
      ],
    ],
    path: `${ENDPOINTS}/webhook/hook`,
    rows: {
      '--url https://b.lan': {url: 'https://b.lan'},
      '--method put': {method: 'put'},
      '--header name=B,value=bmV3': {header: 'name=B,value=bmV3'},
      '--body bmV3': {body: 'bmV3'},
    },
  },
  {
    command: 'notification matcher set',
    target: 'failures',
    setup: [
      [`POST ${ENDPOINTS}/gotify`, {name: 'phone', server: 'https://a.lan', token: 'old'}],
      [
        `POST ${MATCHERS}`,
        {
          name: 'failures',
          target: ['mail-to-root'],
          'match-severity': ['error'],
          'match-field': ['exact:type=vzdump'],
          'match-calendar': ['8-17'],
          mode: 'any',
          'invert-match': 1,
          disable: 1,
          comment: 'old',
        },
      ],
    ],
    path: `${MATCHERS}/failures`,
    rows: {
      '--target phone': {target: 'phone'},
      '--severity warning': {'match-severity': 'warning'},
      '--field exact:type=fencing': {'match-field': 'exact:type=fencing'},
      '--calendar 9-12': {'match-calendar': '9-12'},
      '--mode all': {mode: 'all'},
      '--no-inverted': {'invert-match': '0'},
      '--enabled': {disable: '0'},
      '--comment new': {comment: 'new'},
    },
  },
  {
    command: 'notification matcher set',
    target: 'nested',
    setup: [
      [`POST ${MATCHERS}`, {name: 'nested', target: ['mail-to-root'], expression: '{"constant":true}', comment: 'old'}],
    ],
    path: `${MATCHERS}/nested`,
    rows: {'--expression {"constant":false}': {expression: '{"constant":false}'}},
  },
]

const NETWORK = '/nodes/pve1/network'
const ZONES = '/cluster/sdn/zones'
const VNETS = '/cluster/sdn/vnets'

/** Adds two ports, and removes the bridge that has the node's only gateway. */
const FREE_PORTS: readonly Request[] = [
  [`DELETE ${NETWORK}/vmbr0`, {}],
  [`POST ${NETWORK}`, {iface: 'eno1', type: 'eth'}],
  [`POST ${NETWORK}`, {iface: 'eno2', type: 'eth'}],
]

const NETWORKS: readonly Subject[] = [
  {
    command: 'network set',
    target: 'vmbr7 --node pve1',
    setup: [
      ...FREE_PORTS,
      [
        `POST ${NETWORK}`,
        {
          iface: 'vmbr7',
          type: 'bridge',
          autostart: 1,
          cidr: '192.0.2.2/24',
          gateway: '192.0.2.1',
          cidr6: '2001:db8::2/64',
          gateway6: '2001:db8::1',
          bridge_ports: 'eno1',
          bridge_vlan_aware: 1,
          bridge_vids: '2-100',
          mtu: 1400,
          comments: 'old',
        },
      ],
    ],
    path: `${NETWORK}/vmbr7`,
    rows: {
      '--no-autostart': {autostart: null},
      '--address 192.0.2.3/24': {cidr: '192.0.2.3/24'},
      '--unset address': {cidr: null, gateway: null},
      '--unset address6': {cidr6: null, gateway6: null},
      '--gateway 192.0.2.254': {gateway: '192.0.2.254'},
      '--address6 2001:db8::3/64': {cidr6: '2001:db8::3/64'},
      '--gateway6 2001:db8::fe': {gateway6: '2001:db8::fe'},
      '--ports eno2': {bridge_ports: 'eno2'},
      '--no-vlan-aware': {bridge_vlan_aware: null, bridge_vids: null},
      '--vlans 2-200': {bridge_vids: '2-200'},
      '--unset vlans': {bridge_vids: '2-4094'},
      '--mtu 1300': {mtu: '1300'},
      '--comment new': {comments: 'new'},
    },
  },
  {
    command: 'network set',
    target: 'bond0 --node pve1',
    setup: [
      ...FREE_PORTS,
      [
        `POST ${NETWORK}`,
        {iface: 'bond0', type: 'bond', slaves: 'eno1', bond_mode: 'active-backup', cidr: '192.0.2.2/24'},
      ],
    ],
    path: `${NETWORK}/bond0`,
    rows: {
      '--members eno2': {slaves: 'eno2'},
      '--bond-mode broadcast': {bond_mode: 'broadcast'},
      '--unset bond-mode': {bond_mode: 'balance-rr'},
    },
  },
  {
    command: 'network set',
    target: 'cameras --node pve1',
    setup: [
      ...FREE_PORTS,
      [
        `POST ${NETWORK}`,
        {iface: 'cameras', type: 'vlan', 'vlan-id': 20, 'vlan-raw-device': 'eno1', cidr: '192.0.2.2/24'},
      ],
    ],
    path: `${NETWORK}/cameras`,
    rows: {
      '--unset vlan-id': REFUSED,
      '--unset vlan-device': REFUSED,
      '--vlan-id 30': {'vlan-id': '30'},
      '--vlan-device eno2': {'vlan-raw-device': 'eno2'},
    },
  },
  {
    command: 'sdn zone set',
    target: 'lab',
    setup: [
      [`POST ${ZONES}`, {zone: 'lab', type: 'qinq', bridge: 'vmbr0', tag: 20, nodes: 'pve1', ipam: 'pve', mtu: 1400}],
    ],
    path: `${ZONES}/lab`,
    rows: {
      '--bridge vmbr1': {bridge: 'vmbr1'},
      '--tag 30': {tag: '30'},
      '--nodes pve2': {nodes: 'pve2'},
      '--mtu 1300': {mtu: '1300'},
    },
  },
  {
    command: 'sdn zone set',
    target: 'plain',
    setup: [
      ['POST /cluster/sdn/ipams', {ipam: 'box', type: 'netbox', url: 'https://a.lan', token: 'old'}],
      [`POST ${ZONES}`, {zone: 'plain', type: 'simple', ipam: 'pve', dhcp: 'dnsmasq', mtu: 1400}],
    ],
    path: `${ZONES}/plain`,
    rows: {'--ipam box': {ipam: 'box'}, '--unset dhcp': {dhcp: null}},
  },
  {
    command: 'sdn zone set',
    target: 'static',
    setup: [[`POST ${ZONES}`, {zone: 'static', type: 'simple', ipam: 'pve', mtu: 1400}]],
    path: `${ZONES}/static`,
    rows: {'--dhcp dnsmasq': {dhcp: 'dnsmasq'}},
  },
  {
    command: 'sdn zone set',
    target: 'tunnel',
    setup: [[`POST ${ZONES}`, {zone: 'tunnel', type: 'vxlan', peers: '192.0.2.1', mtu: 1400}]],
    path: `${ZONES}/tunnel`,
    rows: {'--peers 192.0.2.2': {peers: '192.0.2.2'}},
  },
  {
    command: 'sdn zone set',
    target: 'routed',
    setup: [
      ['POST /cluster/sdn/controllers', {controller: 'first', type: 'evpn', asn: 65_000, peers: '192.0.2.1'}],
      ['POST /cluster/sdn/controllers', {controller: 'second', type: 'evpn', asn: 65_000, peers: '192.0.2.2'}],
      [`POST ${ZONES}`, {zone: 'routed', type: 'evpn', controller: 'first', 'vrf-vxlan': 10, mtu: 1400}],
    ],
    path: `${ZONES}/routed`,
    rows: {'--controller second': {controller: 'second'}, '--vrf-vxlan 11': {'vrf-vxlan': '11'}},
  },
  {
    command: 'sdn vnet set',
    target: 'guests',
    setup: [
      [`POST ${ZONES}`, {zone: 'lab', type: 'qinq', bridge: 'vmbr0', tag: 2}],
      [`POST ${ZONES}`, {zone: 'office', type: 'vlan', bridge: 'vmbr0'}],
      [`POST ${ZONES}`, {zone: 'plain', type: 'simple'}],
      [`POST ${VNETS}`, {vnet: 'guests', zone: 'lab', tag: 20, vlanaware: 1, 'isolate-ports': 1, alias: 'old'}],
    ],
    path: `${VNETS}/guests`,
    rows: {
      '--zone office': {zone: 'office'},
      '--tag 30': {tag: '30'},
      '--unset tag --zone plain': {tag: null, zone: 'plain'},
      '--no-vlan-aware': {vlanaware: '0'},
      '--no-isolated': {'isolate-ports': '0'},
      '--comment new': {alias: 'new'},
    },
  },
  {
    command: 'sdn subnet set',
    target: 'guests 192.0.2.0/24',
    setup: [
      [`POST ${ZONES}`, {zone: 'lab', type: 'simple', ipam: 'pve'}],
      [`POST ${VNETS}`, {vnet: 'guests', zone: 'lab'}],
      [
        `POST ${VNETS}/guests/subnets`,
        {
          subnet: '192.0.2.0/24',
          type: 'subnet',
          gateway: '192.0.2.1',
          snat: 1,
          'dhcp-range': ['start-address=192.0.2.10,end-address=192.0.2.20'],
          'dhcp-dns-server': '192.0.2.53',
        },
      ],
    ],
    path: `${VNETS}/guests/subnets/lab-192.0.2.0-24`,
    rows: {
      '--gateway 192.0.2.254': {gateway: '192.0.2.254'},
      '--no-snat': {snat: '0'},
      '--dhcp-range start-address=192.0.2.10,end-address=192.0.2.30': {
        'dhcp-range': 'end-address=192.0.2.30,start-address=192.0.2.10',
      },
      '--dns-server 192.0.2.54': {'dhcp-dns-server': '192.0.2.54'},
    },
  },
]

const GUEST_FIREWALL = '/nodes/pve1/qemu/100/firewall'

const FIREWALLS: readonly Subject[] = [
  {
    command: 'firewall alias set',
    target: 'office',
    setup: [['POST /cluster/firewall/aliases', {name: 'office', cidr: '192.0.2.0/24', comment: 'old'}]],
    path: '/cluster/firewall/aliases/office',
    rows: {'--address 192.0.2.0/25': {cidr: '192.0.2.0/25'}, '--comment new': {comment: 'new'}},
  },
  {
    command: 'firewall rule set',
    target: '0 --guest db',
    setup: [
      [
        `POST ${GUEST_FIREWALL}/rules`,
        {
          type: 'in',
          action: 'ACCEPT',
          proto: 'tcp',
          dport: '80',
          sport: '1024',
          source: '192.0.2.1',
          dest: '192.0.2.2',
          iface: 'net0',
          log: 'info',
          enable: 1,
          comment: 'old',
        },
      ],
    ],
    path: `${GUEST_FIREWALL}/rules/0`,
    rows: {
      '--direction out': {type: 'out'},
      '--action DROP': {action: 'DROP'},
      '--port 443': {dport: '443'},
      '--source-port 1025': {sport: '1025'},
      '--source 192.0.2.3': {source: '192.0.2.3'},
      '--destination 192.0.2.3': {dest: '192.0.2.3'},
      '--interface net1': {iface: 'net1'},
      '--log err': {log: 'err'},
      '--no-enabled': {enable: '0'},
      '--comment new': {comment: 'new'},
    },
  },
  {
    command: 'firewall rule set',
    target: '0',
    setup: [
      ['POST /cluster/firewall/rules', {type: 'in', action: 'ACCEPT', macro: 'SSH', source: '192.0.2.1', enable: 1}],
    ],
    path: '/cluster/firewall/rules/0',
    rows: {'--macro HTTPS': {macro: 'HTTPS'}},
  },
  {
    command: 'firewall rule set',
    target: '0 --node pve1',
    setup: [
      ['POST /nodes/pve1/firewall/rules', {type: 'in', action: 'ACCEPT', proto: 'tcp', source: '192.0.2.1', enable: 1}],
    ],
    path: '/nodes/pve1/firewall/rules/0',
    rows: {'--protocol udp': {proto: 'udp'}},
  },
  {
    command: 'firewall options set',
    target: '--guest db',
    setup: [
      [
        `PUT ${GUEST_FIREWALL}/options`,
        {
          enable: 1,
          policy_in: 'REJECT',
          policy_out: 'REJECT',
          dhcp: 1,
          ipfilter: 1,
          macfilter: 1,
          log_level_in: 'info',
          log_level_out: 'info',
        },
      ],
    ],
    path: `${GUEST_FIREWALL}/options`,
    rows: {
      '--no-enabled': {enable: '0'},
      '--policy-in DROP': {policy_in: 'DROP'},
      '--policy-out DROP': {policy_out: 'DROP'},
      '--no-dhcp': {dhcp: '0'},
      '--no-ip-filter': {ipfilter: '0'},
      '--no-mac-filter': {macfilter: '0'},
      '--log-in err': {log_level_in: 'err'},
      '--log-out err': {log_level_out: 'err'},
    },
  },
  {
    command: 'firewall options set',
    target: '',
    setup: [['PUT /cluster/firewall/options', {enable: 0, policy_in: 'REJECT', policy_forward: 'ACCEPT'}]],
    path: '/cluster/firewall/options',
    rows: {'--policy-forward DROP': {policy_forward: 'DROP'}},
  },
  {
    command: 'firewall options set',
    target: '--node pve1',
    setup: [['PUT /nodes/pve1/firewall/options', {enable: 1, nftables: 1, log_level_in: 'info'}]],
    path: '/nodes/pve1/firewall/options',
    rows: {'--no-nftables': {nftables: '0'}},
  },
]

const POLICY = 'keep-last=1,keep-hourly=2,keep-daily=3,keep-weekly=4,keep-monthly=5,keep-yearly=6'
const JOB = {
  id: 'nightly',
  schedule: '02:00',
  storage: 'nas',
  node: 'pve1',
  mode: 'stop',
  compress: 'gzip',
  'prune-backups': POLICY,
  'notes-template': 'old',
  protected: 1,
  fleecing: 'enabled=1,storage=local-lvm',
  bwlimit: 100,
  'repeat-missed': 1,
  comment: 'old',
  mailto: 'ann@example.org',
  mailnotification: 'always',
  'notification-mode': 'legacy-sendmail',
}

const BACKUPS: readonly Subject[] = [
  {
    command: 'job set',
    target: 'nightly',
    setup: [
      ['POST /pools', {poolid: 'home'}],
      ['POST /cluster/backup', {...JOB, vmid: '100,200', enabled: 1}],
    ],
    path: '/cluster/backup/nightly',
    rows: {
      '--schedule 03:00': {schedule: '03:00'},
      '--storage local': {storage: 'local'},
      '--add 9001': {vmid: '100,200,9001'},
      '--remove dns': {vmid: '100'},
      '--all': {all: '1', vmid: null},
      '--pool home': {pool: 'home', vmid: null},
      '--mode snapshot': {mode: 'snapshot'},
      '--compress zstd': {compress: 'zstd'},
      '--keep keep-last=9': {'prune-backups': 'keep-last=9'},
      '--keep-last 9': {'prune-backups.keep-last': '9'},
      '--keep-hourly 9': {'prune-backups.keep-hourly': '9'},
      '--keep-daily 9': {'prune-backups.keep-daily': '9'},
      '--keep-daily 0': {'prune-backups.keep-daily': null},
      '--keep-weekly 9': {'prune-backups.keep-weekly': '9'},
      '--keep-monthly 9': {'prune-backups.keep-monthly': '9'},
      '--keep-yearly 9': {'prune-backups.keep-yearly': '9'},
      '--notes new': {'notes-template': 'new'},
      '--no-protected': {protected: '0'},
      '--fleecing nas': {'fleecing.storage': 'nas'},
      '--unset fleecing': {fleecing: null},
      '--bandwidth 200': {bwlimit: '200'},
      '--unset bwlimit': {bwlimit: null},
      '--no-repeat-missed': {'repeat-missed': '0'},
      '--comment new': {comment: 'new'},
      '--mailto new@example.org': {mailto: 'new@example.org'},
      '--mail-notification failure': {mailnotification: 'failure'},
      '--notification-mode auto': {'notification-mode': 'auto'},
      '--disable': {enabled: '0'},
    },
  },
  {
    command: 'job set',
    target: 'nightly',
    setup: [['POST /cluster/backup', {...JOB, all: 1, exclude: '100', enabled: 0}]],
    path: '/cluster/backup/nightly',
    rows: {'--exclude dns': {exclude: '200'}, '--node pve2': {node: 'pve2'}, '--enable': {enabled: '1'}},
  },
  {
    command: 'storage set',
    target: 'files',
    setup: [
      [
        'POST /storage',
        {
          storage: 'files',
          type: 'dir',
          path: '/srv/files',
          content: 'backup',
          nodes: 'pve1',
          shared: 1,
          bwlimit: 'default=100,restore=50',
          'prune-backups': POLICY,
          preallocation: 'off',
        },
      ],
    ],
    path: '/storage/files',
    rows: {
      '--content iso': {content: 'iso'},
      '--nodes pve2': {nodes: 'pve2'},
      '--add-content iso': {content: 'backup,iso'},
      '--add-nodes pve2': {nodes: 'pve1,pve2'},
      '--all-nodes': {nodes: null},
      '--no-shared': {shared: '0'},
      '--bwlimit restore=200': {bwlimit: 'restore=200'},
      'prune-backups=keep-last=9': {'prune-backups': 'keep-last=9'},
      '--unset prune-backups': {'prune-backups': null},
    },
  },
  {
    command: 'storage set',
    target: 'smb',
    setup: [
      [
        'POST /storage',
        {storage: 'smb', type: 'cifs', server: 'a.lan', share: 'pve', username: 'ann', password: 'old', content: 'iso'},
      ],
    ],
    path: '/storage/smb',
    rows: {'--password-stdin': {}, '--password-file secret': {}},
  },
  {
    command: 'storage set',
    target: 'ceph',
    setup: [
      [
        'POST /storage',
        {storage: 'ceph', type: 'rbd', monhost: '192.0.2.1', pool: 'rbd', username: 'admin', content: 'images'},
      ],
    ],
    path: '/storage/ceph',
    rows: {'--keyring-file secret': {}},
  },
]

const VM = '/nodes/pve2/qemu/103/config'
const CONTAINER = '/nodes/pve3/lxc/202/config'
const NIC = 'bridge=vmbr0,tag=20,firewall=1,rate=10,mtu=1400'

const nicRows = (mac: string): Subject['rows'] => ({
  '--bridge vmbr7': {'net0.bridge': 'vmbr7'},
  '--vlan 30': {'net0.tag': '30'},
  '--vlan none': {'net0.tag': null},
  '--no-firewall': {'net0.firewall': null},
  '--link-down': {'net0.link_down': '1'},
  '--rate 20': {'net0.rate': '20'},
  '--rate none': {'net0.rate': null},
  '--mac BC:24:11:00:00:02': {[`net0.${mac}`]: 'BC:24:11:00:00:02'},
  '--mtu 1300': {'net0.mtu': '1300'},
  '--mtu none': {'net0.mtu': null},
})

const addBridge = (node: string): Request[] => [
  [`POST /nodes/${node}/network`, {iface: 'vmbr7', type: 'bridge', autostart: 1}],
  [`PUT /nodes/${node}/network`, {}],
]

const DEVICES: readonly Subject[] = [
  {
    command: 'vm nic set',
    target: 'scratch net0',
    setup: [...addBridge('pve2'), [`PUT ${VM}`, {net0: `virtio=BC:24:11:00:00:01,${NIC},queues=2,trunks=5;6`}]],
    path: VM,
    rows: {
      ...nicRows('virtio'),
      '--model e1000': {'net0.virtio': null, 'net0.e1000': 'BC:24:11:00:00:01'},
      '--queues 4': {'net0.queues': '4'},
      '--queues none': {'net0.queues': null},
    },
  },
  {
    command: 'vm nic set',
    target: 'scratch net0',
    setup: [[`PUT ${VM}`, {net0: `virtio=BC:24:11:00:00:01,${NIC},link_down=1`}]],
    path: VM,
    rows: {'--link-up': {'net0.link_down': null}},
  },
  {
    command: 'lxc nic set',
    target: 'playground net0',
    setup: [
      ...addBridge('pve3'),
      [
        `PUT ${CONTAINER}`,
        {net0: `name=eth0,${NIC},ip=192.0.2.2/24,gw=192.0.2.1,ip6=2001:db8::2/64,gw6=2001:db8::1,trunks=5;6`},
      ],
    ],
    path: CONTAINER,
    rows: {
      ...nicRows('hwaddr'),
      '--interface eth1': {'net0.name': 'eth1'},
      '--ip 192.0.2.3/24': {'net0.ip': '192.0.2.3/24'},
      '--ip none': {'net0.ip': null, 'net0.gw': null},
      '--gateway 192.0.2.254': {'net0.gw': '192.0.2.254'},
      '--gateway none': {'net0.gw': null},
      '--ip6 2001:db8::3/64': {'net0.ip6': '2001:db8::3/64'},
      '--ip6 none': {'net0.ip6': null, 'net0.gw6': null},
      '--gateway6 2001:db8::fe': {'net0.gw6': '2001:db8::fe'},
      '--gateway6 none': {'net0.gw6': null},
    },
  },
  {
    command: 'lxc nic set',
    target: 'playground net0',
    setup: [[`PUT ${CONTAINER}`, {net0: `name=eth0,${NIC},link_down=1`}]],
    path: CONTAINER,
    rows: {'--link-up': {'net0.link_down': null}},
  },
  {
    command: 'vm disk set',
    target: 'scratch scsi1',
    setup: [
      [`PUT ${VM}`, {scsi1: 'nas:1,backup=0,replicate=0,ro=1,cache=writeback,discard=on,iothread=1,ssd=1,serial=A1'}],
    ],
    path: VM,
    rows: {
      '--backup': {'scsi1.backup': '1'},
      '--replicate': {'scsi1.replicate': '1'},
      '--no-read-only': {'scsi1.ro': '0'},
      '--cache none': {'scsi1.cache': 'none'},
      '--no-discard': {'scsi1.discard': 'ignore'},
      '--no-iothread': {'scsi1.iothread': '0'},
      '--no-ssd': {'scsi1.ssd': '0'},
      'aio=threads': {'scsi1.aio': 'threads'},
      'serial=': {'scsi1.serial': null},
    },
  },
  {
    command: 'lxc disk set',
    target: 'playground mp0',
    setup: [
      [`PUT ${CONTAINER}`, {mp0: 'local-lvm:1,mp=/srv/a,backup=1,replicate=0,ro=1,acl=1,quota=1,mountoptions=noatime'}],
    ],
    path: CONTAINER,
    rows: {
      '--no-backup': {'mp0.backup': '0'},
      '--replicate': {'mp0.replicate': '1'},
      '--no-read-only': {'mp0.ro': '0'},
      '--no-acl': {'mp0.acl': '0'},
      '--mount /srv/b': {'mp0.mp': '/srv/b'},
      '--no-quota': {'mp0.quota': '0'},
    },
  },
]

export const SUBJECTS: readonly Subject[] = [...ACCESS, ...CLUSTER, ...NETWORKS, ...FIREWALLS, ...BACKUPS, ...DEVICES]
