import {expect} from 'chai'
import {useLab} from '../helpers/resources/lab.js'

const write = (path: string, content: string) =>
  `#cloud-config\nwrite_files:\n  - {path: ${path}, content: ${content}}\n`
const REPLACE = '--replace k3s --allow-no-backup'

describe('the second week of a lab', function () {
  this.timeout(300_000)
  const {apply, describeAs, folder, guest, homelab} = useLab()

  const members = () => ['k3s-1', 'k3s-2', 'k3s-3'].map((name) => guest(name))
  const places = () => members().map((member) => [member?.vmid, member?.node, member?.config['net0']])
  const version = async (name: string) => (await homelab.run(`vm exec ${name} -- cat /etc/base`)).stdout

  /** Follows the guide, and returns what the pipeline does. */
  async function pipeline(): Promise<() => Promise<void>> {
    await homelab.run('pool create ci')
    await homelab.run('user create ci@pve')
    const {commands} = await homelab.json(
      'auth role --name ci --user ci@pve "vm create ci-test golden --pool ci" "vm delete --force"',
    )
    for (const command of commands) await homelab.run(command.replace(/^homelab /, ''))

    const {id, secret} = await homelab.json('token create ci@pve!runner --no-privilege-separation')
    const env = {...folder().runOptions().env, HOMELAB_TOKEN_ID: id, HOMELAB_TOKEN_SECRET: secret}
    return async () => {
      await homelab.run('vm create ci-test golden --pool ci', {env})
      await homelab.run('vm delete ci-test --force --yes', {env})
    }
  }

  it('a template is rebuilt, and its guests are replaced despite failed user data and a killed run', async () => {
    const {cluster} = homelab
    const build = `template build debian-13 --name golden --storage nas --user-data ${folder().path}/.base.yaml --replace`
    folder().write('.base.yaml', write('/etc/base', 'one')).write('k3s.yaml', '#cloud-config\npackages: [git]\n')
    describeAs({kind: 'vm', name: 'k3s', count: 3, template: 'golden', memory: 512, userData: 'k3s.yaml'})
    await homelab.run(build)
    const runPipeline = await pipeline()
    await runPipeline()
    await apply()
    const before = places()

    folder().write('.base.yaml', write('/etc/base', 'two'))
    expect((await homelab.json(build)).previous).to.include({deleted: true})
    await runPipeline()
    const {equal, resources} = await homelab.json('diff -f cluster')
    expect([equal, ...resources.map(({outdated}: {outdated: string[]}) => outdated.join())]).to.deep.equal([
      true,
      ...Array(3).fill('earlier-build'),
    ])
    expect((await apply()).stdout).to.contain('made from an earlier build of golden')

    // The user data of the second guest fails, which stops the third.
    const [, second, third] = before.map(([vmid]) => vmid)
    await cluster.simulator.faults.add({kind: 'install-fail', vmid: Number(second)})
    expect((await folder().apply(...REPLACE.split(' '))).stderr).to.contain('cloud-init failed')
    expect([await version('k3s-1'), await version('k3s-3')]).to.deep.equal(['two', 'one'])

    await cluster.simulator.faults.clear()

    // The next run dies between the deletion and the creation of the third guest.
    const isGone = () => !cluster.simulator.world.store.of('guests').has(Number(third))
    cluster.intercept = () => (isGone() ? {answer: {status: 400, reason: 'the client is gone', body: ''}} : undefined)
    await folder().apply(...REPLACE.split(' '))
    cluster.intercept = undefined
    expect(isGone()).to.equal(true)

    const {applied, skipped} = (await apply(`${REPLACE} --json`)).json()
    expect([applied.length, skipped]).to.deep.equal([1, [`vm k3s-1 (${before[0]?.[0]})`, `vm k3s-2 (${second})`]])
    expect(places()).to.deep.equal(before)
    for (const name of ['k3s-1', 'k3s-2', 'k3s-3']) expect(await version(name)).to.equal('two')

    expect((await homelab.run('diff -f cluster')).stdout).to.equal('No differences.\n')
    await runPipeline()
  })
})
