import {expect} from 'chai'
import {TaskRepository} from '../../../src/repositories/node/tasks.js'
import {demo} from '../../../src/simulator/fixtures/demo.js'
import {useHomelab} from '../../helpers/fixture.js'
import {pveFor} from '../../helpers/proxmox/cluster.js'
import {expectOk} from '../../helpers/result.js'

const TOKEN = {id: 'automation@pve!separated', secret: 'aaaaaaaa-0000-4000-8000-000000000003'}
const LIMITED = {env: {HOMELAB_TOKEN_ID: TOKEN.id, HOMELAB_TOKEN_SECRET: TOKEN.secret}}

describe('the tasks of a token without Sys.Audit on /', () => {
  const grants = ['PVEVMAdmin', 'PVEDatastoreUser', 'PVESDNUser'].map(
    (roleid) => ({path: '/', type: 'token', ugid: TOKEN.id, roleid}) as const,
  )
  const homelab = useHomelab({cluster: {fixture: {...demo, acl: [...demo.acl!, ...grants]}}})

  it('--if-not-exists waits for the running clone of a token that the cluster task list hides', async () => {
    await homelab.cluster.simulator.faults.add({kind: 'task-hang', type: 'qmclone'})
    await homelab.run('vm clone ubuntu-22.04 web --full --no-wait', LIMITED)
    expect(await homelab.json('api get /cluster/tasks', LIMITED)).to.deep.equal([])

    const retry = 'vm clone ubuntu-22.04 web --full --if-not-exists --timeout 1s'
    const {error} = await homelab.json(retry, {...LIMITED, exitCode: 124})

    expect(error.message).to.contain('being created')
  })

  it('a node that is down does not hide the tasks of a token on other nodes', async () => {
    await homelab.run('vm start scratch', LIMITED)
    await homelab.cluster.simulator.faults.add({kind: 'node-offline', node: 'pve3'})

    const tasks = expectOk(await pveFor(homelab.cluster, undefined, TOKEN).repository(TaskRepository).recent())

    expect(tasks.map(({type}) => type)).to.deep.equal(['qmstart'])
  })

  it('a token with Sys.Audit on / reads the recent tasks with one request', async () => {
    await homelab.run('vm start scratch')
    homelab.cluster.requests.length = 0

    expectOk(await pveFor(homelab.cluster).repository(TaskRepository).recent())

    expect(homelab.cluster.requests.map(({path}) => path)).to.deep.equal(['/cluster/tasks'])
  })
})
