/** The first line of `homelab --help`. */
export const PROGRAM_SUMMARY = 'Manage Proxmox VE, and back up, update and monitor your homelab.'

/** The commands that `homelab --help` suggests, by heading. Each row is a task and its command, without the program name. */
export const FIRST_STEPS = {
  'EVERYDAY COMMANDS': [
    ['List VMs and containers', 'guest list'],
    ['Create a VM', 'vm create web ubuntu-22.04'],
    ['Create a container', 'lxc create cache debian-12'],
    ['Back up a guest', 'backup run web'],
    ['Find gaps in your backups', 'backup audit'],
    ['Test that backups boot', 'backup test --all'],
    ['Show the state of the nodes', 'cluster status'],
    ['Take a snapshot', 'snapshot create web before-upgrade'],
    ['Wait for a task', 'task wait UPID'],
  ],
  'GET STARTED': [
    ['Try a simulated cluster', 'simulator start'],
    ['Log in to your cluster', 'auth login https://pve1.lan:8006'],
    ['Automate backups and alerts', 'autopilot init'],
    ['List every command', 'help all'],
    ["Show a command's short help", 'vm create -h'],
  ],
} as const

/** When to use which of the two backup topics, for `homelab --help`. */
export const BACKUP_CHOICE = [
  'Use `homelab backup` to run, audit, test or restore the guest backups of',
  'Proxmox VE right now, with no setup beyond a login.',
  'Use `homelab autopilot backup` for guests, folders and Docker projects that',
  'the autopilot backs up on a schedule, with off-site copies and alerts.',
].join('\n')

/** The environment variables that replace `auth login`, for `homelab --help`. */
export const CI_VARIABLES = [
  {name: 'HOMELAB_ENDPOINTS', description: 'Node URLs, separated by commas'},
  {name: 'HOMELAB_TOKEN_ID', description: 'API token ID, such as ci@pve!runner'},
  {name: 'HOMELAB_TOKEN_SECRET', description: 'API token secret'},
  {name: 'HOMELAB_FINGERPRINT', description: 'SHA-256 fingerprints of self-signed certificates'},
]

/** Headings for the help of large topics, by topic ID. Each lists subtopics and commands, the most used first. */
export const TOPIC_GROUPS = new Map<string, Readonly<Record<string, readonly string[]>>>([
  [
    'autopilot',
    {
      'EVERYDAY COMMANDS': ['status', 'backup', 'restore', 'dashboard'],
      'SET UP AND CHANGE': ['init', 'add', 'remove', 'rename', 'schedule', 'edit', 'validate', 'estimate'],
      'RUN IN THE BACKGROUND': ['install', 'uninstall', 'deploy', 'serve', 'logs', 'runs', 'resume'],
      'PREPARE FOR A DISASTER, AND RECOVER': ['recovery-kit', 'drill', 'recover'],
      'MONITORING AND ALERTS': ['check', 'ack', 'ignore', 'mute', 'unmute', 'notify'],
      'UPDATE AND CONTROL SERVICES': ['update', 'rollback', 'upgrade-nodes', 'start', 'stop'],
    },
  ],
  [
    'proxmox',
    {
      'EVERYDAY COMMANDS': ['guest', 'vm', 'lxc', 'snapshot', 'backup', 'cluster', 'node', 'task'],
      'STORAGE, TEMPLATES AND BACKUP JOBS': ['storage', 'template', 'iso', 'image', 'snippet', 'job'],
      'CONFIGURATION AS FILES': ['export', 'diff', 'apply', 'destroy', 'history', 'undo'],
      NETWORKING: ['network', 'firewall', 'sdn'],
      'AVAILABILITY AND PLACEMENT': ['ha', 'replication', 'placement'],
      'USERS AND PERMISSIONS': ['user', 'group', 'token', 'role', 'acl', 'realm', 'pool'],
    },
  ],
])

