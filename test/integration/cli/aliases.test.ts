import {expect} from 'chai'
import {fullWords} from '../../../src/cli/main.js'
import {meantFlag} from '../../../src/cli/usage-errors.js'
import {allCommands, runCommand} from '../../helpers/cli/run-command.js'

/** Commands that users of other tools might type, and the equivalent homelab command. */
const MEANT: Readonly<Record<string, string>> = {
  'vm get db': 'proxmox vm show db',
  'vm describe db': 'proxmox vm show db',
  'vm info db': 'proxmox vm show db',
  'proxmox vm status db': 'proxmox vm show db',
  'cluster info': 'proxmox cluster status',
  'proxmox vm top db': 'proxmox vm stats db',
  'lxc usage dns': 'proxmox lxc stats dns',
  'vm restart db': 'proxmox vm reboot NAME',
  'node restart pve1': 'proxmox node reboot NODE',
  'vm kill db': 'proxmox vm stop NAME',
  'vm poweroff db': 'proxmox vm stop NAME',
  'vm destroy db': 'proxmox vm delete NAME',
  'vm disk destroy db scsi1': 'proxmox vm disk remove NAME DISK',
  'vm move db pve2': 'proxmox vm migrate NAME --to NODE',
  rebalance: 'proxmox vm migrate NAME --to auto',
  'vm edit db': 'proxmox vm config edit NAME',
  'vm update db': 'proxmox vm set NAME',
  'vm memory db 4GiB': 'proxmox vm set NAME --memory SIZE',
  'vm shell db': 'proxmox vm ssh NAME',
  'vm logs db': 'proxmox task list --guest db',
  'vm logs': 'proxmox task list --guest NAME',
  'node logs pve1': 'proxmox node syslog pve1',
  'vm new web': 'proxmox vm create NAME TEMPLATE',
  'container list': 'proxmox lxc list',
  'proxmox container create web': 'proxmox lxc create NAME TEMPLATE',
  'list nodes': 'proxmox node list',
  'pct list': 'proxmox lxc list',
  'pct destroy 200': 'proxmox lxc delete NAME',
  'qm start 100': 'proxmox vm start NAME',
  'proxmox qm list': 'proxmox vm list',
  'vm snapshot db': 'proxmox snapshot create NAME',
  'snapshot restore db before': 'proxmox snapshot rollback NAME',
  'snapshot revert db before': 'proxmox snapshot rollback NAME',
  'vm restore db': 'proxmox snapshot rollback NAME, or: homelab proxmox backup restore BACKUP',
  'vm revert db': 'proxmox snapshot rollback NAME, or: homelab proxmox backup restore BACKUP',
  'vm backup db': 'proxmox backup run GUEST',
  'backup create db': 'proxmox backup run GUEST',
  'backup now db': 'proxmox backup run GUEST',
  'backup schedule db': 'proxmox job create GUEST',
  'create vm web': 'proxmox vm create NAME TEMPLATE',
  'describe vms db': 'proxmox vm show db',
  'list containers': 'proxmox lxc list',
  'restart db': 'proxmox guest reboot NAME',
  'proxmox vm strat db': 'proxmox vm start NAME',
  'proxmox snaphsot list db': 'proxmox snapshot list db',
  list: 'proxmox guest list',
  'console db': 'proxmox vm console NAME',
  'proxmox vm why scratch': 'proxmox task why scratch',
  'proxmox vm log db': 'proxmox task list --guest db',
  'proxmox firewall block db 22':
    'proxmox firewall rule add --guest NAME --direction in --action DROP --protocol tcp --port PORT',
  'proxmox user add anna': 'proxmox user create USER@pve',
  'proxmox share db anna': 'proxmox acl add GUEST --user USER@pve --role PVEVMUser --create-user',
  'proxmox vm move db pve2': 'proxmox vm migrate NAME --to NODE',
  'proxmox storage clean':
    'proxmox backup prune GUEST, or: homelab proxmox snapshot prune NAME, or: homelab proxmox storage usage',
  'proxmox backups': 'proxmox backup list',
  'proxmox vm snapshot db before': 'proxmox snapshot create NAME',
  'proxmox vm edit db': 'proxmox vm config edit NAME',
  'proxmox vm restart git': 'proxmox vm reboot NAME',
  'proxmox vm kill git': 'proxmox vm stop NAME',
  'proxmox vm copy git git2': 'proxmox vm clone SOURCE NAME',
  'proxmox vm info db': 'proxmox vm show db',
  'proxmox container create test': 'proxmox lxc create NAME TEMPLATE',
  'proxmox update': 'proxmox node updates NODE, or: homelab autopilot upgrade-nodes',
  'proxmox vm autostart db on': 'proxmox vm set NAME --on-boot',
  'proxmox tasks': 'proxmox task list',
  status: 'autopilot status, or: homelab proxmox cluster status',
  'proxmox vm undo':
    'proxmox undo ID, or: homelab proxmox snapshot rollback NAME, or: homelab proxmox backup restore BACKUP',
  vms: 'proxmox vm list',
  ps: 'proxmox guest list',
  ls: 'proxmox guest list',
  'get vms': 'proxmox vm list',
  'get nodes': 'proxmox node list',
  'describe vm db': 'proxmox vm show db',
  'delete vm db': 'proxmox vm delete NAME',
  'vm del db': 'proxmox vm delete NAME',
  'vm remove db': 'proxmox vm delete NAME',
  'run ubuntu': 'proxmox vm create NAME TEMPLATE',
  'launch ubuntu web': 'proxmox vm create NAME TEMPLATE',
  'vm launch web': 'proxmox vm create NAME TEMPLATE',
  'exec db ls': 'proxmox vm exec NAME',
  'ssh db': 'proxmox guest ssh NAME',
  'vm login db': 'proxmox vm ssh NAME',
  'start db': 'autopilot start, or: homelab proxmox guest start NAME',
  'stop db': 'autopilot stop, or: homelab proxmox guest stop NAME',
  'shutdown db': 'proxmox guest shutdown NAME',
  'vm power off db': 'proxmox vm stop NAME',
  'vm boot db': 'proxmox vm start NAME',
  'vm up db': 'proxmox vm start NAME',
  'vm down db': 'proxmox vm stop NAME',
  'start vm db': 'proxmox vm start NAME',
  'vm db start': 'proxmox vm start NAME',
  'guest config show db': 'proxmox vm config show db',
  guests: 'proxmox guest list',
  'guest restart db': 'proxmox guest reboot NAME',
  'guest rename db': 'proxmox vm rename GUEST NAME, or: homelab proxmox lxc rename GUEST NAME',
  'db start': 'proxmox guest start NAME',
  'ip db': 'proxmox vm ip db',
  'vm vnc db': 'proxmox vm console NAME',
  'vm cpu db 4': 'proxmox vm set NAME --cores N',
  'vm cores db 4': 'proxmox vm set NAME --cores N',
  'vm ram db 8G': 'proxmox vm set NAME --memory SIZE',
  'vm scale db --memory 8G': 'proxmox vm set NAME',
  'vm add web': 'proxmox vm create NAME TEMPLATE',
  'add vm web': 'proxmox vm create NAME TEMPLATE',
  'vm snapshots db': 'proxmox snapshot list db',
  'vm snapshot list db': 'proxmox snapshot list db',
  'vm snapshot create db before': 'proxmox snapshot create NAME',
  'snapshot db': 'proxmox snapshot create NAME',
  snapshots: 'proxmox snapshot list',
  'snapshot take db before': 'proxmox snapshot create NAME',
  'snapshot add db before': 'proxmox snapshot create NAME',
  'snapshot remove db before': 'proxmox snapshot delete NAME',
  'vm backups db': 'proxmox backup list db',
  'backup db': 'proxmox backup run GUEST',
  'restore db':
    'autopilot restore, or: homelab proxmox snapshot rollback NAME, or: homelab proxmox backup restore BACKUP',
  'backup status': 'proxmox backup list',
  'backup schedule': 'proxmox job create GUEST',
  nodes: 'proxmox node list',
  hosts: 'proxmox node list',
  'host list': 'proxmox node list',
  'server list': 'proxmox vm list',
  'server create web': 'proxmox vm create NAME TEMPLATE',
  'node update pve1': 'proxmox node updates pve1',
  'node upgrade pve1': 'proxmox node updates pve1, or: homelab autopilot upgrade-nodes',
  update: 'autopilot update, or: homelab proxmox node updates NODE, or: homelab autopilot upgrade-nodes',
  upgrade: 'proxmox node updates NODE, or: homelab autopilot upgrade-nodes',
  'drain pve1': 'proxmox node drain NODE, or: homelab proxmox storage drain STORAGE',
  'node undrain pve1': 'proxmox node return NODE',
  'cordon pve1': 'proxmox node drain NODE',
  'node maintenance pve1': 'proxmox node maintenance on NODE',
  'node evacuate pve1': 'proxmox node drain NODE',
  'node info pve1': 'proxmox node show pve1',
  disks: 'proxmox vm disk list NAME',
  'disk list': 'proxmox vm disk list NAME',
  'disk add db 20G': 'proxmox vm disk add NAME DISK',
  'vm disk create db 20G': 'proxmox vm disk add NAME DISK',
  'vm disk extend db 20G': 'proxmox vm disk resize NAME DISK SIZE',
  df: 'proxmox storage usage',
  'storage df': 'proxmox storage usage',
  isos: 'proxmox iso list',
  images: 'proxmox image list',
  'image pull ubuntu-24.04': 'proxmox image download SOURCE',
  templates: 'proxmox template list',
  'upload debian.iso':
    'proxmox image upload FILE, or: homelab proxmox iso upload FILE, or: homelab proxmox template upload FILE',
  'volume list': 'proxmox vm disk list NAME',
  login: 'auth login',
  logout: 'auth logout',
  'proxmox version': '--version',
  'proxmox whoami': 'auth status',
  'get all': 'proxmox cluster resources',
  'get pods': 'proxmox cluster resources',
  'get snapshots db': 'proxmox snapshot list db',
  'get backups db': 'proxmox backup list db',
  'get vms db': 'proxmox vm show db',
  'vm view db': 'proxmox vm show db',
  'cluster-info': 'proxmox cluster status',
  'api-resources': 'proxmox api paths TEXT',
  'auth switch': 'context use',
  'config view': 'config show',
  'config current-context': 'context list',
  'config get-contexts': 'context list',
  'config use-context home': 'context use',
  users: 'proxmox user list',
  'passwd anna': 'proxmox user password USER',
  permissions: 'proxmox acl list',
  'permission add anna db': 'proxmox acl add PATH',
  'grant anna db': 'proxmox acl add GUEST --user USER@pve --role PVEVMUser --create-user',
  'vm share db anna': 'proxmox acl add GUEST --user USER@pve --role PVEVMUser --create-user',
  'unshare db anna': 'proxmox acl remove GUEST --user USER@pve --role PVEVMUser',
  'restore db yesterday':
    'autopilot restore, or: homelab proxmox snapshot rollback NAME, or: homelab proxmox backup restore BACKUP',
  'disk bigger': 'proxmox vm disk resize NAME DISK SIZE',
  'lxc memory dns 1G': 'proxmox lxc set NAME --memory SIZE',
  'vm permissions db': 'proxmox acl list',
  'firewall list': 'proxmox firewall rule list',
  'firewall rules': 'proxmox firewall rule list',
  'vm firewall db': 'proxmox firewall rule list --guest db',
  'bridge list': 'proxmox network list',
  'vm network db': 'proxmox vm nic list db',
  'vm usb add db': 'proxmox vm config set NAME usb0=host=ID',
  'vm passthrough db': 'proxmox vm config set NAME hostpci0=ADDRESS',
  'vm tag db prod': 'proxmox vm tag add NAME',
  'vm protect db': 'proxmox vm set NAME --protection',
  'vm convert db': 'proxmox vm template NAME',
  'vm export db': 'proxmox export KIND NAME, or: homelab proxmox backup run GUEST',
  'cp file.txt db:/tmp': 'proxmox vm file push NAME LOCAL REMOTE',
  'logs db': 'autopilot logs, or: homelab proxmox task list --guest db',
  logs: 'autopilot logs, or: homelab proxmox task list --guest NAME',
  events: 'proxmox cluster log',
  'vm history db': 'proxmox history NAME, or: homelab proxmox task list --guest db',
  jobs: 'proxmox job list',
  'task kill UPID:x': 'proxmox task stop UPID',
  'task cancel UPID:x': 'proxmox task stop UPID',
  stats: 'proxmox vm stats',
  usage: 'proxmox storage usage',
  health: 'doctor',
  check: 'autopilot check, or: homelab doctor',
  'cluster nodes': 'proxmox node list',
  'vm onboot db': 'proxmox vm set NAME --on-boot',
  'vm enable db': 'proxmox vm set NAME --on-boot',
  'vm hibernate db': 'proxmox vm suspend NAME',
  'vm wake db': 'proxmox vm resume NAME',
  'vm duplicate db web': 'proxmox vm clone SOURCE NAME',
  'migrate db pve2': 'proxmox vm migrate NAME',
  'vm logs db -f': 'proxmox task list --guest db',
  memory: 'top',
  'vm network set db dhcp': 'proxmox vm nic set NAME NIC',
  'vm upgrade db': 'autopilot update',
  'vm add disk db 10G': 'proxmox vm disk add NAME DISK',
  'vm iso db debian.iso': 'proxmox vm config set NAME ide2=STORAGE:iso/FILE,media=cdrom',
  'vm eject db': 'proxmox vm config set NAME ide2=none,media=cdrom',
  'backup verify db': 'autopilot backup test',
  'storage free': 'proxmox storage usage',
  'firewall enable --guest db':
    'proxmox firewall options set --guest NAME --enabled, or: homelab proxmox firewall options set --enabled',
  'firewall off':
    'proxmox firewall options set --guest NAME --no-enabled, or: homelab proxmox firewall options set --no-enabled',
  'firewall add db 22': 'proxmox firewall allow GUEST PORT',
  'node off pve1': 'proxmox node shutdown NODE',
  'user grant anna db': 'proxmox acl add GUEST --user USER@pve --role PVEVMUser --create-user',
  'api-key create': 'proxmox token create ID',
  'use home': 'context use',
  demo: 'simulator start',
  repair: 'doctor',
  dashboard: 'autopilot dashboard, or: homelab autopilot serve',
  'task failed': 'proxmox task list --errors',
  'ha enable db': 'proxmox ha add NAME',
  'reset password': 'proxmox user password USER',
  'wake pve1': 'proxmox node wake NODE',
  'copy file db': 'proxmox vm file push NAME LOCAL REMOTE',
  'vm state db': 'proxmox vm show db',
  'vm interface list db': 'proxmox vm nic list db',
  'vm notes db hello': 'proxmox vm set NAME --description TEXT',
  'vm schedule db': 'proxmox job create GUEST',
  'vm port db 80': 'proxmox firewall allow GUEST PORT',
  'backup missing': 'proxmox backup audit',
  'backup keep 3': 'proxmox backup prune GUEST',
  'snapshot compare db a b': 'proxmox snapshot diff db a b',
  'user disable anna': 'proxmox user set USER --no-enabled',
  'log in': 'auth login',
  'vm config db': 'proxmox vm config show db',
  'vm label db prod': 'proxmox vm tag add NAME',
}

