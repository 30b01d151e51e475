import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {EXIT_CODES} from '../../../../src/domain/failure.js'
import {pathWithLocalSsh} from '../../../helpers/autopilot/local-ssh.js'
import {addBackupServer} from '../../../helpers/backup/backup-server.js'
import {CLUSTER, writeVma} from '../../../helpers/backup/vma.js'
import {useHomelab} from '../../../helpers/fixture.js'
import {ALLOW_SSH} from '../../../helpers/network/fake-ssh.js'

const HOSTS = {app: '192.0.2.77', db: 'pve1', proxy: 'pve2'}
const ALL_OK = {status: true, forecast: true, list: true, verify: true, drill: true}
const NONE_OK = {status: false, forecast: false, list: false, verify: false, drill: false}

describe('all commands agree about a backup whose contents are bad', () => {
  const at = (name: string): string => path.join(homelab.folder.path, name)
  const homelab = useHomelab({
    defaults: () => ({env: {...ALLOW_SSH, HOMELAB_POLL_INTERVAL: '5ms', PATH: pathWithLocalSsh(at('bin'))}}),
  })

  function write(name: string, text: string, mode = 0o600): void {
    fs.mkdirSync(path.dirname(at(name)), {recursive: true})
    fs.writeFileSync(at(name), text, {mode})
  }

  const program = (name: string, script: string) => write(`bin/${name}`, `#!/bin/sh\n${script}\n`, 0o755)
  const configure = (backup: object, service: object) =>
    write('homelab-autopilot.yaml', JSON.stringify({backup, services: [service]}))
  const anyway = (line: string) => homelab.json(line, {exitCode: 'any'})
  const succeeds = async (line: string) => (await homelab.run(line, {exitCode: 'any'})).exitCode === 0

  /** Tells for each command whether it calls the service ok. */
  async function verdicts(name: keyof typeof HOSTS) {
    const listed: {state: string}[] = await homelab.json(`autopilot backup list ${name}`)
    const forecast = await homelab.run(`autopilot status ${name} --lost ${HOSTS[name]}`, {exitCode: 'any'})
    const drill = await anyway('autopilot drill recover')
    const planned = drill.services.find(({service}: {service: string}) => service === name)
    return {
      status: await succeeds(`autopilot status ${name}`),
      forecast: forecast.exitCode === 0,
      list: listed[0]!.state === 'ok',
      verify: await succeeds(`autopilot backup verify ${name}`),
      drill: planned.action !== 'blocked' && planned.message === undefined,
    }
  }

  async function auditCodes(name: string): Promise<string[]> {
    const {findings} = await anyway(`backup audit ${name}`)
    return findings.map(({code}: {code: string}) => code)
  }

  describe('for a guest', () => {
    const inPlace = 'backup restore proxy --in-place --stop --yes'
    const refused = async (line: string) => (await homelab.json(line, {exitCode: EXIT_CODES.refused})).error
    const follow = (hint: string) =>
      homelab.run(`${/anyway: homelab (.*)/.exec(hint)![1]} --dry-run`, {exitCode: 'any'})

    beforeEach(async () => {
      configure({storage: 'nas', root: at('backups')}, {name: 'proxy', type: 'lxc'})
      await homelab.json('autopilot backup run')
      await homelab.cluster.simulator.advance(60)
    })

    it('an archive that has failed its test is ok nowhere, and overwrites no guest unasked', async () => {
      expect(await verdicts('proxy')).to.deep.equal(ALL_OK)
      await homelab.cluster.simulator.faults.add({kind: 'backup-damage', vmid: 201, storage: 'nas', damage: 'bit-flip'})
      await homelab.run('backup test proxy --yes', {exitCode: EXIT_CODES['check-failed']})

      expect(await verdicts('proxy')).to.deep.equal(NONE_OK)
      expect(await auditCodes('proxy')).to.include('test-failed')
      const {details, hint} = await refused(inPlace)
      expect(details.reason).to.equal('backup-in-doubt')
      expect((await follow(hint)).output)
        .to.contain('is in doubt')
        .and.contain('dry run')
      expect(await succeeds('autopilot restore proxy --in-place --yes')).to.equal(false)
      expect(
        homelab.cluster.requests.filter(({method, path: to}) => method === 'POST' && to.endsWith('/lxc')),
      ).to.have.length(1)
    })

    it('the last backup without a failed test cannot be deleted', async () => {
      await homelab.json('autopilot backup run')
      await homelab.cluster.simulator.faults.add({kind: 'backup-damage', vmid: 201, storage: 'nas', damage: 'bit-flip'})
      await homelab.run('backup test proxy --yes', {exitCode: EXIT_CODES['check-failed']})
      const [, older] = await homelab.json('autopilot backup list proxy')
      const {message} = await refused(`autopilot backup delete proxy --backup ${older.id} --yes`)
      expect(message).to.contain('no other intact backup')
    })

    it('retention keeps the last backup that passed its test, until another one passes', async () => {
      const {simulator} = homelab.cluster
      const listed = async (): Promise<string[]> =>
        (await homelab.json('autopilot backup list proxy')).map(({id}: {id: string}) => id)
      async function backUp(): Promise<void> {
        await homelab.json('autopilot backup run')
        await simulator.advance(60)
      }

      configure({storage: 'nas', root: at('backups'), retention: {keep_last: 2}}, {name: 'proxy', type: 'lxc'})
      await homelab.run('backup test proxy --yes')
      const [passed] = await listed()
      await backUp()
      await simulator.faults.add({kind: 'backup-damage', vmid: 201, storage: 'nas', damage: 'bit-flip'})
      await homelab.run('backup test proxy --yes', {exitCode: EXIT_CODES['check-failed']})
      await backUp()
      await backUp()
      expect(await listed())
        .to.have.length(3)
        .and.include(passed)

      await homelab.run('backup test proxy --yes')
      await backUp()
      expect(await listed())
        .to.have.length(2)
        .and.not.include(passed)
    })

    it('a name overwrites no guest while an offline storage may have a newer backup', async () => {
      addBackupServer(homelab.cluster)
      await homelab.json('backup run proxy --storage pbs')
      await homelab.cluster.simulator.faults.add({kind: 'storage-offline', storage: 'pbs'})
      await homelab.cluster.simulator.advance(60)
      for (const line of [inPlace, 'autopilot restore proxy --in-place --yes']) {
        const {hint, message} = await refused(line)
        expect(message).to.contain('pbs')
        const {exitCode, output} = await follow(hint)
        expect(exitCode, output).to.equal(0)
      }

      await homelab.json('backup restore proxy --as other')
    })
  })

  it("an incomplete archive that is copied to a folder is ok nowhere, until the guest's next backup", async () => {
    const whole = writeVma([Buffer.alloc(3 * CLUSTER, 'data')])
    const volumes = homelab.cluster.simulator.world.store.of('volumes')
    async function backUp(archive: Buffer): Promise<void> {
      await homelab.cluster.simulator.advance(60)
      const {volume} = await homelab.json('backup run db --storage nas')
      const packed = execFileSync('zstd', ['-q'], {input: archive})
      fs.writeFileSync(at('archive'), packed)
      const [key] = [...volumes.entries()].find(([, {volid}]) => volid === volume)!
      volumes.update(key, {size: packed.length})
    }

    program('pvesm', `echo ${at('archive')}`)
    program('whoami', 'echo root')
    program('hostname', 'echo pve1')
    fs.mkdirSync(at('usb'))
    configure({storage: 'nas', copies: [{name: 'usb', root: at('usb')}]}, {name: 'db', type: 'vm'})
    await backUp(whole.subarray(0, -1))
    const {results} = await anyway('autopilot backup copy')
    expect(results[0].error.message).to.contain('cannot be restored: it is incomplete')
    expect(await verdicts('db')).to.deep.equal(NONE_OK)
    expect(await auditCodes('db')).to.include('backup-damaged')
    await homelab.run('backup restore db --in-place --stop --yes', {exitCode: EXIT_CODES.refused})

    await backUp(whole)
    await homelab.json('autopilot backup copy')
    expect(await verdicts('db')).to.include({list: true, verify: true})
    expect(await auditCodes('db'))
      .not.to.include('backup-damaged')
      .and.not.to.include('test-failed')
  })

  describe('for a folder', () => {
    const real = (name: string) => execFileSync('sh', ['-c', `command -v ${name}`], {encoding: 'utf8'}).trim()
    /** Runs a script before each listing of the files, like a program that never rests. */
    const keepRunning = (script: string) => program('find', `(cd ${at('app')}; ${script})\nexec ${real('find')} "$@"`)
    const replace = (file: string) => `date +%N >"${file}.new"; mv "${file}.new" "${file}"`

    function addStore(folder: string): void {
      for (const name of ['CURRENT', 'MANIFEST-000002', '000010.ldb']) write(`app/${folder}/${name}`, name)
    }

    beforeEach(() => {
      write('app/notes.txt', 'notes')
      configure(
        {root: at('backups')},
        {name: 'app', type: 'generic', host: 'root@192.0.2.77', backup_paths: [at('app')]},
      )
    })

    it('a backup that has failed its test is ok nowhere', async () => {
      await homelab.json('autopilot backup run')
      expect(await verdicts('app')).to.deep.equal(ALL_OK)
      program('tar', `${real('tar')} "$@" && find /var/tmp/homelab-*-test-app -path '*${at('app')}/notes.txt' -delete`)
      await homelab.run('autopilot backup test app', {exitCode: EXIT_CODES['check-failed']})
      fs.rmSync(at('bin/tar'))
      expect(await verdicts('app')).to.deep.equal(NONE_OK)
    })

    it('a store that changed while it was read is ok nowhere, until a backup finds it at rest', async () => {
      addStore('cache/db')
      keepRunning(replace('cache/db/MANIFEST-000002'))
      await homelab.run('autopilot backup run', {exitCode: EXIT_CODES['check-failed']})
      expect(await verdicts('app')).to.deep.equal(NONE_OK)

      await homelab.run(`autopilot restore app --to ${at('back')} --dry-run`, {exitCode: EXIT_CODES.partial})
      await homelab.run(`autopilot restore app --to ${at('back')}`, {exitCode: EXIT_CODES.partial})
      expect(fs.readFileSync(`${at('back')}${at('app/cache/db/CURRENT')}`, 'utf8')).to.equal('CURRENT')

      fs.rmSync(at('bin/find'))
      fs.rmSync(at('app/cache'), {recursive: true})
      await homelab.run('autopilot restore app --in-place --yes', {exitCode: EXIT_CODES.partial})
      expect(fs.readdirSync(at('app/cache/db'))).to.include('000010.ldb')
      await homelab.json('autopilot backup run')
      expect(await verdicts('app')).to.deep.equal(ALL_OK)
    })

    it("ignoring a browser's store waives its whole profile", async () => {
      addStore('chromium/Default/Local Storage/leveldb')
      keepRunning(replace('chromium/Default/Local Storage/leveldb/MANIFEST-000002'))
      await homelab.run('autopilot backup run', {exitCode: EXIT_CODES['check-failed']})
      const {output} = await homelab.run('autopilot status', {exitCode: EXIT_CODES['check-failed']})
      expect(output).to.contain('browser profile')

      await homelab.json(`autopilot ignore ${/autopilot ignore (\w+)/.exec(output)![1]} --yes`)
      expect(fs.readFileSync(at('homelab-autopilot.yaml'), 'utf8')).to.match(/volatile.*app\/chromium["'\]]/s)
      await homelab.json('autopilot backup run')
      expect(await verdicts('app')).to.deep.equal(ALL_OK)
    })

    it('an encrypted SQLite database that changed while it was read is a problem', async () => {
      for (const name of ['vault.db', 'vault.db-wal']) write(`app/${name}`, 'ciphertext')

      keepRunning('date +%N >vault.db')
      const {output} = await homelab.run('autopilot backup run', {exitCode: EXIT_CODES['check-failed']})
      expect(output).to.contain('vault.db').and.contain('changed while it was read')
    })

    it('a dry run foresees that a missing store does not come back alone', async () => {
      addStore('db')
      await homelab.json('autopilot backup run')
      fs.rmSync(at('app/db/000010.ldb'))
      for (const flag of ['--dry-run', '--yes']) {
        await homelab.run(`autopilot restore app ${flag}`, {exitCode: EXIT_CODES.partial})
      }
    })

    it('Git, files that only grew, and files outside of stores are no problem', async () => {
      addStore('db')
      for (const name of ['HEAD', 'refs/heads/main']) write(`app/.git/${name}`, name)

      keepRunning(`${replace('.git/refs/heads/main')}; ${replace('notes.txt')}; date >>db/MANIFEST-000002`)
      expect((await homelab.run('autopilot backup run')).output).to.contain('possibly inconsistent')
      expect(await verdicts('app')).to.deep.equal(ALL_OK)
    })
  })
})
