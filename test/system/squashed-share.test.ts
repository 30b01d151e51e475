import {execFileSync, spawnSync} from 'node:child_process'
import fs from 'node:fs'
import {expect} from 'chai'
import {succeed} from '../helpers/autopilot/back-to-ok.js'
import {FolderSite} from '../helpers/autopilot/folder-site.js'
import {describeAsRoot} from '../helpers/programs/docker.js'
import {mountSquashed} from '../helpers/programs/squashed-share.js'

const OWNER = '4321:4322'
const LISTING = String.raw`cd nas; find . -type d -printf '%p %U:%G %m\n' -o -printf '%p %y %U:%G %m %n %T@ %s %l\n' | sort`

describeAsRoot('Folders on a share that squashes root', () => {
  let site: FolderSite

  const shell = (script: string): string => execFileSync('sh', ['-ec', script], {cwd: site.home, encoding: 'latin1'})
  const autopilot = (line: string) => site.homelab('autopilot', ...line.split(' '))
  const run = (line: string) => succeed(site, 'autopilot', ...line.split(' '))

  function configure(backend = 'files', host?: string): void {
    const services = [{name: 'photos', type: 'generic', backup_paths: [site.at('share/library')], host}]
    site.write('homelab-autopilot.yaml', JSON.stringify({backup: {root: site.at('main'), backend}, services}))
  }

  function wrap(program: string, script: string): void {
    site.write(`bin/${program}`, `#!/bin/sh\n${script}\n`)
    shell('chmod -R 755 bin')
  }

  /** Runs a restore that must be refused without a change, and returns the plain restore that it advises. */
  async function adviceOfRefused(line: string): Promise<string | undefined> {
    const before = shell(LISTING)
    const {exitCode, stderr} = await autopilot(line)
    expect([exitCode, shell(LISTING)], stderr).to.deep.equal([8, before])
    expect(stderr).to.contain('no_root_squash')
    return /restore photos --backup \S+(?: --path \S+)?/.exec(stderr)?.[0]
  }

  beforeEach(() => {
    site = new FolderSite()
    fs.chmodSync(site.home, 0o755)
    site.env['PATH'] = `${site.at('bin')}:${process.env['PATH']}`
    for (const photo of ['1.jpg', '2.jpg', 'album/3.jpg', 'album/locked/4.jpg']) {
      site.write(`nas/library/${photo}`, photo)
    }

    shell(String.raw`mkdir share; cd nas/library/album
      ln 3.jpg twin.jpg; ln -s 3.jpg link; mkfifo pipe; echo latin >"$(printf 'caf\351')"`)
    shell(`chown -hR ${OWNER} nas; chmod -R a+rX nas; chmod 555 nas/library/album/locked`)
    mountSquashed(site.at('nas'), site.at('share'))
    configure()
  })
  afterEach(() => {
    spawnSync('umount', ['--lazy', site.at('share')])
    site.remove()
  })

  for (const backend of ['files', 'restic']) {
    for (const host of [undefined, 'sudo://ops@apps']) {
      it(`the owner puts back missing files from ${backend} on ${host ?? 'this machine'}`, async () => {
        wrap('sudo', 'shift 2; SUDO_UID=4321 exec "$@"')
        wrap('ssh', 'for last; do :; done; exec sh -c "$last"')
        configure(backend, host)
        const before = shell(LISTING)
        await run('backup run')

        for (const lost of ['library/1.jpg', 'library/2.jpg library/album', 'library']) {
          shell(`cd nas; rm -r ${lost}`)
          await run('restore photos --yes')
          expect(shell(LISTING), lost).to.equal(before)
        }
      })
    }
  }

  it('the owner puts back files in their own folder, below folders of other users', async () => {
    const before = shell(`chown 33:33 nas nas/library; ${LISTING}`)
    await run('backup run')
    shell('rm -r nas/library/album/link nas/library/album/locked')
    await run('restore photos --yes')
    expect(shell(LISTING)).to.equal(before)
  })

  it("the owner's tar has no capabilities, and none of root's groups and variables", async () => {
    await run('backup run')
    shell('rm nas/library/1.jpg; install -m 666 /dev/null seen')
    wrap('tar', `{ id -G; grep CapEff /proc/self/status; env; } >${site.at('seen')}; exec /usr/bin/tar "$@"`)
    site.env['OF_ROOT'] = 'secret'
    await run('restore photos --yes')
    expect(shell('cat seen')).to.match(/^4322\nCapEff:\t0+\n/)
    expect(shell('cat seen')).not.to.contain('OF_ROOT')
  })

  it('a failure of tar ends a restore from restic, and leaves nothing on the share', async () => {
    configure('restic')
    shell(`head -c 3M /dev/urandom >nas/library/album/big; chown ${OWNER} nas/library/album/big; chmod -R a+r nas`)
    await run('backup run')
    const before = shell(`rm -r nas/library/album; ${LISTING}`)
    wrap('tar', 'echo quota exceeded >&2; exit 2')
    expect((await autopilot('restore photos --yes')).stderr).to.contain('quota exceeded')
    expect(shell(LISTING)).to.equal(before)
  })

  it('the owner deletes what a killed restore has staged', async () => {
    const before = shell(LISTING)
    await run('backup run')
    shell(`cd nas; rm library/1.jpg; mkdir -p .homelab-displaced/incoming-photos/locked/inner
      chown -R ${OWNER} .homelab-displaced; chmod -R 500 .homelab-displaced/*; chmod 700 .homelab-displaced`)
    await run('restore photos --yes')
    expect(shell(LISTING)).to.equal(before)
  })

  it('files of mixed owners are refused, with a restore of those that can come back', async () => {
    shell('chown 33:33 nas/library/1.jpg')
    await run('backup run')
    shell('rm nas/library/1.jpg nas/library/2.jpg')

    await run(`${await adviceOfRefused('restore photos --yes')} --yes`)
    expect(shell('ls nas/library')).to.equal('2.jpg\nalbum\n')
    expect(await adviceOfRefused('restore photos --yes')).to.equal(undefined)
  })

  it('a restore in place is refused, and names the plain restore only if files are missing', async () => {
    await run('backup run')
    shell('echo edited >nas/library/2.jpg')
    expect(await adviceOfRefused('restore photos --in-place --yes')).to.equal(undefined)

    shell('rm nas/library/1.jpg')
    await run(`${await adviceOfRefused('restore photos --in-place --yes')} --yes`)
    expect(shell('cat nas/library/1.jpg')).to.equal('1.jpg')
  })

  it('a recovery is refused, and names the plain restore', async () => {
    const before = shell(LISTING)
    await run('backup run')
    await run('recovery-kit --yes --to kit.yaml')
    shell('rm -r nas/library/* homelab-autopilot.yaml')

    const {stderr} = await autopilot('recover --kit kit.yaml --yes')
    const [line] = /restore photos .*--file \S+/.exec(stderr) ?? expect.fail(stderr)
    await run(`${line} --yes`)
    expect(shell(LISTING)).to.equal(before)
  })

  for (const backend of ['files', 'restic']) {
    for (const folder of ['library', 'library/album']) {
      it(`a backup to ${backend} blames the export if root cannot read ${folder}`, async () => {
        configure(backend)
        shell(`chmod 770 nas/${folder}`)
        const {exitCode, stderr, stdout} = await autopilot('backup run')
        expect(exitCode).not.to.equal(0)
        expect(stdout + stderr).to.contain('nas:/export with no_root_squash')
        expect(stdout + stderr).not.to.contain('the user that makes the backup')
      })
    }
  }

  it('adding a folder that root cannot read blames the export', async () => {
    shell(`install -d -m 770 -o 33 -g 33 nas/private`)
    const {stderr} = await autopilot(`add folder ${site.at('share/private')} --yes`)
    expect(stderr).to.contain('nas:/export with no_root_squash')
  })
})
