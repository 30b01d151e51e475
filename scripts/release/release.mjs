/**
 * Builds a release in `release/`: the standalone binary for every platform, two Debian packages, the npm tarball,
 * an SBOM for each, `install.sh`, and notes from the changelog. `SHA256SUMS` lists the files to publish. The build is
 * reproducible. The release workflow sets `REPOSITORY_URL`, from which `install.sh` downloads.
 */

import {execFileSync} from 'node:child_process'
import {createHash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {fileURLToPath} from 'node:url'
import {gzipSync} from 'node:zlib'
import {NOTICES_FILE} from '../build/notices.mjs'
import {standaloneSbom} from '../build/sbom.mjs'
import {binaryName, RUNTIMES} from './bun-runtime.mjs'
import {installScript} from './install-script.mjs'

if (process.platform !== 'linux') {
  console.error('The release build needs Linux. To build one binary, run: node scripts/release/standalone.mjs')
  process.exit(1)
}

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '../..')
const release = path.join(root, 'release')
const {author, description, version} = JSON.parse(fs.readFileSync(path.join(root, 'package.json'), 'utf8'))
const run = (program, ...args) =>
  execFileSync(program, args, {cwd: root, encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'], env})
/** All files in packages get the time of the last commit. */
const time = execFileSync('git', ['log', '-1', '--format=%ct'], {cwd: root, encoding: 'utf8'}).trim()
const env = {...process.env, SOURCE_DATE_EPOCH: time}
const PLATFORMS = Object.keys(RUNTIMES)
const PROCESSORS = ['amd64', 'arm64']
const binaryFile = (platform) => path.join(release, binaryName(platform))
const sbomFile = (artifact) => path.join(release, `homelab-${artifact}.cdx.json`)

/** Where shells look for completion. */
const COMPLETIONS = {
  bash: 'usr/share/bash-completion/completions/homelab',
  fish: 'usr/share/fish/vendor_completions.d/homelab.fish',
  zsh: 'usr/share/zsh/vendor-completions/_homelab',
}

/** After an update, the autopilot has to run the new program. There may be no systemd, or another system may be installed in a folder. */
const AFTER = `#!/bin/sh
set -e
if [ "$1" = configure ] && [ -n "$2" ] && [ -d /run/systemd/system ]; then
  systemctl try-restart homelab-autopilot.service || true
fi
`

function debianPackage(architecture) {
  const stage = fs.mkdtempSync(path.join(root, '.build-'))
  const write = (file, contents, mode = 0o644) => {
    fs.mkdirSync(path.dirname(path.join(stage, file)), {recursive: true, mode: 0o755})
    fs.writeFileSync(path.join(stage, file), contents)
    fs.chmodSync(path.join(stage, file), mode)
  }

  try {
    fs.chmodSync(stage, 0o755)
    write('usr/bin/homelab', fs.readFileSync(binaryFile(`linux-${architecture}`)), 0o755)
    for (const [shell, file] of Object.entries(COMPLETIONS)) {
      write(file, run(process.execPath, 'bin/run.js', 'completion', shell))
    }

    for (const page of fs.readdirSync(path.join(root, 'dist/man'))) {
      write(`usr/share/man/man1/${page}.gz`, gzipSync(fs.readFileSync(path.join(root, 'dist/man', page))))
    }

    write('usr/share/doc/homelab/copyright', copyright())
    write('usr/share/doc/homelab/sbom.cdx.json', fs.readFileSync(sbomFile(`linux-${architecture}`)))
    write('usr/share/doc/homelab/changelog.gz', gzipSync(fs.readFileSync(path.join(root, 'CHANGELOG.md'))))
    const kibibytes = Number(run('du', '-sk', '--apparent-size', stage).split('\t')[0])
    write(
      'DEBIAN/control',
      `Package: homelab
Version: ${version}
Architecture: ${architecture}
Maintainer: ${author} <homelab@localhost>
Installed-Size: ${kibibytes}
Section: admin
Priority: optional
Depends: libc6
Recommends: ca-certificates, openssh-client, python3, restic, zstd
Description: ${description}
 A command-line client for Proxmox VE, an autopilot for backups, updates and
 monitoring, and a simulated cluster for trying both.
`,
    )
    write('DEBIAN/postinst', AFTER, 0o755)
    const file = path.join(release, `homelab_${version}_${architecture}.deb`)
    // Debian 11 cannot read other compressions, and better ones take minutes.
    run('dpkg-deb', '--root-owner-group', '-Zxz', '-z1', '--build', stage, file)
  } finally {
    fs.rmSync(stage, {force: true, recursive: true})
  }
}

function copyright() {
  const notices = fs.readFileSync(path.join(release, NOTICES_FILE), 'utf8')
  return `homelab: GPL-3.0-or-later, see /usr/share/common-licenses/GPL-3\n\n${notices}`
}

/** Returns this version's section of the changelog, without links to files, which would not work on a release page. */
function notes() {
  const sections = fs.readFileSync(path.join(root, 'CHANGELOG.md'), 'utf8').split(/^## /m)
  const section = sections.find((text) => text.startsWith(`[${version}]`))
  if (section === undefined) throw new Error(`CHANGELOG.md has no section for version ${version}.`)
  return section
    .slice(section.indexOf('\n'))
    .replaceAll(/\[([^\]]+)\]\((?!https:)[^)]+\)/g, '$1')
    .trim()
}

const releaseNotes = notes()
const installer = installScript(process.env.REPOSITORY_URL, version)
fs.rmSync(release, {force: true, recursive: true})
run(process.execPath, 'scripts/build/build.mjs', '--force')
run(process.execPath, 'scripts/release/standalone.mjs', ...PLATFORMS)
fs.copyFileSync(path.join(root, 'dist/sbom.cdx.json'), sbomFile('npm'))
for (const platform of PLATFORMS) {
  const sbom = standaloneSbom(JSON.parse(fs.readFileSync(sbomFile('npm'), 'utf8')), platform)
  fs.writeFileSync(sbomFile(platform), JSON.stringify(sbom, undefined, 2))
}

for (const architecture of PROCESSORS) {
  debianPackage(architecture)
  // The Docker image and `autopilot deploy` need the plain file too. The number of threads would change the output.
  run('xz', '-1', '--threads=1', '--keep', binaryFile(`linux-${architecture}`))
  // macOS has no xz.
  run('gzip', '--no-name', binaryFile(`darwin-${architecture}`))
}

run(process.execPath, 'scripts/release/pack.mjs', release)
fs.writeFileSync(path.join(release, 'install.sh'), installer, {mode: 0o755})
const sums = fs
  .readdirSync(release)
  .sort()
  .map(
    (file) =>
      `${createHash('sha256')
        .update(fs.readFileSync(path.join(release, file)))
        .digest('hex')}  ${file}`,
  )
fs.writeFileSync(path.join(release, 'SHA256SUMS'), `${sums.join('\n')}\n`)
fs.writeFileSync(path.join(release, 'NOTES.md'), `${releaseNotes}\n`)
console.log(sums.join('\n'))
