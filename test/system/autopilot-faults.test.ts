import {execFileSync} from 'node:child_process'
import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import type {FaultSpec} from '../../src/simulator/faults/fault.js'
import type {Answer} from '../../src/simulator/http/answer.js'
import {ALLOW_SSH} from '../helpers/network/fake-ssh.js'
import {startCluster, type SentRequest, type TestCluster} from '../helpers/proxmox/cluster.js'

const HOUR_MS = 3_600_000
const YEAR_MS = 365 * 24 * HOUR_MS

/** A cluster, a folder with files, and programs that can be replaced by broken ones. */
class Lab {
  now = (): number => Date.now()

  private constructor(
    readonly cluster: TestCluster,
    readonly home: string,
  ) {}

  static async open(backend: string): Promise<Lab> {
    const lab = new Lab(await startCluster(), fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-faults-')))
    for (const name of ['bin', 'photos', 'backups']) fs.mkdirSync(lab.at(name))

    fs.writeFileSync(lab.at('photos/cat.jpg'), randomBytes(300_000))
    lab.configure({storage: 'nas', root: lab.at('backups'), backend})
    return lab
  }

  at(name: string): string {
    return path.join(this.home, name)
  }

  configure(backup: object, photos: object = {}): void {
    const services = [
      {name: 'db', type: 'vm', vmid: 100},
      {name: 'photos', type: 'generic', backup_paths: [this.at('photos')], ...photos},
    ]
    // Exporting the cluster would take most of the time of each run.
    const file = {backup: {...backup, export_cluster: false}, services}
    fs.writeFileSync(this.at('homelab-autopilot.yaml'), JSON.stringify(file))
  }

  async run(...argv: string[]) {
    const {exitCode, json, stderr} = await this.cluster.run(['autopilot', ...argv, '--json'], {
      configDir: this.home,
      env: {...ALLOW_SSH, PATH: `${this.at('bin')}:${process.env.PATH}`, HOMELAB_POLL_INTERVAL: '5ms'},
      runtime: {now: () => this.now()},
    })
    return {exitCode, stderr, result: json()}
  }

  /** A shell script instead of a program; `$REAL` is the real one. */
  replace(program: string, script: string): void {
    const real = execFileSync('sh', ['-c', `command -v ${program}`], {encoding: 'utf8'}).trim()
    fs.writeFileSync(this.at(`bin/${program}`), `#!/bin/bash\nREAL=${real}\n${script}\n`, {mode: 0o755})
  }

  fault(spec: FaultSpec): Promise<unknown> {
    return this.cluster.simulator.faults.add(spec)
  }

  answer(matches: (request: SentRequest) => boolean, answer: Partial<Answer> & {readonly data?: unknown}): void {
    const {data, ...rest} = answer
    const body = JSON.stringify({data: data ?? null})
    this.cluster.intercept = (request) =>
      matches(request)
        ? {answer: {status: 200, reason: 'OK', contentType: 'application/json;charset=UTF-8', body, ...rest}}
        : undefined
  }

  /** Archives of the service on disk, checked by other means than our own. */
  readableArchives(): number {
    const folder = this.at('backups/photos')
    if (!fs.existsSync(folder)) return 0
    return fs.readdirSync(folder).filter((name) => {
      if (!name.endsWith('.tar.zst') || !fs.existsSync(path.join(folder, name.replace('.tar.zst', '.json')))) {
        return false
      }

      return execFileSync('tar', ['-I', 'zstd', '-tf', path.join(folder, name)], {encoding: 'utf8'}).includes('cat.jpg')
    }).length
  }

  async heal(): Promise<void> {
    this.cluster.intercept = undefined
    this.now = () => Date.now()
    await this.cluster.simulator.faults.clear()
    fs.rmSync(this.at('bin'), {recursive: true, maxRetries: 10})
    fs.mkdirSync(this.at('bin'))
  }

  async close(): Promise<void> {
    await this.cluster.stop()
    fs.rmSync(this.home, {recursive: true, force: true, maxRetries: 10})
  }
}

const isVzdump = ({method, path: target}: SentRequest): boolean => method === 'POST' && target.endsWith('/vzdump')
const isContent = ({method, path: target}: SentRequest): boolean => method === 'GET' && target.includes('/content')

/** The request for the backup arrives when the guest has just left the node. */
function migrateMeanwhile(lab: Lab): void {
  let done = false
  lab.cluster.intercept = (request) => {
    if (done || !isVzdump(request)) return undefined

    done = true
    const argv = ['proxmox', 'vm', 'migrate', '100', '--to', 'pve2', '--with-local-disks', '--yes']
    return {holdRequest: async () => void expect((await lab.cluster.run(argv)).exitCode).to.equal(0)}
  }
}

type Inject = (lab: Lab) => Promise<unknown> | unknown

const OUTCOMES = {fails: 'is never reported as made', ok: 'is made', problem: 'is stored with a problem'}

const GUESTS: readonly (readonly [what: string, keyof typeof OUTCOMES, Inject])[] = [
  ['the node answers "OK" and makes no backup', 'fails', (lab) => lab.answer(isVzdump, {data: 'OK'})],
  ['the guest is migrated at that moment', 'ok', migrateMeanwhile],
  ['the task fails', 'fails', (lab) => lab.fault({kind: 'task-fail', type: 'vzdump', times: 'always'})],
  ['the storage is full', 'fails', (lab) => lab.fault({kind: 'storage-full', storage: 'nas'})],
  ['the worker does not start once', 'ok', (lab) => lab.fault({kind: 'worker-fail', type: 'vzdump'})],
  [
    'the request is lost',
    'ok',
    (lab) => lab.fault({kind: 'drop', method: 'POST', path: '/nodes/*/vzdump', when: 'before'}),
  ],
  [
    'the answer is lost',
    'ok',
    (lab) => lab.fault({kind: 'drop', method: 'POST', path: '/nodes/*/vzdump', when: 'after'}),
  ],
  [
    'a proxy answers instead of the server',
    'fails',
    (lab) => lab.fault({kind: 'fail', status: 502, method: 'POST', path: '/nodes/*/vzdump', times: 'always'}),
  ],
  [
    'the login may not back up',
    'fails',
    (lab) => lab.fault({kind: 'fail', status: 403, method: 'POST', path: '/nodes/*/vzdump', times: 'always'}),
  ],
  ['the new backup is not on the storage', 'fails', (lab) => lab.answer(isContent, {data: []})],
  [
    'the storage cannot be listed',
    'fails',
    (lab) => lab.fault({kind: 'fail', status: 500, method: 'GET', path: '/nodes/*/storage/*/content', times: 'always'}),
  ],
  ['the guest is locked', 'fails', (lab) => lab.fault({kind: 'lock', vmid: 100, lock: 'migrate'})],
  ['the node is off', 'fails', (lab) => lab.fault({kind: 'node-offline', node: 'pve1'})],
  ['the API of the node is down', 'fails', (lab) => lab.fault({kind: 'api-down', node: 'pve1'})],
  ['the cluster has no quorum', 'fails', (lab) => lab.fault({kind: 'no-quorum'})],
  ['pvestatd hangs', 'ok', (lab) => lab.fault({kind: 'pvestatd-hang', node: 'pve1'})],
  ['answers are cut off', 'fails', (lab) => lab.fault({kind: 'truncate', method: 'GET', times: 'always'})],
  ['the task ends with warnings', 'ok', (lab) => lab.fault({kind: 'task-warn', type: 'vzdump'})],
  ['the clock of this machine is a year behind', 'ok', (lab) => (lab.now = () => Date.now() - YEAR_MS)],
  ['the clock of this machine is a year ahead', 'ok', (lab) => (lab.now = () => Date.now() + YEAR_MS)],
]

const FILES: typeof GUESTS = [
  [
    'a source is missing',
    'fails',
    (lab) => lab.configure({root: lab.at('backups')}, {backup_paths: [lab.at('photos'), lab.at('gone')]}),
  ],
  ['tar fails and writes nothing', 'fails', (lab) => lab.replace('tar', 'exit 2')],
  ['tar fails and leaves an empty archive', 'fails', (lab) => lab.replace('tar', 'head -c 10240 /dev/zero; exit 2')],
  ['tar succeeds with an empty archive', 'fails', (lab) => lab.replace('tar', 'head -c 10240 /dev/zero')],
  [
    'tar ends in the middle without an error',
    'fails',
    (lab) => lab.replace('tar', '"$REAL" "$@" | head -c 100000; exit 0'),
  ],
  ['tar is killed', 'fails', (lab) => lab.replace('tar', '"$REAL" "$@" | head -c 100000; kill -9 $$')],
  [
    'a file changes while it is read',
    'ok',
    (lab) => lab.replace('tar', '"$REAL" "$@"; echo "tar: cat.jpg: file changed as we read it" >&2; exit 1'),
  ],
  ['zstd is missing', 'fails', (lab) => lab.replace('zstd', 'exit 127')],
  ['zstd fails', 'fails', (lab) => lab.replace('zstd', 'head -c 1000; exit 1')],
  [
    'zstd loses the end without an error',
    'fails',
    (lab) => lab.replace('zstd', '[[ "$*" = *-d* ]] && exec "$REAL" "$@"; "$REAL" "$@" | head -c 50000; exit 0'),
  ],
  [
    'zstd writes nothing',
    'fails',
    (lab) => lab.replace('zstd', '[[ "$*" = *-d* ]] && exec "$REAL" "$@"; cat > /dev/null'),
  ],
  [
    'the files are gone, as on a disk that is not mounted',
    'problem',
    (lab) => {
      fs.renameSync(lab.at('photos'), lab.at('photo-disk'))
      fs.mkdirSync(lab.at('photos'))
    },
  ],
  ['the backup disk is not mounted', 'fails', (lab) => fs.renameSync(lab.at('backups'), lab.at('unmounted'))],
  [
    'the backup folder is a file',
    'fails',
    (lab) => {
      fs.renameSync(lab.at('backups'), lab.at('unmounted'))
      fs.writeFileSync(lab.at('backups'), '')
    },
  ],
  [
    'the host is not reachable',
    'fails',
    (lab) => {
      lab.replace('ssh', 'exit 255')
      lab.configure({root: lab.at('backups')}, {host: 'root@nas'})
    },
  ],
  [
    'the connection to the host is lost in the middle',
    'fails',
    (lab) => {
      lab.replace(
        'ssh',
        '[[ "$*" = *--create* ]] || exec sh -c "${@: -1}"; sh -c "${@: -1}" | head -c 100000; exit 255',
      )
      lab.configure({root: lab.at('backups')}, {host: 'root@nas'})
    },
  ],
  ['the clock is a year behind', 'ok', (lab) => (lab.now = () => Date.now() - YEAR_MS)],
  ['the clock is a year ahead', 'ok', (lab) => (lab.now = () => Date.now() + YEAR_MS)],
  [
    'the state database is damaged',
    'ok',
    (lab) => fs.writeFileSync(lab.at('state/autopilot/autopilot.db'), randomBytes(9000)),
  ],
  [
    'the state database is lost',
    'ok',
    (lab) => fs.rmSync(lab.at('state/autopilot'), {recursive: true, maxRetries: 10}),
  ],
  [
    'an interrupted run has left half an archive',
    'ok',
    (lab) => fs.writeFileSync(lab.at('backups/photos/2026-01-01T00-00-00Z-20260101-000000-aaaa.tar.zst'), 'half'),
  ],
]

/** Repairs the damage of a fault, as an administrator would. */
function repair(lab: Lab): void {
  if (fs.existsSync(lab.at('photo-disk'))) fs.renameSync(lab.at('photo-disk'), lab.at('photos'))
  if (fs.existsSync(lab.at('unmounted'))) {
    fs.rmSync(lab.at('backups'), {recursive: true, force: true, maxRetries: 10})
    fs.renameSync(lab.at('unmounted'), lab.at('backups'))
  }

  lab.configure({storage: 'nas', root: lab.at('backups')})
}

for (const [service, faults] of [
  ['db', GUESTS],
  ['photos', FILES],
] as const) {
  describe(`a backup of ${service === 'db' ? 'a guest' : 'files'} when`, () => {
    for (const [what, expected, inject] of faults) {
      it(`${what}: ${OUTCOMES[expected]}, and the next one succeeds`, async () => {
        const lab = await Lab.open('files')
        try {
          const run = () => lab.run('backup', 'run', service)
          const first = await run()
          expect(first.exitCode, JSON.stringify(first.result)).to.equal(0)
          await inject(lab)
          const faulty = await run()
          const text = JSON.stringify(faulty.result)
          if (expected === 'ok') expect(faulty.exitCode, text).to.equal(0)
          else expect(faulty.exitCode, text).not.to.equal(0)

          expect(text.includes('was backed up, but'), text).to.equal(expected === 'problem')
          if (service === 'photos' && expected === 'ok') expect(lab.readableArchives()).to.equal(2)

          await lab.heal()
          repair(lab)
          const again = await run()
          expect(again.exitCode, JSON.stringify(again.result)).to.equal(0)
          const {result: listed} = await lab.run('backup', 'list', service)
          const made = listed.filter(
            (backup: {run: string; state: string}) => backup.run === again.result.run && backup.state === 'ok',
          )
          expect(made).to.have.length(1)
        } finally {
          await lab.close()
        }
      })
    }
  })
}

it('a restic repository on an unmounted disk is not created a second time', async () => {
  const lab = await Lab.open('restic')
  try {
    const repository = lab.at('disk/restic')
    lab.configure({backend: 'restic', repository})
    expect((await lab.run('backup', 'run', 'photos')).exitCode).to.equal(0)
    fs.renameSync(lab.at('disk'), lab.at('unmounted'))
    expect((await lab.run('backup', 'run', 'photos')).exitCode).to.equal(8)
    expect(fs.existsSync(repository)).to.equal(false)
  } finally {
    await lab.close()
  }
})
