import {expect} from 'chai'
import {DeployedAccess} from '../../../src/autopilot/setup/deploy/access.js'
import {haObstacle} from '../../../src/domain/placement/ha-rules.js'
import type {Prose} from '../../../src/domain/text/advice.js'
import {formatDate} from '../../../src/domain/time/format.js'
import type {Pve} from '../../../src/repositories/pve.js'
import {AccessService} from '../../../src/services/access/tokens.js'
import {createTask} from '../../../src/services/create/creation-task.js'
import {VmidPicker} from '../../../src/services/create/free-vmid.js'
import {NewGuestService} from '../../../src/services/create/submit.js'
import {Inventory} from '../../../src/services/lookup/inventory.js'
import {PlacementFactsService} from '../../../src/services/placement/facts.js'
import {demo} from '../../../src/simulator/fixtures/demo.js'
import {useHomelab} from '../../helpers/fixture.js'
import {pveFor} from '../../helpers/proxmox/cluster.js'
import {clientOf} from '../../helpers/proxmox/simulator-client.js'
import {expectErr, expectOk} from '../../helpers/result.js'

const DAY = 24 * 3600
const NO_DEADLINE = {deadline: Number.POSITIVE_INFINITY}

describe('settings that are new in Proxmox VE 9.3', () => {
  const guests = demo.guests!.filter(({vmid}) => [100, 200].includes(vmid))
  const homelab = useHomelab({cluster: {fixture: {...demo, guests, pools: []}, pveVersion: '9.3'}})
  let pve: Pve

  beforeEach(() => {
    pve = pveFor(homelab.cluster)
  })

  async function send(method: string, to: string, parameters?: Record<string, string>): Promise<void> {
    const client = clientOf(homelab.cluster.simulator)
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
    expect(expectOk(await pve.service(VmidPicker).pick(new Set())).vmid).to.equal(503)
  })

  it('a restore and a backup test explain why their VMID is refused', async () => {
    await send('POST', '/nodes/pve1/qemu', {vmid: '500', name: 'old', scsi0: 'local-lvm:1', memory: '64'})
    await send('POST', '/nodes/pve1/vzdump', {vmid: '500', storage: 'nas', 'notes-template': '{{guestname}}'})
    await setOptions({'next-id': 'upper=1000,enforce=1,unique=1'})
    const tested = await homelab.run('backup test old --yes', {exitCode: 9})
    expect(tested.output).to.contain('next-id range').and.contain('900000 to 999999')

    await send('DELETE', '/nodes/pve1/qemu/500')
    const restored = await homelab.run('backup restore old --yes', {exitCode: 8})
    expect(restored.stderr).to.contain('guest ID 500 was used before').and.contain('--as NAME')
    await homelab.run('backup restore old --as old --yes')
  })

  it('new tokens get the longest lifetime that the policy allows', async () => {
    await setOptions({'token-policy': `max-lifetime=${30 * DAY},require-privilege-separation=1`})
    const access = pve.service(AccessService)
    const unseparated = await access.createToken('root@pam', 'all', undefined)
    expect(expectErr(unseparated).details).to.include({reason: 'token-policy'})

    const {id} = expectOk(await access.createToken('root@pam', 'limited', 'PVEAuditor'))
    const seconds =
      Date.parse((await access.tokenExpiry(id)) ?? '') / 1000 - homelab.cluster.simulator.world.clock.now()
    expect(Math.round(seconds / DAY)).to.equal(30)

    const warnings: Prose[] = []
    const options = {...NO_DEADLINE, onWarning: (text: Prose) => warnings.push(text)}
    expect(expectOk(await pve.service(DeployedAccess).newToken('autopilot', options))).not.to.equal('')
    expect(warnings.join()).to.contain('expire on')
  })

  it('auth status shows the expiry of the token, and doctor warns before it', async () => {
    const expire = Math.floor(homelab.cluster.simulator.world.clock.now()) + 3 * DAY
    homelab.cluster.simulator.world.store.of('tokens').update(homelab.cluster.simulator.tokenId, {expire})
    const expiresAt = new Date(expire * 1000).toISOString().replace('.000Z', 'Z')
    expect(await homelab.json('auth status')).to.include({tokenExpiresAt: expiresAt})
    const {stdout} = await homelab.run('doctor --check permissions')
    expect(stdout).to.contain(`API token expires on ${formatDate(expiresAt)}`)
  })

  it('a storage with vm-vol takes VM disks, and one with only vm-state does not', async () => {
    await homelab.run('storage set local-lvm --content vm-vol')
    await homelab.run('vm disk add db local-lvm:1G')
    await send('PUT', '/storage/local-lvm', {content: 'vm-state'})
    expect((await homelab.run('vm disk add db local-lvm:1G', {exitCode: 8})).stderr).to.contain('vm-state')
  })

  it('placement follows a negative node affinity, and does not guess an unknown one', async () => {
    await send('POST', '/cluster/ha/resources', {sid: 'vm:100'})
    await homelab.run('ha rule create away db --nodes pve2 --avoid')
    const obstacles = async () => {
      const {rules} = expectOk(await pve.service(PlacementFactsService).read(() => false))
      return ['pve2', 'pve3'].map((node) => haObstacle(100, true, node, rules, () => true))
    }

    expect(await obstacles()).to.deep.equal(['HA would move it back to pve1 (rule away)', undefined])
    homelab.cluster.simulator.world.store.of('haRules').update('away', {affinity: 'weighted'})
    expect(await obstacles()).to.deep.equal(Array(2).fill('cannot tell which nodes HA rule away allows'))
  })

  it('diff sees no difference in the default affinity, or in the layout of an expression', async () => {
    await send('POST', '/cluster/ha/resources', {sid: 'vm:100'})
    await send('POST', '/cluster/ha/rules', {rule: 'home', type: 'node-affinity', resources: 'vm:100', nodes: 'pve1'})
    await send('POST', '/cluster/notifications/matchers', {name: 'never', expression: '{"constant":false}'})
    const documents = [
      {kind: 'ha-rule', name: 'home', type: 'node-affinity', resources: ['vm:100'], nodes: ['pve1'], affinity: null},
      {kind: 'notification-matcher', name: 'never', expression: '{ "constant": false }'},
    ]
    homelab.folder.write('lab/cluster.yaml', documents.map((item) => JSON.stringify(item)).join('\n---\n'))
    expect((await homelab.run('diff --json -f lab')).stdout).not.to.contain('"update"')

    await send('PUT', '/cluster/ha/rules/home', {type: 'node-affinity', affinity: 'negative'})
    expect((await homelab.run('diff -f lab', {exitCode: 1})).stdout).to.contain('affinity: negative')
    await homelab.run('apply --yes -f lab')
    expect(homelab.cluster.simulator.world.store.of('haRules').get('home')).not.to.include({affinity: 'negative'})
  })
})
