import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {readPackages, readProblem} from '../../../../src/autopilot/updates/package-report.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const recorded = (name: string): string =>
  fs.readFileSync(path.join(__dirname, '../../../fixtures/packages', `${name}.txt`), 'utf8')

/** `nextcloud 1 > 2 kept back (old-lib would be removed)` */
const read = (manager: Parameters<typeof readPackages>[0], text: string): string[] =>
  expectOk(readPackages(manager, text)).map(({available = '', installed = '', name, reason, state = ''}) =>
    [name, installed && `${installed} >`, available, state, reason && `(${reason})`].filter(Boolean).join(' '),
  )

const KEPT = [
  'dep 1 > 2 kept back (needs held (>= 2) but 1 is to be installed)',
  'held 1 > 2 on hold',
  'miss 1 > 2 kept back (needs nowhere (>= 3) but it is not installable)',
  'nextcloud 1 > 2 kept back (old-lib would be removed)',
  'ph 1 > 2 phased',
]
const UNREAD = [
  'http://deb.example.org/debian out of reach (Could not connect to deb.example.org:80 (192.0.2.7). - connect (111: Connection refused))',
  'https://enterprise.proxmox.com/debian/pve out of reach (401 Unauthorized)',
]

describe('package manager output', () => {
  // Ubuntu 22.04 words it like Debian 12, and 24.04 like Debian 13. Debian 11 does not mention what cannot be installed at all.
  for (const [release, left] of [
    ['11', [KEPT[0], KEPT[1], KEPT[3]]],
    ['12', KEPT],
    ['13', KEPT],
  ] as const) {
    it(`parses apt output from Debian ${release}`, () => {
      expect(read('apt', recorded(`apt-debian-${release}`))).to.have.members([
        ...['extra 1', 'fine 1 > 2', 'half 2 > half-installed', ...left, ...UNREAD],
      ])
    })
  }

  it('parses apt output about a missing dependency and its fixed version', () => {
    const said = (updates: string): string => `== packages\niU  app 2\niF  demo 2\niHR torn 1\n== updates\n${updates}`
    const unmet = `The following packages have unmet dependencies:
 app : Depends: lib (>= 2) but 1 is installed
E: Unmet dependencies. Try 'apt --fix-broken install' with no packages (or specify a solution).
== end 100`
    expect(read('apt', said(unmet))).to.deep.equal([
      'app 2 > half-installed (needs lib (>= 2) but 1 is installed)',
      'demo 2 > half-installed',
      'torn 1 > half-installed',
    ])
    expect(read('apt', said('Inst demo [2] (3 Debian:13.2/stable [all])\n== end 0'))[0]).to.equal('demo 2 > 3')
  })

  it('parses apt output about untrusted sources and missing releases', () => {
    const lists = `W: GPG error: http://a.example.org stable InRelease: The following signatures couldn't be verified because the public key is not available: NO_PUBKEY 0E98404D386FA1D9
E: The repository 'http://a.example.org stable InRelease' is not signed.
E: The repository 'http://b.example.org/debian squeeze Release' does not have a Release file.
E: Release file for http://c.example.org/dists/x/InRelease is not valid yet (invalid for another 3h 2min 1s). Updates for this repository will not be applied.
W: http://d.example.org/dists/x/InRelease: Signature by key 0AB215679C571D1C8325275B9BDB3D89CE49EC21 uses weak algorithm (rsa1024)
W: Target Packages (main/binary-amd64/Packages) is configured multiple times in /etc/apt/sources.list:1`
    expect(
      read('apt', `== lists\n${lists}\n== end 100\n== updates\n== end 0`).map((line) => line.split(' out of')[0]),
    ).to.have.members(['http://a.example.org', 'http://b.example.org/debian', 'http://c.example.org'])
  })

  it('parses apt output without any source', () => {
    const said = (lists: string) => `== lists\n${lists}Reading package lists...\n== end 0\n== updates\n== end 0`
    expect(read('apt', said(''))).to.deep.equal(['package sources out of reach (no package source is enabled)'])
    expect(read('apt', said('Hit:1 http://deb.example.org/debian trixie InRelease\n'))).to.deep.equal([])
  })

  it('parses dnf 4 output', () => {
    expect(read('dnf', recorded('dnf-4'))).to.deep.equal([
      'newname 2-1.fc41',
      'a-package-with-a-very-long-name-so-that-it-breaks-the-line 1.0.20260101git0123456789abcdef-1.fc41',
      'bash2 2-1.fc41',
      'lib 2-1.fc41 kept back (package app-1-1.fc41.noarch from @System requires lib = 1, but none of the providers can be installed)',
      'app 2-1.fc41 kept back (nothing provides nowhere needed by app-2-1.fc41.noarch from updates)',
      'held 2-1.fc41 on hold',
      'dead out of reach (Cannot download repomd.xml: Cannot download repodata/repomd.xml: All mirrors were tried)',
    ])
  })

  it('parses dnf 5 output', () => {
    expect(read('dnf', recorded('dnf-5')).map((line) => line.split(' (')[0])).to.deep.equal([
      ...['systemd-libs 259.5-1.fc44 > 259.6-1.fc44', 'which 2.23-4.fc44 > 2.25-1.fc44'],
      ...['restraint 0.4.4-1.fc39eng kept back', 'dead out of reach'],
    ])
  })

  // These samples are derived from the format strings in apk's src/app_version.c. They are not recorded.
  for (const [release, row] of [
    ['2.14', (old: string, rest: string) => `${old.padEnd(40)}< ${rest}`],
    ['3.0', (old: string, rest: string) => `${old.padEnd(45)} < ${rest}`],
  ] as const) {
    it(`parses the output of apk ${release}, with and without the tag of a repository`, () => {
      const heading = `== updates\n${'Installed:'.padEnd(42)}Available:`
      const rows = [
        row('busybox-1.36.1-r2', '1.36.1-r5 '),
        row('caddy-2.8.4-r0', '2.9.0-r0 @edge'),
        row('py3-sphinxcontrib-serializinghtml-1.1.5-r3', '2.0.0-r0 '),
      ]
      expect(read('apk', [heading, ...rows, '== end 0'].join('\n'))).to.deep.equal([
        'busybox 1.36.1-r2 > 1.36.1-r5',
        'caddy 2.8.4-r0 > 2.9.0-r0',
        'py3-sphinxcontrib-serializinghtml 1.1.5-r3 > 2.0.0-r0',
      ])
      expect(read('apk', `${heading}\n== end 0`)).to.deep.equal([])
    })
  }

  for (const [manager, output, near] of [
    ['apk', 'Installed:   Available:\na-1-r0 < 2-r0 \nb 1 -> 2\n== end 0', 'b 1 -> 2'],
    ['apk', 'b 1 -> 2\n== end 0', 'b 1 -> 2'],
    ['apt', 'Inst a [1] (2 x)\nInst b 1 2\n== end 0', 'Inst b 1 2'],
    ['apt', '1 upgraded, 0 newly installed, 0 to remove and 0 not upgraded.\nUpgr a\n== end 0', '1 upgraded'],
    ['apt', 'Upgrading:\n  a\n== end 0', 'Upgrading:'],
    ['dnf', 'a | 2-1\nOperation aborted.\n== end 1', 'Operation aborted'],
    ['dnf', ' a x86_64 2-1 updates 1 k\nb | 2-1\nUpgrade  2 Packages\nOperation aborted.\n== end 1', '2 Packages'],
    ['dnf', 'Welcome\n== end 0', 'Welcome'],
    ['apt', 'Inst a [1] (2 x)', 'incomplete'],
  ] as const) {
    it(`the unknown output ${JSON.stringify(output)} of ${manager} is a failure`, () => {
      expect(expectErr(readPackages(manager, `== updates\n${output}`)).message).to.contain(near)
    })
  }

  it('hostile package manager output is parsed quickly', () => {
    const long = 200_000
    for (const line of [
      '1-'.repeat(long),
      `${'9'.repeat(long)} `,
      ' a\n'.repeat(long),
      '\n'.repeat(long),
      ': '.repeat(long),
      'Inst a [\n'.repeat(long),
    ]) {
      for (const manager of ['apk', 'apt', 'dnf'] as const) {
        const report = readPackages(manager, `== lists\nE: ${line}\n== updates\n ${line}\n== end 0\n== all\n${line}`)
        expect(report.unwrapOr([])).to.deep.equal([])
      }
    }

    const kept = 'Skipping packages\n a noarch 1-1 b 1 k\n Problem: x candidate for package a-1\n'
    expect(readPackages('dnf', `== updates\n${kept}${'\n'.repeat(long)}== end 0`).isOk()).to.equal(true)
  })

  it('a failed package manager is never reported as up to date', () => {
    for (const [manager, text, problem] of [
      ['apt', '== lists\n== end 0\n== updates\nsh: 1: apt-get: not found\n== end 127', 'sh: 1: apt-get: not found'],
      [
        'apt',
        '== lists\nE: The list of sources could not be read.\n== end 100',
        'E: The list of sources could not be read.',
      ],
      ['dnf', '== updates\nError: No space left on device\n== end 1', 'Error: No space left on device'],
      ['apk', '== updates\nERROR: Unable to lock database\n== end 99', 'ERROR: Unable to lock database'],
      ['apk', '== updates\n== end 1', 'updates ended with exit code 1'],
    ] as const) {
      expect(expectErr(readPackages(manager, text)).message).to.equal(`cannot check for updates: ${problem}`)
    }

    expect(read('dnf', '== updates\nNothing to do.\n== end 0')).to.deep.equal([])
  })
})

