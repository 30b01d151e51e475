import path from 'node:path'
import tls from 'node:tls'
import {expect} from 'chai'
import sinon from 'sinon'
import {imageReader} from '../../../../src/cli/process/image-reader.js'
import {readCaFile, trustedAuthorities} from '../../../../src/config/network/authorities.js'
import {request} from '../../../../src/config/network/http-request.js'
import {ConfigFolder} from '../../../helpers/cli/config-folder.js'
import {authority} from '../../../helpers/network/certificate.js'
import {httpsServer} from '../../../helpers/network/https-server.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

describe('the trusted authorities', () => {
  let folder: ConfigFolder
  beforeEach(() => (folder = new ConfigFolder()))
  afterEach(() => {
    sinon.restore()
    folder.remove()
  })

  const useVariables = (variables: object) => sinon.stub(process, 'env').value({...process.env, ...variables})

  it("the runtime's authorities are trusted together with those of each variable", async () => {
    const [extra, bundle, hashed] = await Promise.all([authority('extra'), authority('bundle'), authority('hashed')])
    useVariables({
      NODE_EXTRA_CA_CERTS: folder.write('extra.pem', extra.cert),
      SSL_CERT_FILE: folder.write('bundle.pem', `${bundle.cert}\n${extra.cert}`),
      SSL_CERT_DIR: path.dirname(folder.write('certs/0123abcd.0', hashed.cert)),
    })
    const all = trustedAuthorities().replaceAll(/\s/g, '')
    for (const pem of [extra.cert, bundle.cert, hashed.cert, tls.rootCertificates[0]!]) {
      expect(all.split(pem.replaceAll(/\s/g, ''))).to.have.length(2)
    }
  })

  it('requests and image downloads trust an authority as soon as it is installed', async () => {
    const home = await authority('Home')
    const server = await httpsServer(await home.issue(['127.0.0.1']), (_, response) => void response.end('disk'))
    const image = {
      kind: 'url',
      location: `${server.url}/disk.raw`,
      stem: 'disk',
      extension: 'raw',
      text: 'disk',
      content: 'import',
    } as const
    try {
      useVariables({SSL_CERT_FILE: path.join(folder.path, 'later.pem')})
      expect(expectErr(await imageReader.format(image)).message).to.match(/^cannot download disk: .*certificate/)
      folder.write('later.pem', home.cert)
      expect(expectOk(await imageReader.format(image))).to.equal('raw')
      expect((await request(new URL(server.url))).resume().statusCode).to.equal(200)
    } finally {
      await server.close()
    }
  })

  it('an unusable ca_file is named with the reason', () => {
    const file = folder.write('ca.der', 'binary')
    expect(expectErr(readCaFile(file)).message).to.equal(`ca_file ${file} contains no certificate in PEM format`)
    expect(expectErr(readCaFile(`${file}x`)).message).to.equal(`ca_file ${file}x cannot be read (ENOENT)`)
  })
})
