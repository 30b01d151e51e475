import {execFile, execFileSync} from 'node:child_process'
import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import {promisify} from 'node:util'
import {expect} from 'chai'
import {drain} from '../../src/autopilot/core/programs/streams.js'
import {ResticLab, resticVersions} from '../helpers/autopilot/restic-lab.js'
import {CopyLab, putQuickRepository} from '../helpers/backup/copy-lab.js'
import {PROGRAM, RUNTIME} from '../helpers/cli/program.js'
import {selfSigned} from '../helpers/network/certificate.js'
import {S3Server} from '../helpers/network/s3-server.js'
import {expectOk} from '../helpers/result.js'

const KEEP_ONE = {retention: {keep_last: 1}}

/** Fills a folder with 72 MB. Returns a function that deletes every other file, which leaves each pack half used. */
function addPhotos(folder: string): () => void {
  const files = Array.from({length: 240}, (_, index) => `${folder}/${1000 + index}.jpg`)
  for (const file of files) fs.writeFileSync(file, randomBytes(300_000))

  return () => {
    for (const file of files.filter((_, index) => index % 2 === 0)) fs.rmSync(file)
  }
}

for (const {minor, program} of resticVersions()) {
  describe(`pruning during a copy with restic 0.${minor}`, () => {
    let s3: S3Server
    let lab: CopyLab
    beforeEach(async () => {
      const certificate = await selfSigned('localhost')
      s3 = await S3Server.start(certificate)
      lab = new CopyLab(s3, certificate)
      lab.prepareCloud()
      const script = [
        '#!/bin/sh',
        `[ "$1" != copy ] || echo $$ >>'${lab.at('copy-processes')}'`,
        `RESTIC_PACK_SIZE=4 exec '${program}' "$@"`,
      ]
      fs.mkdirSync(lab.at('bin'))
      fs.writeFileSync(lab.at('bin/restic'), script.join('\n'), {mode: 0o755})
      putQuickRepository(lab.at('home'))
    })
    afterEach(async () => {
      await s3.stop()
      fs.rmSync(lab.home, {recursive: true, force: true, maxRetries: 10})
    })

    const copyProcesses = () => fs.readFileSync(lab.at('copy-processes'), 'utf8').trim().split('\n').map(Number)

    function configure(copies: readonly object[]): void {
      const repository = {repository: lab.at('home'), repository_password_file: lab.at('cloud.password')}
      lab.configure(copies, {root: undefined, backend: 'restic', ...repository, ...KEEP_ONE})
    }

    /** Runs a command in a process of its own, and rejects if it fails. */
    async function autopilot(...argv: string[]): Promise<string> {
      const env = {PATH: `${lab.at('bin')}:${process.env['PATH']}`, HOME: lab.home, HOMELAB_CONFIG_DIR: lab.home}
      return (await promisify(execFile)(RUNTIME, [PROGRAM, 'autopilot', ...argv, '--json'], {env})).stdout
    }

    function resticAtHome(...args: string[]): string {
      const login = ['--no-cache', '--repo', lab.at('home'), '--password-file', lab.at('cloud.password')]
      return execFileSync(lab.at('bin/restic'), [...args, ...login], {encoding: 'utf8'})
    }

    /** Sends a signal to `restic copy` when it first writes to a folder of the cloud. Returns its process ID. */
    function signalCopy(signal: NodeJS.Signals, folder: string): Promise<number> {
      return new Promise((resolve) => {
        s3.onRequest = (method, key) => {
          if (method !== 'PUT' || !key.startsWith(folder) || !fs.existsSync(lab.at('copy-processes'))) return

          s3.onRequest = undefined
          const processId = copyProcesses()[0]!
          process.kill(processId, signal)
          resolve(processId)
        }
      })
    }

    it('backups, restores and prunes go on at home, and the copy survives the repacking of its data', async () => {
      const deleteHalf = addPhotos(lab.at('photos'))
      const [, seed] = /snapshot (\w+) saved/.exec(resticAtHome('backup', lab.at('photos')))!
      deleteHalf()
      configure([])
      await autopilot('backup', 'run')
      configure([lab.cloud])

      const paused = signalCopy('SIGSTOP', 'data/')
      const copied = autopilot('backup', 'copy')
      const processId = await Promise.race([paused, copied.then(() => expect.fail('nothing was uploaded'))])
      try {
        resticAtHome('forget', seed!)
        expect(await autopilot('backup', 'run')).to.contain('an earlier copy is still running')
        await autopilot('backup', 'run')
        await autopilot('restore', 'photos', '--to', lab.at('from-home'))
      } finally {
        process.kill(processId, 'SIGCONT')
        await copied
      }

      expect(copyProcesses(), 'attempts').to.have.length(2)
      const backups: {state: string}[] = JSON.parse(await autopilot('backup', 'list', 'photos'))
      expect(backups.map(({state}) => state)).to.deep.equal(['ok', 'ok', 'ok'])
      await autopilot('restore', 'photos', '--from', 'cloud', '--to', lab.at('from-cloud'))
      for (const folder of ['from-home', 'from-cloud']) {
        execFileSync('diff', ['-r', lab.at('photos'), lab.at(folder) + lab.at('photos')])
      }
    })

    it('retention at the destination spares the upload of a copy that awaits its retry', async () => {
      configure([{...lab.cloud, ...KEEP_ONE}])
      void signalCopy('SIGKILL', 'index/')
      const hasFailed = await autopilot('backup', 'run').then(
        () => false,
        () => true,
      )
      expect(hasFailed).to.equal(true)
      const keys = (folder: string) => [...s3.objects.keys()].filter((key) => key.startsWith(folder))
      const packs = keys('data/')

      await autopilot('backup', 'run', '_cluster')
      expect(keys('snapshots/')).to.have.length(1)
      expect(keys('data/')).to.include.members(packs)

      await autopilot('backup', 'copy')
      await autopilot('backup', 'run', '_cluster')
      expect(keys('data/')).not.to.include.members(packs)
    })

    it('a copy that is streamed allows a prune, and does not take it for damage', async () => {
      const source = new ResticLab(program)
      try {
        const folder = source.create('home')
        const home = await source.open(folder)
        const deleteHalf = addPhotos(source.source)
        const older = expectOk(await source.store(home, source.tree))
        deleteHalf()
        const {receipt} = expectOk(await source.store(home, source.tree))

        const {stream} = expectOk(await home.get(receipt, ({message}) => expect.fail(message), {isUnlocked: true}))
        const read = await stream!.read(async (bytes) => {
          source.restic(folder, 'forget', '--prune', older.receipt.id)
          await drain(bytes)
        })
        expect(read).to.have.nested.property('error.details.reason', 'repacked')
      } finally {
        source.remove()
      }
    })
  })
}
