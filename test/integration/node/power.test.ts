import {mkdtempSync, rmSync} from 'node:fs'
import {tmpdir} from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {RELEASES} from '../../helpers/proxmox/releases.js'

for (const pveVersion of RELEASES) {
  describe(`node power on Proxmox VE ${pveVersion}`, () => {
    let cluster: TestCluster
    let folder: string

    beforeEach(async () => {
      cluster = await startCluster({pveVersion})
      folder = mkdtempSync(path.join(tmpdir(), 'homelab-power-'))
    })
    afterEach(async () => {
      await cluster.stop()
      rmSync(folder, {recursive: true, force: true, maxRetries: 10})
    })

    const node = (...argv: string[]) =>
      cluster.run(['proxmox', 'node', ...argv, '--poll-interval', '20ms', '--json'], {
        env: {HOMELAB_STATE_DIR: folder},
      })
    const requested = () =>
      cluster.requests.filter(({method}) => method !== 'GET').map((request) => `${request.method} ${request.path}`)

    it('refuses to power off a node with running guests, or if the quorum would be lost', async () => {
      const refused = await node('reboot', 'pve3')
      expect([refused.exitCode, refused.json().error.code]).to.deep.equal([8, 'refused'])
      expect(refused.json().error.details.guests).to.deep.equal([102])
      await cluster.run(['proxmox', 'vm', 'stop', '102', '--yes'])
      await cluster.simulator.faults.add({kind: 'node-offline', node: 'pve2'})
      const lonely = await node('shutdown', 'pve3', '--yes')
      expect([lonely.exitCode, lonely.json().error.code]).to.deep.equal([8, 'no-quorum'])
      expect(requested().filter((request) => request.includes('/nodes/pve3/status'))).to.deep.equal([])
    })

    it('sends one power request, and reports that the node goes offline', async () => {
      const done = await node('reboot', 'pve3', '--force', '--no-wait')
      expect(done.exitCode, done.stdout).to.equal(0)
      expect(done.json()).to.include({node: 'pve3', state: 'asked', changed: true})
      expect(requested()).to.deep.equal(['POST /nodes/pve3/status'])
    })

    it('a dry run sends no power request, and has the same refusals', async () => {
      const planned = await node('reboot', 'pve3', '--force', '--dry-run')
      expect([planned.exitCode, planned.json()]).to.deep.equal([
        0,
        {node: 'pve3', verb: 'reboot', changed: true, dryRun: true},
      ])
      expect((await node('shutdown', 'pve3', '--dry-run')).exitCode).to.equal(8)
      expect((await node('wake', 'pve3', '--dry-run')).json()).to.include({changed: false, dryRun: true})
      expect(requested()).to.deep.equal([])
    })

    it('an offline node needs no shutdown, and cannot be rebooted', async () => {
      await cluster.simulator.powerOff('pve3')
      const off = await node('shutdown', 'pve3')
      expect([off.exitCode, off.json()]).to.deep.equal([
        0,
        {node: 'pve3', verb: 'shutdown', state: 'off', changed: false, seconds: 0},
      ])
      const refused = await node('reboot', 'pve3')
      expect([refused.exitCode, refused.json().error.code]).to.deep.equal([8, 'node-offline'])
      expect(refused.json().error.hint).to.contain('node wake pve3')
      expect(requested()).to.deep.equal([])
    })

    it('a shutdown warns if the node has no MAC address for Wake-on-LAN', async () => {
      const warningsOf = async (verb: string) => (await node(verb, 'pve3', '--force', '--dry-run')).stderr
      expect(await warningsOf('shutdown')).to.contain('homelab proxmox api put /nodes/pve3/config -d wakeonlan=MAC')
      expect(await warningsOf('reboot')).not.to.contain('Wake-on-LAN')

      await cluster.run(['proxmox', 'api', 'put', '/nodes/pve3/config', '-d', 'wakeonlan=BC:24:11:00:00:03'])
      expect(await warningsOf('shutdown')).not.to.contain('Wake-on-LAN')
    })

    describe('waking a node', () => {
      beforeEach(async () => {
        await cluster.run(['proxmox', 'api', 'put', '/nodes/pve3/config', '-d', 'wakeonlan=BC:24:11:00:00:03'])
        cluster.requests.length = 0
      })

      it('wakes a node, and waits until it has rejoined and reports statistics', async () => {
        await cluster.simulator.powerOff('pve3')
        const woken = await node('wake', 'pve3', '--timeout', '20s')
        expect(woken.exitCode, woken.stdout).to.equal(0)
        expect(woken.json()).to.include({node: 'pve3', verb: 'wake', state: 'back', changed: true})
        expect(requested()).to.deep.equal(['POST /nodes/pve3/wakeonlan'])
        const list = await cluster.run(['proxmox', 'node', 'list', '--json'])
        expect(list.json().map((row: {status: string}) => row.status)).to.deep.equal(['online', 'online', 'online'])
      })

      it('--no-wait only sends the wake-on-LAN packet', async () => {
        await cluster.simulator.powerOff('pve3')
        const woken = await cluster.run(['proxmox', 'node', 'wake', 'pve3', '--no-wait'])
        expect([woken.exitCode, woken.stderr]).to.deep.equal([0, 'request sent to pve3\n'])
        expect(requested()).to.deep.equal(['POST /nodes/pve3/wakeonlan'])
      })

      it('waking an online node does nothing', async () => {
        const woken = await node('wake', 'pve3')
        expect([woken.exitCode, requested()]).to.deep.equal([0, []])
        expect(woken.json()).to.deep.equal({node: 'pve3', verb: 'wake', state: 'online', changed: false, seconds: 0})
      })

      it('waking an unknown node is refused', async () => {
        const {exitCode, json} = await node('wake', 'pve9')
        expect([exitCode, json().error.code]).to.deep.equal([5, 'not-found'])
        expect(json().error).to.include({
          message: 'node "pve9" not found',
          hint: 'Did you mean "pve1"? Nodes: pve1, pve2, pve3',
        })
        expect(requested()).to.deep.equal([])
      })

      it('waking needs a MAC address, and explains how to set it', async () => {
        await cluster.simulator.powerOff('pve2')
        const {exitCode, json} = await node('wake', 'pve2')
        expect([exitCode, json().error.code]).to.deep.equal([8, 'refused'])
        expect(json().error.message).to.contain("No wake on LAN MAC address defined for 'pve2'!")
        expect(json().error.hint).to.contain('homelab proxmox api put /nodes/pve2/config -d wakeonlan=MAC')
      })

      it('waking times out if the node ignores the packet', async () => {
        await cluster.simulator.powerOff('pve3')
        const sent = {status: 200, reason: 'OK', contentType: 'application/json', body: '{"data":"BC:24:11:00:00:03"}'}
        cluster.intercept = ({path}) => (path === '/nodes/pve3/wakeonlan' ? {answer: sent} : undefined)
        const {exitCode, json} = await node('wake', 'pve3', '--timeout', '1s')
        expect([exitCode, json().error.code]).to.deep.equal([124, 'timeout'])
        expect(json().error.hint).to.equal('The request was sent. To check: homelab proxmox node list')
      })

      it('an interrupted wake reports what is still happening', async () => {
        await cluster.simulator.powerOff('pve3')
        const sent = {status: 200, reason: 'OK', contentType: 'application/json', body: '{"data":"BC:24:11:00:00:03"}'}
        let polls = 0
        cluster.intercept = ({path}) => {
          if (path === '/nodes/pve3/wakeonlan') return {answer: sent}
          if (path === '/cluster/status' && requested().length > 0 && ++polls === 3) running.signal('SIGINT')
          return undefined
        }

        const running = node('wake', 'pve3')
        const {exitCode, json} = await running
        expect([exitCode, json().error.code]).to.deep.equal([130, 'interrupted'])
        expect(json().error.message).to.equal('interrupted while waiting for pve3 to come back')
        expect(json().error.hint).to.contain('request was sent')
      })

      it('waking fails if no other node can send the packet', async () => {
        for (const nodeName of ['pve1', 'pve2', 'pve3']) await cluster.simulator.powerOff(nodeName)

        const {exitCode, json} = await node('wake', 'pve3', '--timeout', '5s')
        expect([exitCode, json().error.code]).to.deep.equal([3, 'unreachable'])
      })

      it('a read-only login cannot wake a node', async () => {
        await cluster.simulator.powerOff('pve3')
        const {exitCode, json} = await cluster.run(['proxmox', 'node', 'wake', 'pve3', '--json'], {
          env: {
            HOMELAB_TOKEN_ID: 'auditor@pve!readonly',
            HOMELAB_TOKEN_SECRET: 'aaaaaaaa-0000-4000-8000-000000000002',
          },
        })
        expect([exitCode, json().error.code]).to.deep.equal([4, 'permission'])
        expect(json().error.hint).to.contain('Sys.PowerMgmt')
      })
    })
  })
}