describe('the cause of a failed installation', () => {
  it('the cause comes from the script of the failed package, not from its dependents', () => {
    const log = `Unpacking app (2) over (1) ...
Setting up demo (2) ...
mkdir: cannot create directory /x: No space left
dpkg: error processing package demo (--configure):
 installed demo package post-installation script subprocess returned error exit status 3
Setting up lib (2) ...
dpkg: dependency problems prevent configuration of app:
 app depends on demo (>= 2); however:
  Package demo is not configured yet.

dpkg: error processing package app (--configure):
 dependency problems - leaving unconfigured
Errors were encountered while processing:
 demo
 app
E: Sub-process /usr/bin/dpkg returned an error code (1)`
    expect(readProblem(log)).to.equal('demo: mkdir: cannot create directory /x: No space left')
  })

  it('without a failed script, the cause comes from dpkg or apt', () => {
    const log = `Preparing to unpack .../lib_2.deb ...
dpkg: error processing archive /var/cache/apt/archives/lib_2_all.deb (--unpack):
 new lib package pre-installation script subprocess returned error exit status 1
Errors were encountered while processing:
 /var/cache/apt/archives/lib_2_all.deb
E: Sub-process /usr/bin/dpkg returned an error code (1)`
    expect(readProblem(log)).to.equal(
      'lib: new lib package pre-installation script subprocess returned error exit status 1',
    )
    const full = "E: You don't have enough free space in /var/cache/apt/archives/."
    expect(readProblem(`Reading package lists...\n${full}`)).to.equal(full)
    expect(readProblem('a\nb\nc\nd')).to.equal('b; c; d')
  })
})
