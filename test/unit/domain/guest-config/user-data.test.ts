import {expect} from 'chai'
import {cloudInitErrors} from '../../../../src/domain/guest-config/seed-scripts.js'
import {statusScript} from '../../../../src/domain/guest-config/seed-status.js'
import {seedImage} from '../../../../src/domain/guest-config/seed.js'
import {parseUserData, redactUserData} from '../../../../src/domain/guest-config/user-data.js'
import {readSeed} from '../../../../src/simulator/storage/seed-image.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const GENERATED = {user: '#cloud-config\nuser: ops\n', network: 'version: 1\n', meta: 'instance-id: abc\n'}
const parse = async (text: string) => expectOk(await parseUserData(text, 'setup.yaml'))

function partsOf(image: Buffer): string[] {
  const parts = readSeed(image)!['user-data']!.split('--homelab_seed').slice(1, -1)
  return parts.map((part) => Buffer.from(part.split('\n\n')[1]!, 'base64').toString())
}

describe('user data', () => {
  for (const [text, format] of [
    ['#cloud-config\n# a\tb\nc: "d\te"\nf: |\n  \tg\th\n', 'cloud-config'],
    ['#cloud-config\r\npackages: [git]\r\n', 'cloud-config'],
    ['\n#cloud-config\nruncmd: [a]\nruncmd: [b]\n', 'cloud-config'],
    ['#!/bin/bash\necho: [', 'x-shellscript'],
    ['## template: jinja\n#cloud-config\n{% if true %}', 'jinja2'],
    ['version: v1alpha1\nmachine: {}\n', 'other'],
    ['Content-Type: multipart/mixed\n\n#cloud-config\nruncmd: []\n', 'mime'],
    ['#include\nhttps://example.com/a\n', 'plain'],
  ] as const) {
    it(`reads ${JSON.stringify(text)} as ${format}`, async () => {
      expect((await parse(text)).format).to.equal(format)
    })
  }

  for (const [text, problem] of [
    [' \n', 'is empty'],
    ['#cloud-config\nusers: []\npassword: hunter2: x\n', 'invalid YAML in line 3'],
    ['#cloud-config\npassword: !hunter2\n', 'invalid YAML in line 2'],
    ['#cloud-config\npassword: *hunter2\n', 'invalid YAML'],
    ['\n#cloud-config\nruncmd:\n  - a\n\t\n  - hunter2\n', 'a tab in line 5'],
    ['#cloud-config\npassword: hunter2\t\n', 'a tab in line 2'],
    ['#cloud-config\npassword: hunter2\t# a\n', 'a tab in line 2'],
    ['#cloud-config\nruncmd:\n  - echo\thunter2\n', 'a tab in line 3'],
    ['#cloud-config\na: |\n  hunter2\n \t\n  b\n', 'a tab in line 4'],
    ['Content-Type: text/cloud-config\n\npassword:\thunter2\n', 'a tab in line 1 of part 1'],
    ['#cloud-config\n- hunter2\n', 'not a YAML mapping'],
    ['# cloud-config\nhostname: hunter2\n', 'has no header'],
    ['runcmd: [hunter2]\n', 'has no header'],
  ] as const) {
    it(`refuses ${JSON.stringify(text)} without quoting it`, async () => {
      const failed = expectErr(await parseUserData(text, 'setup.yaml'))
      expect(failed.message).to.contain(problem)
      expect(JSON.stringify(failed)).not.to.contain('hunter2')
    })
  }

  it('masks values that an error of cloud-init quotes, but not the name of the module', async () => {
    const userData = await parse('#cloud-config\nruncmd:\n  - echo token: tskey-123\n')
    const masked = redactUserData(
      "('runcmd', TypeError(\"Failed to shellify [{'echo token': 'tskey-123'}]\"))",
      userData,
    )
    expect(masked).to.contain("'runcmd'").and.contain('Failed to shellify').and.not.contain('tskey')
    expect(redactUserData('+ mysql -ptskey-123', userData)).not.to.contain('tskey')
  })

  it('names a package that cannot be installed, but no URL or password', async () => {
    const url = 'https://ann:hunter2@example.com/a.rpm'
    const userData = await parse(
      `#cloud-config\npackages: [ngnix, [redis, 7.0.1], {apt: [htopp=3.2.2]}, "${url}"]\nruncmd: [login redis, ngnix]\n`,
    )
    const error = "Failed to install the following packages: {'ngnix', 'redis=7.0.1', 'htopp=3.2.2'}"
    expect(redactUserData(error, userData)).to.equal(error)
    expect(redactUserData(`Failed to install ${url}`, userData)).not.to.contain('hunter2')
    expect(redactUserData('+ login redis', userData)).not.to.contain('redis')
  })

  it("puts the user's file before the generated data, and keeps the instance ID", async () => {
    const text = `#cloud-config\nfinal_message: ${'ü'.repeat(3000)}\n`
    const image = seedImage({userData: await parse(text), installsAgent: false, isTemplate: false}, GENERATED)
    expect(partsOf(image)).to.deep.equal([text, statusScript(false), GENERATED.user])
    expect(readSeed(image)).to.include({'meta-data': GENERATED.meta, 'network-config': GENERATED.network})
  })

  it('passes another format on unchanged', async () => {
    const text = '\nversion: v1alpha1\n'
    const image = seedImage({userData: await parse(text), installsAgent: false, isTemplate: false}, GENERATED)
    expect(readSeed(image)).to.include({'user-data': text})
  })

  it('creates no account in a template that only gets the agent', () => {
    const parts = partsOf(seedImage({installsAgent: true, isTemplate: true}, GENERATED))
    expect(parts).to.include('#cloud-config\nusers: []\n').and.not.include(GENERATED.user)
  })

  it('counts a degraded run as a success, and a run without the seed as a failure', () => {
    const result = (v1: object) => cloudInitErrors(JSON.stringify({v1}))
    const degraded = {datasource: 'DataSourceNoCloud', errors: [], recoverable_errors: {DEPRECATED: ['user']}}
    expect(result(degraded)).to.deep.equal([])
    expect(result({datasource: 'DataSourceNone', errors: []})).to.deep.equal(['cloud-init did not read the seed image'])
    expect(cloudInitErrors('null')).to.equal(undefined)
  })
})
