import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {loadAutopilot} from '../../../../src/autopilot/config/load.js'
import type {AppEnvironment} from '../../../../src/config/locations.js'

const GUIDES = 'docs/guides'

/** The word `autopilot` after the language distinguishes these examples from Compose files and other YAML. */
const EXAMPLE = /^```yaml autopilot\n(.*?)^```$/gms

describe('autopilot configuration examples', () => {
  let folder: string
  before(() => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-guides-'))
    fs.cpSync('docs/plugins', path.join(folder, 'plugins.d'), {recursive: true})
  })
  after(() => fs.rmSync(folder, {recursive: true, force: true, maxRetries: 10}))

  /** Returns the error that loading the example produces, if any. */
  async function errorOf(text: string): Promise<string | undefined> {
    const environment: AppEnvironment = {
      env: {},
      cwd: folder,
      home: folder,
      configDir: folder,
      dataDir: folder,
      uid: process.getuid?.(),
      version: '1',
      unique: () => 'x',
    }
    const loaded = await loadAutopilot(environment, {
      file: 'homelab-autopilot.yaml',
      text,
      timeZone: 'UTC',
      signal: new AbortController().signal,
      onUnapproved: () => {},
    })
    return loaded.isErr() ? loaded.error.message : undefined
  }

  const guides = fs
    .readdirSync(GUIDES, {recursive: true, encoding: 'utf8'})
    .filter((name) => name.endsWith('.md'))
    .map((name) => ({name, examples: [...fs.readFileSync(path.join(GUIDES, name), 'utf8').matchAll(EXAMPLE)]}))
    .filter(({examples}) => examples.length > 0)

  it('the setup guide has autopilot configuration examples', () => {
    expect(guides.map(({name}) => name)).to.include(path.join('backup', 'setup.md'))
  })

  for (const {name, examples} of guides) {
    it(`every autopilot example in ${name} is a valid configuration`, async () => {
      for (const [, text = ''] of examples) expect(await errorOf(text), text).to.equal(undefined)
    })
  }
})