/** The summary of every topic (a folder in `commands/`), for help, shell completion and the reference. */
export const TOPICS: ReadonlyMap<string, string> = new Map(
  Object.entries({
    auth: 'Log in to a cluster, log out and check your privileges.',
    autopilot: 'Automate backups, restore tests, updates and monitoring.',
    'autopilot add': 'Add folders, projects, copies, alerts and checks.',
    'autopilot backup': 'Make, list, copy and verify backups.',
    'autopilot token': 'Manage tokens for the dashboard, API and metrics.',
    completion: 'Set up tab completion for your shell.',
    config: 'Show, validate and approve config files.',
    context: 'Manage saved cluster connections (contexts).',
    help: 'Show help for commands, global flags and exit codes.',
    proxmox: 'Manage VMs, containers, storage and nodes in Proxmox VE.',
    'proxmox acl': 'Manage permissions of users, groups and API tokens.',
    'proxmox api': 'Send a request directly to the Proxmox VE API.',
    'proxmox backup': 'Back up and restore VMs and containers.',
    'proxmox cluster': 'Inspect, shut down and start the cluster.',
    'proxmox firewall': 'Manage cluster, node and guest firewalls.',
    'proxmox firewall alias': 'Manage aliases (named IP addresses and networks).',
    'proxmox firewall group': 'Manage security groups (reusable sets of rules).',
    'proxmox firewall ipset': 'Manage IP sets (named lists of addresses).',
    'proxmox firewall options': 'Show and change firewall options.',
    'proxmox firewall rule': 'Manage firewall rules.',
    'proxmox group': 'Manage user groups.',
    'proxmox guest': 'List, start and stop VMs and containers alike.',
    'proxmox ha': 'Manage high availability (HA) for guests.',
    'proxmox ha rule': 'Manage HA rules, which control where guests run.',
    'proxmox image': 'Manage disk images, such as cloud images for VMs.',
    'proxmox iso': 'Download, upload and delete ISO images.',
    'proxmox job': 'Manage scheduled backup jobs.',
    'proxmox lxc': 'Create and manage LXC containers.',
    'proxmox lxc config': "Show and change a container's configuration.",
    'proxmox lxc disk': "Manage a container's root disk and mount points.",
    'proxmox lxc file': 'Copy files to and from a container.',
    'proxmox lxc nic': "Manage a container's network interfaces.",
    'proxmox lxc tag': 'Manage container tags.',
    'proxmox mapping': 'Manage PCI, USB and directory resource mappings.',
    'proxmox mapping dir': 'Manage mappings for sharing directories with VMs.',
    'proxmox mapping pci': 'Manage mappings for PCI passthrough.',
    'proxmox mapping usb': 'Manage mappings for USB passthrough.',
    'proxmox metric-server': 'Manage external metric servers, such as InfluxDB.',
    'proxmox network': 'Manage bridges, bonds and VLANs on nodes.',
    'proxmox node': 'Inspect, drain, reboot and shut down nodes.',
    'proxmox node disk': "List a node's physical disks.",
    'proxmox node maintenance': 'Turn HA maintenance mode on or off for a node.',
    'proxmox notification': 'Configure Proxmox VE notifications.',
    'proxmox notification matcher': 'Manage rules that route notifications.',
    'proxmox notification target': 'Manage targets, such as email or Gotify.',
    'proxmox placement': 'Show which node is best for a guest, and why.',
    'proxmox pool': 'Manage resource pools of guests and storage.',
    'proxmox realm': 'Manage authentication realms, such as LDAP.',
    'proxmox replication': 'Manage storage replication between nodes.',
    'proxmox role': 'Manage roles (named sets of privileges).',
    'proxmox sdn': 'Manage software-defined networking (SDN).',
    'proxmox sdn subnet': 'Manage the subnets of virtual networks.',
    'proxmox sdn vnet': 'Manage virtual networks (VNets).',
    'proxmox sdn zone': 'Manage SDN zones, which contain virtual networks.',
    'proxmox snapshot': 'Create, roll back and delete guest snapshots.',
    'proxmox snippet': 'Upload hook scripts and other snippets.',
    'proxmox storage': 'Manage storage, and show its usage and content.',
    'proxmox storage add': 'Add storage, such as an NFS share or a ZFS pool.',
    'proxmox task': 'List, inspect and stop Proxmox VE tasks.',
    'proxmox template': 'Build and download VM and container templates.',
    'proxmox token': 'Manage API tokens.',
    'proxmox user': 'Manage user accounts.',
    'proxmox vm': 'Create and manage virtual machines (VMs).',
    'proxmox vm agent': 'Query and control a VM through its guest agent.',
    'proxmox vm agent fsfreeze': "Freeze and thaw a VM's file systems.",
    'proxmox vm cloudinit': "Show and change a VM's cloud-init settings.",
    'proxmox vm config': "Show and change a VM's configuration.",
    'proxmox vm disk': "Manage a VM's disks and CD/DVD drives.",
    'proxmox vm file': 'Copy files to and from a VM.',
    'proxmox vm nic': "Manage a VM's network interfaces.",
    'proxmox vm tag': 'Manage VM tags.',
    simulator: 'Run a simulated Proxmox VE cluster for demos and tests.',
    'simulator fault': 'Inject failures into a simulated cluster.',
  }),
)
