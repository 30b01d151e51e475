/** Installs and downloads everything that the system tests need, because they run without a network. */

import {spawnSync} from 'node:child_process'
import {createHash} from 'node:crypto'
import {existsSync, readFileSync} from 'node:fs'
import {fileURLToPath} from 'node:url'
import {HOST, runtimeFor} from '../release/bun-runtime.mjs'

/** Debian packages, by the program or file that shows they are installed. */
const PACKAGES = {
  '/usr/lib/python3/dist-packages/fusepy.py': 'python3-fusepy',
  '/usr/lib/python3/dist-packages/jsonschema': 'python3-jsonschema',
  '/usr/lib/python3/dist-packages/proxmoxer': 'python3-proxmoxer',
  '/usr/lib/python3/dist-packages/requests': 'python3-requests',
  '/usr/lib/postgresql/*/lib': 'postgresql',
  '/usr/share/gocode/src/github.com/vmware/govmomi': 'golang-github-vmware-govmomi-dev',
  'ansible-playbook': 'ansible-core',
  'apt-ftparchive': 'apt-utils',
  busybox: 'busybox-static',
  bzip2: 'bzip2',
  caddy: 'caddy',
  chromium: 'chromium',
  curl: 'curl',
  debootstrap: 'debootstrap',
  'docker-compose': 'docker-compose',
  'docker-registry': 'docker-registry',
  dockerd: 'docker.io',
  fish: 'fish',
  getfattr: 'attr',
  git: 'git',
  go: 'golang-go',
  ip: 'iproute2',
  jq: 'jq',
  libvirtd: 'libvirt-daemon-system libvirt-daemon-driver-qemu',
  mariadbd: 'mariadb-server',
  mke2fs: 'e2fsprogs',
  'mkfs.xfs': 'xfsprogs',
  mmdebstrap: 'mmdebstrap',
  ping: 'iputils-ping',
  promtool: 'prometheus',
  'qemu-img': 'qemu-utils',
  'qemu-system-x86_64': 'qemu-system-x86',
  rclone: 'rclone',
  'redis-server': 'redis-server',
  restic: 'restic',
  setfacl: 'acl',
  shasum: 'perl',
  shellcheck: 'shellcheck',
  shfmt: 'shfmt',
  sqlite3: 'sqlite3',
  ssh: 'openssh-client',
  sshd: 'openssh-server',
  sudo: 'sudo',
  swtpm_setup: 'swtpm swtpm-tools',
  'systemd-analyze': 'systemd',
  'update-ca-certificates': 'ca-certificates',
  virsh: 'libvirt-clients',
  wget: 'wget',
  xz: 'xz-utils',
  zsh: 'zsh',
  zstd: 'zstd',
  '/usr/share/OVMF': 'ovmf',
}
const needsWine = process.argv.includes('--wine')
if (needsWine) PACKAGES.wine = 'wine wine64'

const run = (line) =>
  spawnSync('sh', ['-c', `PATH=$PATH:/usr/sbin; ${line}`], {stdio: ['ignore', 'ignore', 'inherit']}).status === 0
const missing = () => Object.keys(PACKAGES).filter((program) => !run(`command -v ${program} || test -e ${program}`))

const root = process.getuid?.() === 0 ? '' : 'sudo -n '
const packages = missing().map((program) => PACKAGES[program])
if (packages.length > 0) {
  run(`${root}apt-get update -qq`)
  run(`${root}env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends ${packages.join(' ')}`)
}

const left = missing()
if (left.length > 0) {
  process.stderr.write(
    `The system tests need ${left.join(', ')}. Install: ${left.map((it) => PACKAGES[it]).join(' ')}\n`,
  )
  process.exitCode = 1
}

// The Proxmox modules are in Debian's `ansible`. Installing its 19,000 files takes 22 s; extracting one collection takes 3 s.
const collections = fileURLToPath(new URL('../../node_modules/.cache/ansible', import.meta.url))
const COLLECTION = 'ansible_collections/community/general'
if (!existsSync(`${collections}/${COLLECTION}`)) {
  const steps = [
    `mkdir -p '${collections}' && cd '${collections}'`,
    `(apt-get download -qq ansible || (${root}apt-get update -qq && apt-get download -qq ansible))`,
    `dpkg-deb --fsys-tarfile ansible_*.deb | tar -x --strip-components=5 ./usr/lib/python3/dist-packages/${COLLECTION}`,
    'rm ansible_*.deb',
  ]
  if (!run(steps.join(' && '))) {
    process.stderr.write("Cannot extract the Proxmox modules from Debian's ansible package.\n")
    process.exitCode = 1
  }
}

