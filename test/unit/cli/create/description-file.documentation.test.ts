import fs from 'node:fs'
import {Readable} from 'node:stream'
import {expect} from 'chai'
import {parse} from 'yaml'
import * as z from 'zod'
import {containerSpec} from '../../../../src/cli/create/container-options.js'
import {readGuestSpecs} from '../../../../src/cli/create/description-file.js'
import {vmSpec} from '../../../../src/cli/create/vm-options.js'
import {processRuntime} from '../../../../src/cli/process/runtime.js'

const docs = (name: string) => fs.readFileSync(new URL(`../../../../docs/${name}`, import.meta.url), 'utf8')
const specs = {vm: vmSpec, lxc: containerSpec}
const schemaOf = (noun: string) => z.fromJSONSchema(JSON.parse(docs(`${noun}.schema.json`)) as never)

describe('the documentation of guest files', () => {
  it('shows examples that the schemas and the reader accept', async () => {
    const examples = [...docs('reference/guest-files.md').matchAll(/^```yaml\n(# (vm|lxc): .*?)^```$/gms)]
    expect(examples.map(([, , noun]) => noun)).to.deep.equal(['vm', 'lxc'])
    for (const [, text = '', noun = ''] of examples) {
      const checked = schemaOf(noun).safeParse(parse(text, {merge: true}))
      expect(checked.success, checked.error?.message).to.equal(true)
      const stdin = Object.assign(Readable.from([text]), {isTTY: false})
      const read = await readGuestSpecs<object>('-', specs[noun as 'vm'], {...processRuntime(), stdin})
      expect(read.isOk(), JSON.stringify(read)).to.equal(true)
    }
  })

  it('the guest file schemas reject invalid files', () => {
    for (const noun of ['vm', 'lxc']) {
      const schema = schemaOf(noun)
      expect(schema.safeParse([{name: 'web', template: 9000, onBoot: 'yes', cores: 2}]).success).to.equal(true)
      for (const wrong of [{memroy: 1}, {cores: 'two'}, {onBoot: 'maybe'}, 'web']) {
        expect(schema.safeParse(wrong).success, JSON.stringify(wrong)).to.equal(false)
      }
    }
  })
})
