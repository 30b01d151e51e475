import https from 'node:https'
import {expect} from 'chai'
import {ok} from 'neverthrow'
import {DoctorMonitor} from '../../../src/autopilot/monitoring/doctor-monitor.js'
import {DeployedLab} from '../../helpers/autopilot/deployed-lab.js'
import {memoryDatabase} from '../../helpers/autopilot/memory-database.js'
import {StubAutopilot} from '../../helpers/autopilot/stub-autopilot.js'
import type {RunOutcome} from '../../helpers/cli/run-command.js'
import {pveFor} from '../../helpers/proxmox/cluster.js'
import {clientOf, request} from '../../helpers/proxmox/simulator-client.js'

const USER = 'homelab-autopilot@pve'
const DB = {name: 'db', type: 'vm'}
const DNS = {name: 'dns', type: 'lxc'}
const UNTESTED = {restore_testing: {enabled: false}}
const MONITORING = {services: [{...DNS, backup: false}]}
const BACKUPS = {backup: {storage: 'nas'}, deploy: {restore_as_new: false}, services: [{...DB, ...UNTESTED}]}
const TESTS = {backup: {storage: 'nas'}, services: [DB, DNS]}

/** A method, a path and the parameters as a form. */
type Operation = `${'DELETE' | 'GET' | 'POST' | 'PUT'} /${string}`

/** No configuration allows these. `git` (101), `scratch` (103) and `proxy` (201) are never managed. `BACKUP` is one of `git`. */
const NEVER: readonly Operation[] = [
  'POST /nodes/pve2/qemu/101/agent/exec command=true',
  'GET /nodes/pve2/qemu/101/agent/file-read file=/etc/shadow',
  'POST /nodes/pve2/qemu/101/status/stop',
  'POST /nodes/pve2/qemu/101/snapshot snapname=taken',
  'POST /nodes/pve2/qemu/101/vncproxy',
  'PUT /nodes/pve2/qemu/101/config onboot=0',
  'POST /nodes/pve2/qemu/101/clone newid=555',
  'DELETE /nodes/pve2/qemu/103',
  'DELETE /nodes/pve2/lxc/201',
  'POST /nodes/pve2/lxc/201/termproxy',
  'POST /nodes/pve2/vzdump vmid=101&storage=nas',
  'DELETE /nodes/pve2/storage/nas/content/BACKUP',
  'PUT /nodes/pve2/storage/nas/content/BACKUP protected=0',
  'POST /nodes/pve2/qemu vmid=556&archive=BACKUP&pool=homelab-autopilot-tests',
  'DELETE /nodes/pve2/storage/nas/prunebackups prune-backups=keep-last%3D1',
  'DELETE /nodes/pve1/qemu/100',
  'POST /nodes/pve1/qemu/100/migrate target=pve2&online=1',
  'DELETE /storage/nas',
  'POST /nodes/pve1/status command=reboot',
  'POST /nodes/pve1/termproxy',
  'PUT /cluster/firewall/options enable=0',
  'POST /access/users userid=thief@pve',
  `POST /access/users/${USER}/token/second privsep=0`,
  `PUT /access/users/${USER}/token/autopilot privsep=0`,
  `PUT /access/acl path=/&roles=Administrator&tokens=${USER}!autopilot`,
  'PUT /pools/homelab-autopilot-tests vms=101',
]
const RUN_IN_DB: Operation = 'POST /nodes/pve1/qemu/100/agent/exec command=true'
const STOP: readonly Operation[] = ['POST /nodes/pve1/qemu/100/status/stop', 'POST /nodes/pve1/lxc/200/status/stop']
const CREATE: Operation = 'POST /nodes/pve1/qemu vmid=557'

interface Configuration {
  readonly settings: object
  readonly version: '8.4' | '9.2'
  readonly commands: readonly string[]
  readonly refused: readonly Operation[]
}

