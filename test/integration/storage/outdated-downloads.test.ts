import {randomBytes} from 'node:crypto'
import http from 'node:http'
import type {AddressInfo} from 'node:net'
import {gzipSync} from 'node:zlib'
import {expect} from 'chai'
import {runProcess} from '../../helpers/cli/run-process.js'
import {useHomelab} from '../../helpers/fixture.js'

const FAST = '--node pve1 --storage local-lvm --poll-interval 10ms'
const refusal = (status: number, reason: string) => ({answer: {status, reason, body: JSON.stringify({data: null})}})

describe('a stored download whose source has changed', () => {
  const homelab = useHomelab()

  async function stored(command: string, part: string): Promise<string[]> {
    const files: {volume: string}[] = await homelab.json(`${command} --node pve1`)
    return files.map(({volume}) => volume).filter((volume) => volume.includes(part))
  }

  describe('at a URL', () => {
    let web: http.Server
    let body: Buffer
    let downloads: number
    let answersHead: boolean

    beforeEach(async () => {
      downloads = 0
      answersHead = true
      web = http.createServer(({method}, response) => {
        if (method === 'GET') downloads++
        if (method === 'HEAD' && !answersHead) response.writeHead(503).end()
        else response.writeHead(200, {'content-length': body.length}).end(body)
      })
      await new Promise<void>((resolve) => web.listen(0, '127.0.0.1', resolve))
    })

    afterEach(() => {
      web.closeAllConnections()
      web.close()
    })

    const url = (name: string) => `http://127.0.0.1:${(web.address() as AddressInfo).port}/${name}`
    const publish = (bytes: number) => (body = gzipSync(randomBytes(bytes)))

    for (const [flag, file] of [
      ['image', 'news.qcow2'],
      ['image', 'news.img.gz'],
      ['iso', 'news.iso'],
      ['iso', 'news.iso.gz'],
    ] as const) {
      it(`fetches ${file} again when its size changes, and deletes the old file`, async () => {
        const create = (name: string) => homelab.json(`vm create ${name} --${flag} ${url(file)} ${FAST}`)
        publish(1000)
        const old = await create('old')
        await homelab.run('vm delete old --yes')

        publish(2000)
        const {source} = await create('new')
        expect(source.volume).not.to.equal(old.source.volume)
        expect(await stored(`${flag} list`, 'news')).to.deep.equal([source.volume])

        const before = downloads
        expect((await create('same')).source.volume).to.equal(source.volume)

        answersHead = false
        const unchecked = await create('unchecked')
        expect(unchecked.source.volume).to.equal(source.volume)
        expect(unchecked.warnings.join('\n')).to.contain('may be outdated')
        expect(downloads).to.equal(before)
      })
    }

    it('keeps an old ISO image that a VM or a snapshot uses', async () => {
      const create = (name: string) => homelab.json(`vm create ${name} --iso ${url('news.iso')} ${FAST}`)
      publish(1000)
      const first = await create('first')
      await homelab.run('snapshot create first installing')
      await homelab.run('vm config set first ide2=none,media=cdrom')
      publish(2000)
      const second = await create('second')
      publish(3000)
      const third = await create('third')

      expect(await stored('iso list', 'news')).to.have.members([first, second, third].map(({source}) => source.volume))
    })
  })

  describe('in a registry', () => {
    const create = (args: string) => homelab.json(`lxc create ${args} ${FAST}`)
    const pulls = () => homelab.cluster.requests.filter(({path}) => path.endsWith('/oci-registry-pull')).length
    const images = () => stored('template files', 'postgres')

    it('pulls the tag latest again, also if it is implied, and only once for a batch', async () => {
      const old = await create('old --oci postgres:latest')
      const {results} = await create('new --oci postgres --count 3')

      expect(pulls()).to.equal(2)
      expect(results[2].source).to.include({reference: 'postgres:latest'})
      expect(results[2].source.volume).not.to.equal(old.source.volume)
      expect(await images()).to.deep.equal([results[2].source.volume])
    })

    it('pulls another tag again only with --pull, and then reuses the newest file', async () => {
      await create('first --oci postgres:17')
      expect((await create('second --oci postgres:17')).warnings[0]).to.contain('--pull')
      expect(pulls()).to.equal(1)

      const {source} = await create('third --oci postgres:17 --pull')
      expect((await create('fourth --oci postgres:17')).source).to.deep.equal(source)
      expect(pulls()).to.equal(2)
    })

    it('keeps an image that the user has downloaded', async () => {
      const own = await homelab.json('template download oci:postgres:latest --node pve1 --storage local')
      const {source} = await create('db1 --oci postgres:latest')
      expect(await images()).to.have.members([own.volume, source.volume])
    })

    for (const request of ['query-oci-repo-tags', 'oci-registry-pull']) {
      it(`uses the stored image with a warning if ${request} fails`, async () => {
        const old = await create('old --oci postgres:latest')
        homelab.cluster.intercept = ({path}) =>
          path.endsWith(request) ? refusal(500, "command 'skopeo' failed: exit code 1") : undefined

        const {json, stderr} = await homelab.run(`lxc create new --oci postgres:latest ${FAST} --json`)
        expect(json().source).to.deep.equal(old.source)
        expect(stderr).to.contain('may be outdated').and.contain('skopeo')
        expect(await images()).to.deep.equal([old.source.volume])
        await homelab.run(`lxc create other --oci postgres:17 ${FAST}`, {exitCode: 7})
      })
    }

    it('warns if the login may not delete the old image', async () => {
      await create('old --oci postgres:latest')
      homelab.cluster.intercept = ({method}) =>
        method === 'DELETE' ? refusal(403, 'Permission check failed (/storage/local, Datastore.Allocate)') : undefined
      expect((await homelab.run(`lxc create new --oci postgres:latest ${FAST}`)).stderr).to.contain('template delete')
    })

    it('keeps the old image while another job creates a container', async () => {
      await create('old --oci postgres:latest')
      const task = {node: 'pve1', type: 'vzcreate', id: '900', user: 'root@pam', starttime: 1, pid: 1, pstart: 1}
      const data = [{...task, upid: 'UPID:pve1:00000001:00000001:00000001:vzcreate:900:root@pam:'}]
      homelab.cluster.intercept = ({path}, query) =>
        path.endsWith('/tasks') && query.includes('source=active')
          ? {answer: {status: 200, reason: 'OK', body: JSON.stringify({data})}}
          : undefined
      await create('new --oci postgres:latest')
      expect(await images()).to.have.length(2)
    })

    it('finishes a batch with the newer image if another job has replaced its own', async () => {
      const otherJob = async () => {
        homelab.cluster.intercept = undefined
        const line = `proxmox lxc create other --oci postgres:latest --vmid 500 ${FAST}`
        expect(await runProcess(line.split(' '), homelab.cluster.env)).to.include({exitCode: 0})
      }

      homelab.cluster.intercept = ({path}) => (path.endsWith('/status/start') ? {holdRequest: otherJob} : undefined)
      const {results} = await create(
        'batch --oci postgres:latest --count 2 --parallel 1 --start --env POSTGRES_PASSWORD=secret',
      )
      expect(results[0].source.volume).not.to.equal(results[1].source.volume)
      expect(await images()).to.deep.equal([results[1].source.volume])
    })
  })
})
