import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {DeployedAccess} from '../../../src/autopilot/setup/deploy/access.js'
import {haObstacle} from '../../../src/domain/placement/ha-rules.js'
import type {Prose} from '../../../src/domain/text/advice.js'
import {formatDate} from '../../../src/domain/time/format.js'
import type {Pve} from '../../../src/repositories/pve.js'
import {AccessService} from '../../../src/services/access/tokens.js'
import {VmidPicker} from '../../../src/services/create/free-vmid.js'
import {createTask, NewGuestService} from '../../../src/services/create/submit.js'
import {Inventory} from '../../../src/services/lookup/inventory.js'
import {PlacementFactsService} from '../../../src/services/placement/facts.js'
import {demo} from '../../../src/simulator/fixtures/demo.js'
import {pveFor, startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {clientOf} from '../../helpers/proxmox/simulator-client.js'
import {expectErr, expectOk} from '../../helpers/result.js'

const DAY = 24 * 3600
const NO_DEADLINE = {deadline: Number.POSITIVE_INFINITY}

describe('settings that are new in Proxmox VE 9.3', () => {
  let cluster: TestCluster
  let pve: Pve

  beforeEach(async () => {
    const guests = demo.guests!.filter(({vmid}) => [100, 200].includes(vmid))
    cluster = await startCluster({fixture: {...demo, guests, pools: []}, pveVersion: '9.3'})
    pve = pveFor(cluster)
  })

  afterEach(() => cluster.stop())

  const run = (line: string) => cluster.run(line.split(' '))

  async function succeed(line: string): Promise<string> {
    const {exitCode, stderr, stdout} = await run(line)
    expect(exitCode, `${line}: ${stderr}${stdout}`).to.equal(0)
    return stdout
  }

  async function send(method: string, to: string, parameters?: Record<string, string>): Promise<void> {
    const client = clientOf(cluster.simulator)
    const reply = await client.ask(method, to, parameters)
    expect(reply.status, JSON.stringify(reply)).to.equal(200)
    if (String(reply.data).startsWith('UPID:')) expect(await client.exitStatus(reply.data)).to.equal('OK')
  }

  const setOptions = (options: Record<string, string>) => send('PUT', '/cluster/options', options)

  it('a VMID that the datacenter forbids is free, and that of a guest is not', async () => {
    await setOptions({'next-id': 'lower=500,upper=600,enforce=1'})
    const free = await Promise.all([100, 101, 600].map(async (vmid) => pve.repository(Inventory).isFree(vmid)))
    expect(free.map((result) => expectOk(result))).to.deep.equal([false, true, true])
  })

  it('a new guest skips the used VMIDs of its range', async () => {
    for (const vmid of ['500', '501']) {
      await send('POST', '/nodes/pve1/qemu', {vmid})
      await send('DELETE', `/nodes/pve1/qemu/${vmid}`)
    }

    await setOptions({'next-id': 'lower=500,enforce=1,unique=1'})
    const writes = {node: 'pve1', type: 'qemu', volumes: []} as const
    const request = {
      type: 'qemu',
      name: 'new',
      parameters: {},
      writes,
      vmidsOn: () => ({first: 500, last: 510}),
    } as const
    const created = await pve.service(NewGuestService).submit(createTask(pve, request, 'pve1'), NO_DEADLINE)
    expect(expectOk(created).vmid).to.equal(502)
    expect(expectOk(await pve.service(VmidPicker).pick(new Set()))).to.equal(503)
  })

  it('a restore and a backup test explain why their VMID is refused', async () => {
    await send('POST', '/nodes/pve1/qemu', {vmid: '500', name: 'old', scsi0: 'local-lvm:1', memory: '64'})
    await send('POST', '/nodes/pve1/vzdump', {vmid: '500', storage: 'nas', 'notes-template': '{{guestname}}'})
    await setOptions({'next-id': 'upper=1000,enforce=1,unique=1'})
    const tested = await run('proxmox backup test old --yes')
    expect(tested.stdout + tested.stderr)
      .to.contain('next-id range')
      .and.contain('900000 to 999999')

    await send('DELETE', '/nodes/pve1/qemu/500')
    const restored = await run('proxmox backup restore old --yes')
    expect(restored.stderr).to.contain('guest ID 500 was used before').and.contain('--as NAME')
    await succeed('proxmox backup restore old --as old --yes')
  })

  it('new tokens get the longest lifetime that the policy allows', async () => {
    await setOptions({'token-policy': `max-lifetime=${30 * DAY},require-privilege-separation=1`})
    const access = pve.service(AccessService)
    const unseparated = await access.createToken('root@pam', 'all', undefined)
    expect(expectErr(unseparated).details).to.include({reason: 'token-policy'})

    const {id} = expectOk(await access.createToken('root@pam', 'limited', 'PVEAuditor'))
    const seconds = Date.parse((await access.tokenExpiry(id)) ?? '') / 1000 - cluster.simulator.world.clock.now()
    expect(Math.round(seconds / DAY)).to.equal(30)

    const warnings: Prose[] = []
    const options = {...NO_DEADLINE, onWarning: (text: Prose) => warnings.push(text)}
    expect(expectOk(await pve.service(DeployedAccess).newToken('autopilot', options))).not.to.equal('')
    expect(warnings.join()).to.contain('expire on')
  })

  it('auth status shows the expiry of the token, and doctor warns before it', async () => {
    const expire = Math.floor(cluster.simulator.world.clock.now()) + 3 * DAY
    cluster.simulator.world.store.of('tokens').update(cluster.simulator.tokenId, {expire})
    const expiresAt = new Date(expire * 1000).toISOString().replace('.000Z', 'Z')
    expect(JSON.parse(await succeed('auth status --json'))).to.include({tokenExpiresAt: expiresAt})
    const {stdout} = await run('doctor --check permissions')
    expect(stdout).to.contain(`API token expires on ${formatDate(expiresAt)}`)
  })

  it('a storage with vm-vol takes VM disks, and one with only vm-state does not', async () => {
    await succeed('proxmox storage set local-lvm --content vm-vol')
    await succeed('proxmox vm disk add db local-lvm:1G')
    await send('PUT', '/storage/local-lvm', {content: 'vm-state'})
    expect((await run('proxmox vm disk add db local-lvm:1G')).stderr).to.contain('vm-state')
  })

  it('placement follows a negative node affinity, and does not guess an unknown one', async () => {
    await send('POST', '/cluster/ha/resources', {sid: 'vm:100'})
    await succeed('proxmox ha rule create away db --nodes pve2 --avoid')
    const obstacles = async () => {
      const {rules} = expectOk(await pve.service(PlacementFactsService).read(() => false))
      return ['pve2', 'pve3'].map((node) => haObstacle(100, true, node, rules, () => true))
    }

    expect(await obstacles()).to.deep.equal(['HA would move it back to pve1 (rule away)', undefined])
    cluster.simulator.world.store.of('haRules').update('away', {affinity: 'weighted'})
    expect(await obstacles()).to.deep.equal(Array(2).fill('cannot tell which nodes HA rule away allows'))
  })

  it('diff sees no difference in the default affinity, or in the layout of an expression', async () => {
    await send('POST', '/cluster/ha/resources', {sid: 'vm:100'})
    await send('POST', '/cluster/ha/rules', {rule: 'home', type: 'node-affinity', resources: 'vm:100', nodes: 'pve1'})
    await send('POST', '/cluster/notifications/matchers', {name: 'never', expression: '{"constant":false}'})
    const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-policies-'))
    const documents = [
      {kind: 'ha-rule', name: 'home', type: 'node-affinity', resources: ['vm:100'], nodes: ['pve1'], affinity: null},
      {kind: 'notification-matcher', name: 'never', expression: '{ "constant": false }'},
    ]
    try {
      fs.writeFileSync(path.join(folder, 'cluster.yaml'), documents.map((item) => JSON.stringify(item)).join('\n---\n'))
      expect(await succeed(`proxmox diff --json -f ${folder}`)).not.to.contain('"update"')

      await send('PUT', '/cluster/ha/rules/home', {type: 'node-affinity', affinity: 'negative'})
      expect((await run(`proxmox diff -f ${folder}`)).stdout).to.contain('affinity: negative')
      await succeed(`proxmox apply --yes -f ${folder}`)
      expect(cluster.simulator.world.store.of('haRules').get('home')).not.to.include({affinity: 'negative'})
    } finally {
      fs.rmSync(folder, {recursive: true})
    }
  })
})
