import {execFileSync} from 'node:child_process'
import {createHash, randomBytes} from 'node:crypto'
import fs from 'node:fs'
import http from 'node:http'
import type {AddressInfo} from 'node:net'
import path from 'node:path'
import {gzipSync} from 'node:zlib'
import {expect} from 'chai'
import {imageReader} from '../../../src/cli/process/image-reader.js'
import {parseUnresolvedImage, type PublishedImage} from '../../../src/domain/file/published-image.js'
import {digestOf} from '../../../src/services/file/hashed-source.js'
import {runProcess} from '../../helpers/cli/run-process.js'
import {useHomelab, type CommandOptions} from '../../helpers/fixture.js'
import {expectErr, expectOk} from '../../helpers/result.js'

const RAW = randomBytes(600_000)
const QCOW2 = Buffer.concat([Buffer.from('514649fb', 'hex'), RAW])
const sha256 = (bytes: Buffer) => ({algorithm: 'sha256', value: createHash('sha256').update(bytes).digest('hex')})

describe('images as they are published', () => {
  let web: http.Server
  let body: Buffer
  let requests: number

  beforeEach(async () => {
    body = gzipSync(RAW)
    requests = 0
    web = http.createServer((request, response) => {
      if (request.method === 'GET') requests++
      if (request.url?.startsWith('/latest/') === true) response.writeHead(302, {location: '/file'}).end()
      else response.writeHead(200, {'content-length': body.length}).end(body)
    })
    await new Promise<void>((resolve) => web.listen(0, '127.0.0.1', resolve))
  })

  afterEach(() => {
    web.closeAllConnections()
    web.close()
  })

  const url = (name: string) => `http://127.0.0.1:${(web.address() as AddressInfo).port}/${name}`
  const published = (name: string) =>
    expectOk(parseUnresolvedImage({content: 'import', text: url(name)}, undefined)) as PublishedImage

  for (const [extension, program] of Object.entries({bz2: 'bzip2', gz: 'gzip', xz: 'xz', zst: 'zstd'})) {
    it(`unpacks an image with ${program}, and refuses a truncated one`, async () => {
      body = execFileSync(program, ['-1c'], {input: QCOW2, maxBuffer: 2 * QCOW2.length})
      const image = published(`latest/disk.img.${extension}`)
      expect(expectOk(await imageReader.format(image))).to.equal('qcow2')
      const source = expectOk(await imageReader.open({...image, checksum: sha256(body)}, {}))
      expect(await digestOf(source)).to.deep.equal(sha256(QCOW2))
      await source.close()
      body = body.subarray(0, -100)
      expect(expectErr(await imageReader.open(image, {})).message).to.contain('cannot unpack')
    })
  }

  it('refuses a compressed image with another checksum', async () => {
    const opened = await imageReader.open({...published('disk.raw.gz'), checksum: sha256(RAW)}, {})
    expect(expectErr(opened).message).to.contain('sha256 checksum')
  })

  describe('on a cluster', () => {
    const homelab = useHomelab({cluster: {pveVersion: '9.3'}})

    const local = (name: string, content: Buffer | string) => {
      const file = path.join(homelab.folder.path, name)
      fs.writeFileSync(file, content)
      return file
    }

    const create = (args: string) => homelab.json(`vm create ${args} --node pve1 --poll-interval 10ms`)

    const transfers = () =>
      homelab.cluster.requests.flatMap((request) => /(?:upload|download-url)$/.exec(request.path) ?? [])

    it('transfers a signed raw .img.gz once for all VMs and runs', async () => {
      body = Buffer.concat([body, Buffer.from('signature')])
      const image = `--image ${url('openwrt.img.gz')} --disk-size 8GiB`
      await create(`wrt ${image} --dry-run`)
      expect(transfers()).to.deep.equal([])
      await create(`wrt ${image} --count 2`)
      requests = 0
      expect((await create(`spare ${image}`)).source.volume).to.match(/:import\/openwrt-\d+-url-\w+\.raw$/)
      expect(requests).to.equal(0)
      expect(transfers()).to.deep.equal(['upload'])
    })

    it('fills three CD-ROM drives from a file name, a local file and a URL that the node unpacks', async () => {
      const installer = 'debian-12.7.0-amd64-netinst.iso'
      const cdroms = `--cdrom ${local('answers.iso', 'first')} --cdrom ${url('virtio-win.iso.gz')}`
      await create(`pc --os-type win11 --iso ${installer} ${cdroms}`)
      const {config} = await homelab.json('vm show pc')
      expect(config.ide2).to.contain(installer)
      expect(config.ide0).to.contain('answers-sha256-')
      expect(config.sata5).to.match(/virtio-win-\d+-url-/)
      expect(config.scsi0).to.contain('size=64G')
      expect(transfers()).to.deep.equal(['upload', 'download-url'])
      const changed = await create(`pc2 --iso ${local('answers.iso', 'other')}`)
      expect(config.ide0).not.to.contain(changed.source.volume)
    })

    const image = (args: string, options?: CommandOptions) => homelab.run(`image ${args} --node pve1 --json`, options)

    it('does not take a raw disk for that of another URL with the same name and size', async () => {
      await create(`old --image ${url('v1/disk.raw')}`)
      await create(`new --image ${url('v2/disk.raw')}`)
      expect(transfers()).to.deep.equal(['download-url', 'download-url'])
      await image(`download ${url('v1/disk.raw')}`)
      await image(`download ${url('v2/disk.raw')}`, {exitCode: 6})
    })

    it('stores no unverified image under the name of a verified one', async () => {
      const name = `disk-sha256-${sha256(RAW).value.slice(0, 16)}.raw`
      expect((await create(`planted --image ${url(name)}`)).source.volume).not.to.contain(name)
      expect((await image(`download ${url(name)}`, {exitCode: 8})).stdout).to.contain('is reserved')
      expect((await image(`upload ${local(name, body)}`, {exitCode: 8})).stdout).to.contain('is reserved')
      await image(`upload ${local(name, RAW)} --checksum ${sha256(RAW).value}`)
    })

    it('image upload verifies and unpacks a compressed image, and detects its format', async () => {
      const file = local('wrt.img.gz', body)
      expect((await image(`upload ${file} --checksum ${sha256(RAW).value}`, {exitCode: 8})).stdout).to.contain(
        'sha256 checksum',
      )
      const uploaded = await image(`upload ${file} --checksum ${sha256(body).value}`)
      expect(uploaded.json()).to.include({name: 'wrt.raw', sizeBytes: RAW.length})
    })

    it('the built program unpacks an .xz image without xz', async () => {
      const file = local('haos.qcow2.xz', execFileSync('xz', ['-1c'], {input: QCOW2}))
      const argv = ['proxmox', 'image', 'upload', file, '--node', 'pve1', '--jq', '.sizeBytes']
      const {stderr, stdout} = await runProcess(argv, {...homelab.cluster.env, PATH: '/nonexistent'})
      expect(stdout, stderr).to.equal(`${QCOW2.length}\n`)
    })

    it('never uploads a local image that a guest file or machine class names', async () => {
      const secret = local('secret.img', RAW)
      homelab.folder.write('config.yaml', JSON.stringify({machineClasses: {thief: {image: secret}}}))
      for (const key of ['iso', 'image']) {
        const file = local('vm.json', JSON.stringify({[key]: secret}))
        await homelab.json(`vm create thief -f ${file}`, {exitCode: key === 'iso' ? 2 : 4})
      }

      await homelab.json('vm create thief --class thief', {exitCode: 4})
      expect(transfers()).to.deep.equal([])
    })
  })
})