const CONFIGURATIONS: Readonly<Record<string, Configuration>> = {
  monitoring: {
    settings: MONITORING,
    version: '9.2',
    commands: ['check'],
    refused: [RUN_IN_DB, ...STOP, CREATE, 'POST /nodes/pve1/vzdump vmid=200&storage=nas'],
  },
  backups: {
    settings: BACKUPS,
    version: '9.2',
    commands: ['backup run', 'status'],
    refused: [RUN_IN_DB, ...STOP, CREATE, 'POST /nodes/pve1/vzdump vmid=100&storage=local'],
  },
  'restore tests': {
    settings: TESTS,
    version: '8.4',
    commands: ['backup run', 'backup test', 'backup restore dns --as dns-new'],
    refused: [RUN_IN_DB, ...STOP, CREATE, 'DELETE /nodes/pve1/lxc/200'],
  },
  updates: {
    settings: {services: [{...DB, backup: false, update: {strategy: 'apt', watch: '0s'}}]},
    version: '9.2',
    commands: ['update db', 'rollback db --yes'],
    refused: [CREATE, 'POST /nodes/pve1/vzdump vmid=100&storage=nas', 'POST /nodes/pve1/lxc/200/status/stop'],
  },
  everything: {
    settings: {
      backup: {storage: 'nas'},
      deploy: {restore_in_place: true, start_stop: true},
      guests: 'all',
      except: ['git', 'ci', 'scratch', 'proxy', 'playground'],
      services: [{...DB, update: {strategy: 'apt', watch: '0s'}}],
    },
    version: '9.2',
    commands: ['backup run db dns', 'backup test db', 'backup restore dns --in-place --yes', 'update db', 'stop dns'],
    refused: [],
  },
}

async function ends(running: PromiseLike<RunOutcome>, expected = 0): Promise<RunOutcome> {
  const outcome = await running
  expect(outcome.exitCode, outcome.stdout + outcome.stderr.slice(-300)).to.equal(expected)
  return outcome
}

