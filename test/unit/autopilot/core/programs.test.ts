import fs from 'node:fs'
import {Readable} from 'node:stream'
import {expect} from 'chai'
import {ok} from 'neverthrow'
import {programEnvironment, storageVariables} from '../../../../src/autopilot/core/programs/environment.js'
import {Programs} from '../../../../src/autopilot/core/programs/program.js'
import {strictShellArguments} from '../../../../src/autopilot/core/programs/strict-shell.js'
import {TarListing} from '../../../../src/autopilot/core/programs/tar.js'
import {ConfigFolder} from '../../../helpers/cli/config-folder.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

/** Blocks the event loop until a program has created a file, so that no timeout can fire before the program is ready. */
function blockUntilExists(file: string): void {
  for (let polls = 0; !fs.existsSync(file); polls++) {
    // Mocha's timeout cannot fire either.
    if (polls === 10_000) throw new Error(`${file} was not created`)

    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5)
  }
}

describe('programs', () => {
  let folder: ConfigFolder
  beforeEach(() => (folder = new ConfigFolder()))
  afterEach(() => folder.remove())

  it('a stopped program may clean up before it is killed', async () => {
    const script = `trap 'echo tidy >"$0/left"; exit 1' TERM; : >"$0/ready"; while :; do sleep 0.05; done`
    const ran = new Programs(process.env, {timeoutMs: 50}).run({command: 'sh', args: ['-c', script, folder.path]})
    blockUntilExists(`${folder.path}/ready`)
    expect(expectErr(await ran).message).to.equal('sh timed out')
    expect(folder.read('left')).to.equal('tidy\n')
  })

  it('a program without a terminal has its own session, and is interrupted with SIGINT', async () => {
    const interruption = new AbortController()
    const script = `trap 'echo INT; exit' INT; test $$ = "$(cut -d' ' -f6 /proc/$$/stat)" && echo own || echo shared
      while :; do sleep 0.05; done`
    const programs = new Programs(process.env, {signal: interruption.signal})
    const {process: child} = await programs.start({command: 'sh', args: ['-c', script], withoutTerminal: true})
    let output = ''
    for await (const text of child.stdout) {
      output += text
      interruption.abort()
    }

    expect(output).to.equal('own\nINT\n')
  })

  it('programs inherit the package source variables, but no secrets', () => {
    // Without these variables, apt would change this machine instead of the chosen folder.
    const packages = {APT_CONFIG: '/srv/apt.conf', DPKG_ADMINDIR: '/srv/dpkg'}
    expect(programEnvironment({...packages, HOMELAB_TOKEN: 'x'})).to.deep.equal(packages)
  })

  it('restic inherits the credentials of every storage backend, but no other secrets', () => {
    const credentials = {AWS_PROFILE: 'a', B2_ACCOUNT_KEY: 'b', MINIO_SECRET_KEY: 'c', RESTIC_CACERT: '/ca.pem'}
    expect(storageVariables({...credentials, HOMELAB_TOKEN: 'x'})).to.deep.equal(credentials)
  })

  it("a user's pipeline fails if any command fails, but not if a search finds nothing", async () => {
    const run = async (line: string) =>
      new Programs(process.env).run({command: 'sh', args: strictShellArguments(`${line}\necho end`, undefined)})
    for (const line of [
      ...['false | cat', 'for db in $(false); do echo; done', 'for db in $(false | grep -v x); do echo; done'],
      ...['dump() { for db in $(false); do echo; done; }; dump', 'for db in a $(false | cat); do echo $db; done | cat'],
    ]) {
      expect((await run(line)).isErr(), line).to.equal(true)
    }

    for (const line of [
      ...[
        'for old in $(ls /nowhere/* 2>/dev/null); do rm $old; done',
        'echo $(echo a | grep b) $(grep -c a /dev/null)',
      ],
      ...['[ "$(false)" = up ] && echo up', 'while [ "$(false)" = up ]; do sleep 1; done', 'echo $(false || true)'],
      ...['echo "last: $(cat nothing 2>/dev/null)"', 'rm -f $(ls -t nothing/*.sql | tail -n +8)'],
      ...['for file in $(find /nowhere 2>/dev/null | sort); do rm $file; done', 'echo "$(pidof nothing)"'],
      ...['set +e; for db in $(false); do echo; done', 'echo "$(false)"'],
      ...['newest=$(false) || newest=none', 'echo $(seq 99999 | head -n 1)', 'if ! $(false); then echo; fi'],
    ]) {
      expect(
        (await run(line)).map((text) => text.trimEnd().split('\n').at(-1)),
        line,
      ).to.deep.equal(ok('end'))
    }
  })

  describe('stall detection', () => {
    const run = async (stallMs: number, command: string, ...args: string[]) =>
      (await new Programs(process.env).run({command, args, stallMs})).match(
        (text) => text,
        ({kind, message}) => `${kind}: ${message}`,
      )
    const again = (file: string) => `Load(<data/${file}>, 1, 2) returned error, retrying after 1.5s: no route`

    it('a program is stopped when its server no longer responds', async () => {
      expect(await run(400, 'sleep', '60')).to.equal('unreachable: sleep made no progress')
    })

    it('a program is stopped when it only repeats a request', async () => {
      const script = `while :; do echo '${again('a')}' >&2; sleep 0.02; done`
      expect(await run(400, 'sh', '-c', script)).to.equal('unreachable: sh made no progress: no route')
    })

    it('a program that makes progress is not stopped', async () => {
      const script = `let left = 30
        const work = () => {
          require('fs').readFileSync('/bin/sh')
          console.error('${again("' + left + '")}')
          if (left-- > 0) setTimeout(work, 50)
          else console.log('done')
        }
        work()`
      expect(await run(1000, process.execPath, '-e', script)).to.equal('done\n')
    })
  })

  it('a remote program is stopped even after its connection has ended', async () => {
    // As with a real ssh, the program is in a session of its own.
    const ssh = `#!/bin/sh\nfor last; do :; done\nexec setsid --wait sh -c "$last"\n`
    fs.writeFileSync(`${folder.path}/ssh`, ssh, {mode: 0o755})
    const programs = new Programs({PATH: `${folder.path}:${process.env['PATH']}`})
    const line = `trap 'echo over >"$0/over"' TERM; : >"$0/ready"; sleep 600 & wait`
    const args = ['-c', line, folder.path]
    const ran = programs.within(300, (limited) => limited.run({command: 'sh', args, host: {destination: 'nas'}}))
    blockUntilExists(`${folder.path}/ready`)
    await ran
    while (!fs.existsSync(`${folder.path}/over`)) await new Promise(setImmediate)
  })

  it('a node without the forced command of a deployed key is reported as a missing permission', async () => {
    const message = 'Can\'t open perl script "/root/.ssh/homelab-gate/autopilot/1.pl": No such file or directory'
    fs.writeFileSync(`${folder.path}/ssh`, `#!/bin/sh\ncat >&2 <<END\n${message}\nEND\nexit 2\n`, {mode: 0o755})
    const programs = new Programs({PATH: `${folder.path}:${process.env['PATH']}`})
    const ran = await programs.run({command: 'true', args: [], host: {destination: 'pve2'}})
    expect(expectErr(ran)).to.include({kind: 'permission'})
  })

  it('a remote program starts after the login banner, unless the banner is endless', async () => {
    const programs = new Programs({PATH: `${folder.path}:${process.env['PATH']}`})
    const run = (greeting: string) => {
      fs.writeFileSync(`${folder.path}/ssh`, `#!/bin/sh\n${greeting}\nfor last; do :; done\nexec sh -c "$last"\n`, {
        mode: 0o755,
      })
      return programs.run({command: 'echo', args: ['done'], host: {destination: 'nas'}})
    }

    expect(expectOk(await run('yes hello | head -c 1000000'))).to.equal('done\n')
    expect(expectErr(await run('exec yes hello')).message).to.contain('printed more than 1 MiB before echo')
  })
})

describe('the file list of an archive', () => {
  const piece = Buffer.alloc(512)

  for (const [when, read] of [
    ['before', 0],
    ['while', 1],
  ] as const) {
    it(`the listing ends if the archive's reader has ended ${when} it was read`, async () => {
      const listing = new TarListing(() => {})
      const pieces = listing.through(Readable.from([piece, piece]))
      for (let count = 0; count < read; count++) await pieces.next()

      await pieces.return(undefined)
      const problem = await listing.end().then(
        () => 'none',
        ({message}: Error) => message,
      )
      expect(problem).to.equal('the end of the archive is missing')
    })
  }
})
