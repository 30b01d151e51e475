import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {fileURLToPath} from 'node:url'
import {expect} from 'chai'
import {writeReference} from '../../scripts/build/reference.mjs'

const root = fileURLToPath(new URL('../..', import.meta.url))
const pjson = JSON.parse(fs.readFileSync(path.join(root, 'package.json'), 'utf8')) as object

describe('the reference', () => {
  let folder: string
  const read = (file: string) => fs.readFileSync(path.join(folder, file), 'utf8')

  before(async () => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-reference-'))
    for (const part of ['chunks', 'cli', 'commands']) {
      fs.symlinkSync(path.join(root, 'dist', part), path.join(folder, part))
    }

    const command = {
      aliases: [],
      args: {name: {description: '.TH "a\\fBb"', name: 'name'}},
      description: "'\n.so /etc/passwd",
      examples: ['<%= config.bin %> <%= command.id %> <b>'],
      flags: {odd: {description: '</dl><script src="https://x.test">…', name: 'odd', type: 'boolean'}},
      id: 'vm:list',
      summary: 'A & B',
    }
    await writeReference(folder, {commands: [command], pjson, topics: {vm: 'VMs.', 'vm disk': 'Disks.'}})
  })

  after(() => fs.rmSync(folder, {recursive: true, force: true, maxRetries: 10}))

  it('escapes text in man pages', () => {
    const page = read('man/homelab-vm.1')
    expect(page).to.match(/^[\n -~]*$/)
    expect(page.match(/^\.\w+/gm)).not.to.include('.so')
    expect(page.match(/^\.TH/gm)).to.have.length(1)
    expect(page)
      .to.include('\n\\(aq\n.br\n\\&.so /etc/passwd\n')
      .and.to.include('\n\\&.TH \\(dqa\\(rsfBb\\(dq\n')
      .and.to.include('\n$ homelab vm list <b>\n')
  })

  it('escapes text in HTML', () => {
    const page = read('reference.html')
    expect(page)
      .to.include('<dd>&lt;/dl&gt;&lt;script src=&quot;https://x.test&quot;&gt;…')
      .and.to.include('<b>homelab vm list</b> A &amp; B')
      .and.to.include('$ homelab vm list &lt;b&gt;')
    expect(page.match(/<script/g)).to.have.length(1)
  })
})

describe('the man pages', () => {
  it('the man pages describe every environment variable, and have no placeholders left', () => {
    const sources = fs.readdirSync(path.join(root, 'src'), {encoding: 'utf8', recursive: true})
    const used = sources
      .filter((file) => file.endsWith('.ts'))
      .flatMap((file) => fs.readFileSync(path.join(root, 'src', file), 'utf8').match(/\bHOMELAB_[A-Z_]*[A-Z]\b/g) ?? [])
    const folder = path.join(root, 'dist/man')
    const pages = fs
      .readdirSync(folder)
      .map((file) => fs.readFileSync(path.join(folder, file), 'utf8'))
      .join('')
    expect([...new Set(used)].filter((name) => !pages.includes(name))).to.deep.equal([])
    expect(pages).not.to.include('<%')
  })
})
