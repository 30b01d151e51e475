import {existsSync, readdirSync, readFileSync} from 'node:fs'
import path from 'node:path'
import {fileURLToPath} from 'node:url'
import {expect} from 'chai'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))

/** The path of a page, and the heading in quotation marks if one is cited. */
const CITATION = /\b(docs\/[\w./-]+\.md)(?:, "([^"]+)")?/g
const LINK = /\]\((?!\w+:)([^)#\s]*)(?:#([^)\s]+))?\)/g
const MANUAL_PAGE = /^(?:README\.md$|docs\/(?!(?:reference|proxmox|development)\/))/
const SOURCE_WITHOUT_PAGE = /\b(?:reference \d[\d.]*|(?:cluster|backup) facts)\b/g

describe('documents', () => {
  const documents = [...readdirSync(ROOT), ...filesIn('docs')].filter((file) => file.endsWith('.md'))
  const code = ['src', 'test', 'scripts'].flatMap(filesIn).filter((file) => /\.(?:[cm]?js|ts)$/.test(file))

  it('documents have the headings that comments and other documents cite', () => {
    const cited = findAll([...code, ...documents], CITATION)
    expect(cited.filter(({match}) => match[2] !== undefined)).not.to.deep.equal([])
    expect(cited.filter(({match: [, page, heading]}) => !hasHeading(page!, heading)).map(described)).to.deep.equal([])
  })

  it('documents are cited by page and heading, not by section number', () => {
    expect(findAll([...code, ...documents], SOURCE_WITHOUT_PAGE).map(described)).to.deep.equal([])
  })

  it('the tours of the code name only files that exist', () => {
    const named = findAll(['ARCHITECTURE.md', 'CONTRIBUTING.md'], /`((?:[\w-]+\/)+[\w.-]+\.ts)`/g)
    const bases = ['', 'src', 'src/autopilot', 'src/commands']
    const missing = named.filter(({match}) => !bases.some((base) => existsSync(path.join(ROOT, base, match[1]!))))
    expect(named).not.to.deep.equal([])
    expect(missing.map(described)).to.deep.equal([])
  })

  it('the table of shared rules names only functions that their files export', async () => {
    const page = readFileSync(path.join(ROOT, 'ARCHITECTURE.md'), 'utf8')
    const table = page.slice(page.indexOf('## Shared rules'), page.indexOf('## Rules to know'))
    const rows = table.split('\n').filter((line) => line.startsWith('| '))
    const codeIn = (cell = '') => [...cell.matchAll(/`([^`]+)`/g)].map(([, text]) => text!)
    expect(rows.length).to.be.above(2)

    for (const row of rows.slice(2)) {
      const [, , functions, file] = row.split('|')
      const exported = await import(path.join(ROOT, 'src', codeIn(file)[0]!))
      expect(codeIn(functions), row).not.to.deep.equal([])
      for (const name of codeIn(functions)) {
        const [owner = '', method] = name.split('.')
        expect(method === undefined ? exported[owner] : exported[owner]?.prototype[method], name).to.be.a('function')
      }
    }
  })

  it('the table of features names only code and tests that exist', () => {
    const page = readFileSync(path.join(ROOT, 'ARCHITECTURE.md'), 'utf8')
    const table = page.split(/^## /m).find((section) => section.startsWith('Features\n')) ?? ''
    const rows = table.split('\n').filter((line) => line.startsWith('| '))
    const pathsIn = (base: string, cell = '') => [...cell.matchAll(/`([^`]+)`/g)].map(([, name]) => `${base}/${name}`)
    const named = rows.flatMap((row) => [...pathsIn('src', row.split('|')[2]), ...pathsIn('test', row.split('|')[3])])
    const exists = (name: string): boolean => {
      if (!name.endsWith('*')) return existsSync(path.join(ROOT, name))

      const prefix = path.basename(name).slice(0, -1)
      return readdirSync(path.join(ROOT, path.dirname(name))).some((file) => file.startsWith(prefix))
    }

    expect(named).not.to.deep.equal([])
    expect(named.filter((name) => !exists(name))).to.deep.equal([])
  })

  it('the plugin guide links to every example plugin, and quotes the first one exactly', () => {
    const page = readFileSync(path.join(ROOT, 'docs/guides/automation/plugins.md'), 'utf8')
    const plugins = readdirSync(path.join(ROOT, 'docs/plugins'))
    expect(plugins.filter((name) => !page.includes(`](../../plugins/${name})`))).to.deep.equal([])
    expect(page).to.include(`\n${readFileSync(path.join(ROOT, 'docs/plugins/zfs'), 'utf8')}\`\`\``)
  })

  it('the page of examples links to every script', () => {
    const linked = findAll(['docs/examples/README.md'], LINK).map(({match}) => `docs/examples/${match[1]}`)
    expect(linked).to.include.members(filesIn('docs/examples/scripts'))
  })

  it('the index links to every page of the manual, and every top-level page of the reference', () => {
    const linked = findAll(['docs/README.md'], LINK).map(({match}) => `docs/${match[1]}`)
    const pages = documents.filter((file) => /^docs\/(?:getting-started\/|guides\/|reference\/[^/]+$)/.test(file))
    expect(pages.filter((page) => !linked.includes(page))).to.deep.equal([])
  })

  it('the manual has at most 48,000 words', () => {
    const pages = documents.filter((file) => MANUAL_PAGE.test(file))
    const words = pages.flatMap((page) => readFileSync(path.join(ROOT, page), 'utf8').match(/\S+/g) ?? [])
    expect(pages).to.include.members(['README.md', 'docs/getting-started/install.md'])
    expect(words.length, 'words in the manual; move look-up rules to docs/reference').to.be.at.most(48_000)
  })

  it('documents link only to files and headings that exist', () => {
    const broken = findAll(documents, LINK).filter(({file, match: [, target, anchor]}) => {
      const page = target === '' ? file : path.join(path.dirname(file), target!)
      return (
        !existsSync(path.join(ROOT, page)) || (anchor !== undefined && !headingsOf(page).map(slug).includes(anchor))
      )
    })
    expect(broken.map(described)).to.deep.equal([])
  })
})

interface Found {
  readonly file: string
  readonly match: RegExpExecArray
}

function filesIn(folder: string): string[] {
  return readdirSync(path.join(ROOT, folder), {recursive: true, encoding: 'utf8'}).map((file) =>
    path.join(folder, file),
  )
}

/** Searches each file as one line, because a citation can continue on the next line of its comment. */
function findAll(files: readonly string[], pattern: RegExp): Found[] {
  return files.flatMap((file) => {
    const text = readFileSync(path.join(ROOT, file), 'utf8').replaceAll(/\s*\n\s*(?:\*|\/\/)?\s*/g, ' ')
    return [...text.matchAll(pattern)].map((match) => ({file, match}))
  })
}

function described({file, match}: Found): string {
  return `${file}: ${match[0]}`
}

function hasHeading(page: string, heading: string | undefined): boolean {
  return existsSync(path.join(ROOT, page)) && (heading === undefined || headingsOf(page).includes(heading))
}

function headingsOf(page: string): string[] {
  return [...readFileSync(path.join(ROOT, page), 'utf8').matchAll(/^#+ (.+)$/gm)].map(([, heading]) => heading!)
}

/** The anchor that GitHub gives a heading. */
function slug(heading: string): string {
  return heading
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N}\s_-]/gu, '')
    .replaceAll(' ', '-')
}