/** Guesses that no rule knows, and the first match in the help. */
const FOUND: Readonly<Record<string, string>> = {
  'vm resize db scsi0 +10G': 'proxmox vm disk resize NAME DISK SIZE',
  'vm pause db': 'proxmox vm suspend NAME',
  'vm connect db': 'proxmox vm ssh NAME',
  'vm rollback db before': 'proxmox snapshot rollback NAME',
  'backup all': 'proxmox backup run GUEST',
  'autopilot find cat': 'autopilot backup find',
  'vm disk grow db 20G': 'proxmox vm disk resize NAME DISK SIZE',
  'firewall open db 443': 'proxmox firewall allow GUEST PORT',
  'disk usage': 'proxmox storage usage',
  'cluster health': 'proxmox cluster status',
  'autopilot login': 'autopilot dashboard',
  'job disable nightly': 'proxmox job set JOB --disable',
  'vm create web --size 4G': 'proxmox vm create NAME --disk-size',
  'vm list --sort-by=.name': 'proxmox vm list --sort',
  'lxc create dns debian-12 --password x': 'proxmox lxc create NAME --password-stdin',
}

/** Commands that users might guess without reading the help, and that must work as typed. */
const WORKS = [
  'vm list',
  'vm ls',
  'vm rename scratch playpen',
  'proxmox vm rename scratch playpen',
  'proxmox vm list --sort memory',
  'proxmox vm disk add db 20G',
  'proxmox vm console db',
  'proxmox vm set db --memory 8G',
  'proxmox vm start 103',
  'proxmox vm ssh db',
  'proxmox iso upload debian.iso',
  'proxmox node shutdown pve3',
  'vm set db memory=8G',
  'vm set db --cores 4 name=web',
  'lxc set dns --memory 1G',
  'vm ip db',
  'vm delete db --force',
  'node disks',
  'task ls',
]

