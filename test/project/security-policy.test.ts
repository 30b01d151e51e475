import fs from 'node:fs'
import {expect} from 'chai'

/** A link to a test file, with the title of the test as its tooltip. */
const TEST_LINK = /\]\((?:\.\.\/)*(test\/\S+\.test\.ts) (['"])(.+?)\2\)/g

describe('the security policy', () => {
  const page = fs.readFileSync('SECURITY.md', 'utf8')

  it('SECURITY.md names a test for everything that an attacker cannot do', () => {
    const lists = [...page.matchAll(/^\*\*Cannot:\*\*\n\n((?:- .*\n)+)/gm)].map(([, list = '']) => list)
    expect(lists).to.have.length(6)
    const claims = lists.flatMap((list) => list.trimEnd().split('\n'))
    expect(claims.filter((claim) => claim.match(TEST_LINK) === null)).to.deep.equal([])
  })

  it('every test that SECURITY.md or the page on confinement names exists and is not skipped', () => {
    const pages = page + fs.readFileSync('docs/development/confinement.md', 'utf8')
    const missing = [...pages.matchAll(TEST_LINK)].filter(([, file = '', , title]) => {
      const source = fs.readFileSync(file, 'utf8')
      return !["'", '"', '`'].some((quote) => source.includes(` it(${quote}${title}${quote}`))
    })
    expect(missing.map(([link]) => link)).to.deep.equal([])
  })

  it('the Dockerfile pins its base image by digest', () => {
    const images = fs.readFileSync('Dockerfile', 'utf8').match(/^FROM .*/gm) ?? []
    expect(images.map((image) => /@sha256:[\da-f]{64}$/.test(image))).to.deep.equal([true])
  })
})
