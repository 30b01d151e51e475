import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'

describe('the config file of monitoring', () => {
  const homelab = useHomelab()
  const file = () => path.join(homelab.folder.path, 'autopilot.yaml')
  const run = (line: string, exitCode = 0) => homelab.run(`autopilot ${line} --file ${file()}`, {exitCode})

  for (const text of [undefined, '', '# Later.']) {
    it(`add check starts from ${JSON.stringify(text) ?? 'no file'}`, async () => {
      if (text !== undefined) fs.writeFileSync(file(), text)

      expect((await run('add check job push --new')).stdout).to.contain('autopilot push-url job')
      expect(fs.readFileSync(file(), 'utf8'))
        .to.contain(text ?? '')
        .and.contain('type: push')
      expect((await run('check job')).stdout).to.contain('waiting for its first report')
    })
  }

  it('push-url needs a push check and an address', async () => {
    const services = [
      {name: 'job', type: 'generic', backup: false, health_checks: [{type: 'push'}]},
      {name: 'other', type: 'generic', backup: false},
    ]
    fs.writeFileSync(file(), JSON.stringify({services}))
    expect((await run('push-url job', 5)).stderr).to.contain('install --start')

    fs.writeFileSync(file(), JSON.stringify({services, dashboard: {url: 'https://home.example.org'}}))
    expect((await run('push-url job')).stdout).to.match(/^https:\/\/home\.example\.org\/push\/[\w-]{20,}\n$/)
    expect((await run('push-url other', 5)).stderr).to.contain('add check other push')
  })

  it('validate refuses a sender or recipient that is no address, but the file still loads', async () => {
    const email = {type: 'email', smtp_host: '127.0.0.1', from: 'Homelab <root>', to: ['me@example.org, you']}
    fs.writeFileSync(file(), JSON.stringify({services: [], notifications: [email]}))
    expect((await run('validate', 78)).stderr)
      .to.contain('"Homelab <root>" is not')
      .and.contain('"you" is not')
    await run('runs')
  })

  it('validate names the entries of a maintenance window that match neither a service nor a node', async () => {
    const maintenance = [{schedule: '03:00', duration: '1h', services: ['pve3', 'node pve2', 'pve9']}]
    fs.writeFileSync(
      file(),
      JSON.stringify({services: [{name: 'git', type: 'vm', backup: false}], monitoring: {uplink: [], maintenance}}),
    )
    const {stderr} = await run('validate --online')
    expect(stderr.match(/(?<=maintenance names ")[^"]+/g)).to.deep.equal(['pve9'])
  })
})