// The cloud kernel only runs in QEMU, so it is unpacked instead of installed. That takes 15 s, so the smoke tests go without.
const kernel = fileURLToPath(new URL('../../node_modules/.cache/cloud-kernel', import.meta.url))
if (process.argv.includes('--cloud-kernel') && !existsSync(`${kernel}/vmlinuz`)) {
  const image = `$(apt-cache depends linux-image-cloud-amd64 | awk '/Depends: linux-image/ {print $2}')`
  const steps = [
    `mkdir -p '${kernel}' && cd '${kernel}'`,
    `(apt-get download -qq ${image} || (${root}apt-get update -qq && apt-get download -qq ${image}))`,
    'dpkg-deb --extract linux-image-*.deb . && rm linux-image-*.deb',
    // Since Debian 13, the modules are below /usr.
    '(test -d lib || mv usr/lib lib)',
    'cp boot/vmlinuz-* vmlinuz',
  ]
  if (!run(steps.join(' && '))) {
    process.stderr.write("Cannot unpack Debian's cloud kernel.\n")
    process.exitCode = 1
  }
}

function installFromConda(prefix, ...args) {
  const options = ['--yes', '--quiet', '--prefix', prefix, '--channel', 'conda-forge']
  return spawnSync('micromamba', ['create', ...options, ...args], {stdio: ['ignore', 'ignore', 'inherit']}).status === 0
}

// Debian's restic is old, and reports damage differently. Without micromamba, the tests use only the restic on the PATH.
const currentRestic = fileURLToPath(new URL('../../node_modules/.cache/restic', import.meta.url))
if (!existsSync(`${currentRestic}/bin/restic`) && run('command -v micromamba')) {
  if (!installFromConda(currentRestic, 'restic')) {
    process.stderr.write('Cannot install a current restic. The tests use only the one on the PATH.\n')
  }
}

// Debian's stable Docker lacks the containerd image store, which new installations use.
// Compose comes with it, because Debian's stable Compose 1.29 fails with a current Docker.
const currentDocker = fileURLToPath(new URL('../../node_modules/.cache/docker', import.meta.url))
const unpackDocker = fileURLToPath(new URL('current-docker.sh', import.meta.url))
if (!existsSync(currentDocker) && !run(`'${unpackDocker}' '${currentDocker}'`)) {
  process.stderr.write('Cannot unpack a current Docker. The tests use the one on the PATH.\n')
}

const windowsNode = fileURLToPath(new URL('../../node_modules/.cache/windows-node', import.meta.url))
if (needsWine && !process.env.WINDOWS_NODE && !existsSync(`${windowsNode}/node.exe`)) {
  if (!installFromConda(windowsNode, '--platform', 'win-64', 'nodejs=26')) {
    process.stderr.write('Cannot install Node.js for Windows. Install micromamba, or set WINDOWS_NODE to a node.exe.\n')
    process.exitCode = 1
  }
}

// Debian has VMware's simulator only as a library. Compiling it takes 40 s, so the program is kept under the hash of its source.
const esxiSource = fileURLToPath(new URL('../../test/system/esxi/main.go', import.meta.url))
const esxiHash = createHash('sha256').update(readFileSync(esxiSource)).digest('hex').slice(0, 12)
const esxiSimulator = fileURLToPath(new URL(`../../node_modules/.cache/esxi-simulator-${esxiHash}`, import.meta.url))
if (!existsSync(esxiSimulator)) {
  // The build needs no C compiler, and is faster without optimizations and debug information.
  const flags = `-gcflags='all=-N -l -dwarf=false' -ldflags='-s -w'`
  if (
    !run(
      `CGO_ENABLED=0 GO111MODULE=off GOPATH=/usr/share/gocode go build ${flags} -o '${esxiSimulator}' '${esxiSource}'`,
    )
  ) {
    process.stderr.write("Cannot build VMware's simulator.\n")
    process.exitCode = 1
  }
}

await runtimeFor(HOST)