describe('the word proxmox', () => {
  it('every command works without the word proxmox', async () => {
    for (const {id} of await allCommands()) {
      const words = id.split(':')
      expect(fullWords(words)).to.deep.equal(words)
      // Fails for a new command at the top that main.ts does not know, and for one with the name of a noun below proxmox.
      if (words[0] === 'proxmox') expect(fullWords(words.slice(1))).to.deep.equal(words)
    }
  })

  it('help works without the word proxmox', async () => {
    const {stdout} = await runCommand(['help', 'proxmox', 'vm', 'list'])
    expect(stdout).to.include('homelab proxmox vm list')
    expect((await runCommand(['vm', 'list', '--help'])).stdout).to.equal(stdout)
    expect((await runCommand(['help', 'vm', 'list'])).stdout).to.equal(stdout)
    expect((await runCommand(['help', 'vm'])).stdout).to.equal((await runCommand(['proxmox', 'vm'])).stdout)
  })
})

describe('commands from other tools', () => {
  for (const [typed, meant] of Object.entries(MEANT)) {
    it(`${typed}: ${meant}`, async () => {
      const {exitCode, json, stderr} = await runCommand([...typed.split(' '), '--json'])
      expect(exitCode).to.equal(2)
      const {error} = json()
      expect(stderr).to.equal(`error: ${error.message}\nhint: ${error.hint}\n`)
      expect(error).to.include({exitCode: 2, hint: `did you mean: homelab ${meant}`})
      expect(error.message).to.match(/^unknown command "/)
    })
  }

  for (const [typed, found] of Object.entries(FOUND)) {
    it(`${typed}: the help has ${found}`, async () => {
      const {exitCode, stderr} = await runCommand(typed.split(' '))
      expect(exitCode).to.equal(2)
      expect(stderr).to.include(`hint: the help has these matches:\n  homelab ${found}`)
    })
  }

  it('commands from other tools get the same suggestion with --help', async () => {
    const {exitCode, stderr} = await runCommand(['vm', 'restart', 'db', '--help'])
    expect(exitCode).to.equal(2)
    expect(stderr).to.include('hint: did you mean: homelab proxmox vm reboot NAME')
  })

  for (const typed of ['lxc set dns --ip dhcp', 'ct set dns --gateway=192.0.2.1 --ip 192.0.2.53/24']) {
    it(`${typed} names the command that changes an address`, async () => {
      const {exitCode, stderr} = await runCommand(typed.split(' '))
      expect(exitCode).to.equal(2)
      expect(stderr).to.contain('homelab proxmox lxc nic set NAME net0 --ip ADDRESS')
    })
  }

  for (const typed of WORKS) {
    it(`${typed} works`, async () => {
      const {exitCode, stderr} = await runCommand([...typed.split(' '), '--yes'])
      // Without a cluster it gets no further.
      expect(stderr).to.match(/^error: (no cluster is configured|a console needs a terminal|cannot read "debian)/m)
      expect(exitCode).to.be.oneOf([2, 5, 78])
    })
  }

  for (const typed of [
    'proxmox vm wipe db',
    'vm halt db',
    'proxmox vm constructor',
    'vm frobnicate db',
    'proxmox vm stzzt db',
  ]) {
    it(`suggests nothing for ${typed}`, async () => {
      const {exitCode, stderr} = await runCommand(typed.split(' '))
      expect(exitCode).to.equal(2)
      expect(stderr).to.match(/^hint: To list the commands: homelab proxmox vm --help$/m)
    })
  }

  for (const typed of ['vlan list', 'docker list', 'wiki create', 'snapshot download db']) {
    it(`suggests nothing that means something else for ${typed}`, async () => {
      const {exitCode, stderr} = await runCommand(typed.split(' '))
      expect(exitCode).to.equal(2)
      expect(stderr).to.match(/^hint: To list the commands: homelab (proxmox snapshot )?--help$/m)
    })
  }
})

/** Words that turn the meaning around, in both directions. */
const OPPOSITES = [
  ['enable', 'disable'],
  ['max', 'min'],
  ['up', 'down'],
  ['in', 'out'],
  ['on', 'off'],
  ['with', 'without'],
  ['older', 'newer'],
  ['include', 'exclude'],
  ['source', 'destination'],
  ['start', 'stop'],
  ['first', 'last'],
  ['before', 'after'],
  ['keep', 'delete'],
  ['all', 'any'],
  ['4', '6'],
]

function oppositesOf(flag: string): string[] {
  const turned = OPPOSITES.flatMap(([a = '', b = '']) =>
    [new Map([[a, b]]), new Map([[b, a]])].map((other) =>
      flag
        .split(/(-|\d)/)
        .map((part) => other.get(part) ?? part)
        .join(''),
    ),
  )
  return [...['un', 'no-', 'no', 'non-', 'not-', 'dis', 'in'].map((start) => start + flag), ...turned]
}

describe('suggested flags', () => {
  it('a suggested flag never means the opposite of the typed one', async () => {
    for (const {flags, id} of await allCommands()) {
      const names = Object.entries(flags).flatMap(([name, flag]) =>
        flag.type === 'boolean' && flag.allowNo === true ? [name, `no-${name}`] : [name],
      )
      for (const flag of names) {
        for (const typed of oppositesOf(flag)) {
          if (!names.includes(typed)) expect(meantFlag(typed, names), `${id} --${typed}`).not.to.equal(flag)
        }
      }
    }
  })

  for (const [typed, hint] of Object.entries({
    'lxc create x --unprivileged': 'this is the default without --privileged; see homelab proxmox lxc create --help',
    'vm create --name web': 'the name needs no flag: homelab proxmox vm create NAME TEMPLATE; see',
    'vm create web --template ubuntu-22.04': 'the template needs no flag: homelab proxmox vm create NAME TEMPLATE; see',
    'lxc create dns --from debian-12': 'the template needs no flag: homelab proxmox lxc create NAME TEMPLATE; see',
    'vm create web --ram 4G': 'did you mean --memory? see',
    'vm create web --cpus 4': 'did you mean --cores? see',
    'vm create web --memroy 4G': 'did you mean --memory? see',
    'vm migrate db --target pve2': 'did you mean --to? see',
    'vm start db --no-wiat': 'did you mean --no-wait? see',
    'vm list --running': 'did you mean --selector status=running? see',
    'vm start --node pve1': 'did you mean --selector node=…? see',
    'vm list --tag prod': 'did you mean --selector tag=…? see',
    'vm list --status running': 'did you mean --selector status=…? see',
    'vm list --format json': 'did you mean --output? see',
    'vm list running': 'to filter: -l name=…, node=…, status=… or tag=…; see',
    'vm set db --ram 8G': 'did you mean --memory? see',
    'proxmox backup list --today': 'did you mean --newer-than 1d? see',
    'template download local debian-12': 'other values need a flag, such as --storage',
    'top memory': 'leave it out: homelab top; see',
  })) {
    it(`${typed}: ${hint}`, async () => {
      const {exitCode, stderr} = await runCommand(typed.split(' '))
      expect(exitCode).to.equal(2)
      expect(stderr).to.include(`hint: ${hint}`)
    })
  }
})