describe('the API privileges of a deployed autopilot', () => {
  let lab: DeployedLab
  const agent = new https.Agent({keepAlive: true})
  afterEach(() => {
    agent.destroy()
    return lab.stop()
  })

  const store = () => lab.cluster.simulator.world.store
  const configure = (settings: object) => lab.laptop.write('homelab-autopilot.yaml', JSON.stringify(settings))
  const proxmox = (line: string) => ends(lab.cluster.run(line.split(' ')))
  const ownVmid = () => [...store().of('guests').values()].find(({config}) => config['hostname'] === 'autopilot')!.vmid
  const leftovers = () =>
    (['acl', 'groups', 'pools', 'roles', 'tokens', 'users'] as const)
      .flatMap((table) => [...store().of(table).entries()].map(([key]) => String(key)))
      .filter((key) => /autopilot/i.test(key))

  async function start(settings: object, pveVersion: Configuration['version'] = '9.2'): Promise<void> {
    lab = await DeployedLab.start({pveVersion})
    configure(settings)
  }

  function send(operation: Operation, authorization?: string): ReturnType<typeof request> {
    const {simulator} = lab.cluster
    const [method = '', path = '', form = ''] = operation.split(' ')
    const headers = authorization === undefined ? clientOf(simulator).headers : {Authorization: authorization}
    return request({url: simulator.url, headers, agent}, method, path, form)
  }

  for (const [title, {commands, refused, settings, version}] of Object.entries(CONFIGURATIONS)) {
    it(`the deployed privileges allow the configured operations and refuse all others, with ${title}`, async () => {
      await start(settings, version)
      await proxmox('backup run git --storage nas')
      const [{volid}] = (await send('GET /nodes/pve2/storage/nas/content content=backup&vmid=101')).data
      await ends(lab.deploy())
      const token = `PVEAPIToken=${USER}!autopilot=${lab.container.read('secrets/cluster').trim()}`
      const allowed: string[] = []
      // A restore in place attaches the disks that backups leave out.
      const diskChanges = title === 'everything' ? [] : ['PUT /nodes/pve1/qemu/100/config delete=scsi0']
      for (const operation of [...NEVER, ...diskChanges, ...refused]) {
        const {data, status} = await send(operation.replace('BACKUP', encodeURIComponent(volid)) as Operation, token)
        // vzdump checks each guest in its task.
        const isRefusedLater =
          status === 200 && /Permission check failed/.test(await clientOf(lab.cluster.simulator).exitStatus(data))
        if (status !== 403 && !isRefusedLater) allowed.push(`${operation}: ${status}`)
      }

      expect(allowed).to.deep.equal([])
      for (const command of commands) await ends(lab.inContainer(...command.split(' ')))
    })
  }

  it('a monitored VM gets the optional privilege to read its file systems', async () => {
    await start({services: [{name: 'db', type: 'vm', backup: false}]})
    await ends(lab.deploy())
    expect(lab.privilegesOn('/vms/100')).to.deep.equal(['Sys.Audit', 'VM.Audit', 'VM.GuestAgent.Audit'])
  })

  it('a fresh deployment sends no alert about its own token', async () => {
    await start(BACKUPS)
    await ends(lab.deploy())
    const token = {id: `${USER}!autopilot`, secret: lab.container.read('secrets/cluster').trim()}
    const alerts: string[] = []
    const autopilot = new StubAutopilot({
      database: await memoryDatabase(),
      connect: async () => ok(pveFor(lab.cluster, undefined, token)),
      login: async () => token.id,
    }).withNews(({name}) => alerts.push(name))
    await new DoctorMonitor(autopilot).run()
    expect(alerts.filter((name) => name.includes(USER))).to.deep.equal([])
  })

  it('the deployed privileges suffice to roll back a failed in-place restore', async () => {
    await start(CONFIGURATIONS['everything']!.settings)
    await ends(lab.deploy())
    await ends(lab.inContainer('backup', 'run', 'db', 'dns'))
    for (const [name, vmid] of Object.entries({db: 100, dns: 200})) {
      await lab.cluster.simulator.faults.add({kind: 'backup-damage', vmid, storage: 'nas', damage: 'bit-flip'})
      await ends(lab.inContainer('backup', 'restore', name, '--in-place', '--yes'), 11)
    }
  })

  it('the deployed privileges suffice to test a VM that is larger than the free memory', async () => {
    await start({backup: {storage: 'nas'}, services: [DB]})
    const guests = store().of('guests')
    const large = {memory: '1048576', numa: 1, numa0: 'cpus=0,memory=1048576'}
    guests.update(100, {config: {...guests.get(100)!.config, ...large}})
    await ends(lab.deploy())
    await ends(lab.inContainer('backup', 'run'))
    expect((await ends(lab.inContainer('backup', 'test', 'db'))).stdout).to.contain('"booted"')
  })

  it('a dry run of deploy lists each privilege with its reason, and changes nothing', async () => {
    await start(TESTS)
    const {grants, sideEffects, steps} = (await ends(lab.deploy('--dry-run'))).json()
    expect(grants.find(({path}: {path: string}) => path === '/vms/200').reasons).to.deep.equal([
      {purpose: 'monitoring', privileges: ['VM.Audit'], services: ['dns']},
      {purpose: 'backups', privileges: ['VM.Backup'], services: ['dns']},
    ])
    expect(sideEffects[0]).to.contain('delete its backups')
    expect(steps[1].split('\n').filter((line: string) => line.length > 80)).to.deep.equal([])
    expect(leftovers()).to.deep.equal([])
  })

  it('a refused operation names the setting that enables it', async () => {
    await start(BACKUPS)
    await ends(lab.deploy())
    await ends(lab.inContainer('backup', 'run'))
    const commands = {
      start_stop: 'stop db',
      restore_in_place: 'backup restore db --in-place --yes',
      restore_as_new: 'backup restore db --as copy',
    }
    for (const [setting, command] of Object.entries(commands)) {
      const {stdout} = await ends(lab.inContainer(...command.split(' ')), 4)
      expect(stdout).to.contain(`deploy.${setting}`).and.contain('homelab autopilot deploy')
    }
  })

  it('missing privileges are not reported as lost backups after a guest got another VMID', async () => {
    await start(BACKUPS)
    await ends(lab.deploy())
    await ends(lab.inContainer('backup', 'run'))
    await proxmox('vm delete db --yes --force')
    const deleted = await ends(lab.inContainer('status'), 10)
    expect(deleted.stdout).to.contain('is not allowed to list the backups').and.not.contain('someone else deleted')

    await send('POST /nodes/pve1/qemu vmid=300&name=db')
    await lab.cluster.simulator.advance(30)
    expect((await ends(lab.inContainer('status'), 10)).stdout).to.contain('lacks privileges on /vms/300')
    await ends(lab.deploy())
    expect((await lab.inContainer('status')).stdout).not.to.contain('lacks privileges')
  })

  it('deploy adopts a container, and takes away the privileges that were added to its token by hand', async () => {
    await start(MONITORING)
    await send('POST /access/roles roleid=HomelabAutopilot&privs=Sys.Audit,VM.Allocate,VM.Audit')
    await send(`POST /access/users userid=${USER}`)
    await send(`PUT /access/acl path=/&roles=HomelabAutopilot&users=${USER}`)
    const {data} = await send(`POST /access/users/${USER}/token/autopilot privsep=0`)
    lab.container.write('secrets/cluster', data.value, 0o600)
    lab.hasWorkingToken = true
    await send('PUT /nodes/pve2/lxc/201/config hostname=autopilot&tags=homelab-autopilot')
    await lab.cluster.simulator.advance(30)
    expect((await lab.deploy()).json().error.hint).to.contain('--adopt 201')

    await ends(lab.deploy('--adopt', '201'))
    expect(lab.privilegesOn('/vms/100')).to.deep.equal(['Sys.Audit', 'VM.Audit'])
    expect(lab.cluster.simulator.world.access.has(USER, '/vms/100', 'VM.Allocate')).to.equal(false)
  })

  it('--remove revokes all privileges, even after another container has taken the name of the deleted one', async () => {
    await start({backup: {storage: 'nas'}, services: [DB]})
    await ends(lab.deploy())
    await proxmox(`lxc delete ${ownVmid()} --yes --force`)
    expect((await ends(lab.deploy('--remove', '--dry-run'))).json().steps[0]).to.contain('API token')
    await proxmox('lxc config set playground hostname=autopilot')
    await lab.cluster.simulator.advance(30)
    await ends(lab.deploy('--remove'))
    expect(leftovers()).to.deep.equal([])
    expect(ownVmid()).to.equal(202)
  })

  it('a restore test leaves no test container behind if its tags cannot be set', async () => {
    await start({backup: {storage: 'nas'}, services: [DNS]})
    await ends(lab.deploy())
    await ends(lab.inContainer('backup', 'run'))
    await lab.cluster.simulator.faults.add({kind: 'fail', method: 'PUT', path: '/nodes/*/lxc/*/config'})
    const before = [...store().of('guests').values()].length
    expect((await lab.inContainer('backup', 'test', 'dns')).stdout).to.contain('skipped')
    expect([...store().of('guests').values()]).to.have.length(before)
  })

  it('privileges are not renewed after another user has gained control of the container', async () => {
    await start(MONITORING)
    await ends(lab.deploy())
    await send(`POST /pools poolid=kids`)
    await send(`PUT /pools/kids vms=${ownVmid()}`)
    await send('PUT /access/acl path=/pool/kids&roles=PVEVMAdmin&users=auditor@pve')
    expect((await lab.deploy()).json().error.details.reason).to.equal('shared-container')
  })

  it('deploy calls the privilege to create containers equivalent to root before Proxmox VE 9', async () => {
    await start(TESTS, '8.4')
    expect((await ends(lab.deploy('--dry-run'))).json().sideEffects.at(-1)).to.contain('EQUIVALENT TO ROOT')
  })

  it('privileges are never granted to a container that copies the name, tag, notes and VMID of the deployed one', async () => {
    await start(MONITORING)
    await ends(lab.deploy())
    const vmid = ownVmid()
    const {config} = store().of('guests').get(vmid)!
    await proxmox(`lxc delete ${vmid} --yes --force`)
    await proxmox(`lxc clone playground autopilot --vmid ${vmid}`)
    const copy = store().of('guests').get(vmid)!
    store()
      .of('guests')
      .update(vmid, {config: {...copy.config, description: config['description']!, tags: config['tags']!}})
    expect((await lab.deploy()).json().error.details.reason).to.equal('unrecorded-container')

    const {data} = await send('POST /access/users/auditor@pve/token/owner privsep=0')
    await send(`PUT /access/acl path=/vms/${vmid}&roles=PVEVMAdmin&users=auditor@pve`)
    const owner = `PVEAPIToken=auditor@pve!owner=${data.value}`
    const forged = await send(
      `PUT /access/acl path=/vms/${vmid}&roles=NoAccess&groups=homelab-autopilot-autopilot`,
      owner,
    )
    expect(forged.text).to.contain('Permissions.Modify')
    expect((await lab.deploy('--adopt', String(vmid))).json().error.details.reason).to.equal('shared-container')
  })

  it('deploy continues with a container whose creation was interrupted before it was marked', async () => {
    await start(MONITORING)
    await lab.cluster.simulator.faults.add({kind: 'fail', method: 'PUT', path: '/access/acl'})
    expect((await lab.deploy()).exitCode).not.to.equal(0)
    await lab.cluster.simulator.faults.clear()
    const vmid = ownVmid()
    expect((await ends(lab.deploy())).json().vmid).to.equal(vmid)
  })
})
