import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'

it('the troubleshooting page quotes only error messages that exist in the source', () => {
  const source = fs
    .readdirSync('src', {recursive: true, encoding: 'utf8'})
    .filter((name) => /\.tsx?$/.test(name))
    .map((name) => fs.readFileSync(path.join('src', name), 'utf8'))
    .join('\n')
  const headings = [...fs.readFileSync('docs/troubleshooting.md', 'utf8').matchAll(/^### `(.+)`$/gm)]
  // An ellipsis stands for a variable part of the message.
  const fragments = headings.flatMap(([, message = '']) => message.split('…').map((text) => text.trim()))
  expect(fragments).not.to.deep.equal([])
  expect(fragments.filter((text) => !source.includes(text))).to.deep.equal([])
})
