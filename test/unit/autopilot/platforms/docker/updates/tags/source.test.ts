import {expect} from 'chai'
import {
  changedLines,
  editedTexts,
  editFor,
  nameOf,
  traceImages,
} from '../../../../../../../src/autopilot/platforms/docker/updates/tags/source.js'

const BOM = '\u00EF\u00BB\u00BF'
const web = (image: string): string => `services:\n  web:\n    image: ${image}\n`
const WITH_TAG = web('app:${TAG}')

/** In each file, `@@` marks the bytes that must change from 1.9 to 1.10. */
const CASES: Readonly<Record<string, {compose: string; env?: string; override?: string; image?: string}>> = {
  'a plain name': {compose: web('app:@@')},
  'quotes and a comment with the same tag': {compose: `# app:1.9\n${web('"app:@@"  # was app:1.9')}`},
  'single quotes': {compose: web("'app:@@'")},
  'a BOM, CRLF and bytes that are not UTF-8': {compose: BOM + `# caf\u00E9\n${web('app:@@')}`.replaceAll('\n', '\r\n')},
  'a registry with a port, and a variant': {compose: web('host:1.9/app:v@@-alpine'), image: 'host:1.9/app:v@@-alpine'},
  JSON: {compose: '{"services":{"db":{"image":"app:1.9"},"web":{"image":"app:@@"}}}'},
  'an alias': {compose: `x-image: &image app:@@\n${web('*image')}`},
  'a merge key': {compose: 'x-a: &a {init: true}\nx-b: &b\n  image: app:@@\nservices:\n  web:\n    <<: [*a, *b]\n'},
  'an own key before a merged one': {compose: `x-a: &a {image: 'app:1.9'}\n${web('app:@@')}    <<: *a\n`},
  extends: {compose: 'services:\n  base: {image: "app:@@"}\n  web: {extends: {service: base}}\n'},
  'an override file': {compose: web('app:1.9'), override: web('app:@@')},
  'an override file without an image': {compose: web('app:@@'), override: 'services: {web: {init: true}}'},
  'a variable': {compose: WITH_TAG, env: 'OLD_TAG=1.9\nTAG=@@\nTAGS=1.9'},
  'a variable without braces': {compose: web('app:$TAG'), env: 'TAG=@@'},
  'a required variable': {compose: web('app:${TAG:?set it}'), env: 'TAG=@@'},
  'export, quotes, a BOM and CRLF': {compose: WITH_TAG, env: `${BOM}export TAG="@@" # 1.9\r\nA=b\r\n`},
  'an unquoted value with a comment': {compose: WITH_TAG, env: '#TAG=1.9\r\nTAG = @@ # pinned\r\n'},
  'the last definition': {compose: WITH_TAG, env: "TAG=1.9\nTAG='@@'\n"},
  'a definition inside a quoted value': {compose: WITH_TAG, env: 'TAG=@@\nNOTE="a\nTAG=1.9\n"\n'},
  'a variable with the whole name': {compose: web('${IMAGE}'), env: 'IMAGE=app:@@'},
  'a variable in a variable': {compose: web('${IMAGE}'), env: 'V=@@\nIMAGE=app:${V}\n'},
  'a variable and a variant': {compose: web('app:${TAG}-cuda12'), env: 'TAG=@@', image: 'app:@@-cuda12'},
  'a variable for the repository': {compose: web('${NAME}:@@'), env: 'NAME=app'},
  'an unused default': {compose: web('app:${TAG:-1.9}'), env: 'TAG=@@'},
  'the default of a missing variable': {compose: web('app:${TAG-@@}')},
  'the default of an empty variable': {compose: web('app:${TAG:-@@}'), env: 'TAG=\nA=b'},
  'a nested default': {compose: web('app:${WEB:-${TAG:-@@}}')},
}

async function trace(compose: string, env = '', override = '') {
  const files = [
    {path: 'compose', text: compose},
    {path: 'override', text: override},
  ]
  return (await traceImages(['web'], {files, envFiles: [{path: 'env', text: env}]})).get('web') ?? []
}

describe('the tag in the files of a Compose project', () => {
  for (const [title, {image = 'app:@@', ...files}] of Object.entries(CASES)) {
    it(`only the tag changes, with ${title}`, async () => {
      const old = (text = '') => text.replace('@@', '1.9')
      const pieces = await trace(old(files.compose), old(files.env), old(files.override))
      expect(nameOf(pieces)).to.equal(old(image))

      const edit = editFor(pieces, image.replace('@@', '1.10'))!
      const marked = Object.entries(files).filter(([, text]) => text.includes('@@'))
      expect([...editedTexts([edit, edit])]).to.deep.equal(
        marked.map(([path, text]) => [path, text.replace('@@', '1.10')]),
      )
    })
  }

  it('a version that is spread over two variables has no single edit', async () => {
    expect(editFor(await trace(web('app:${A}.${B}'), 'A=1\nB=9'), 'app:2.0')).to.equal(undefined)
  })

  it('an image from another file, or from a circle of services, is not traced', async () => {
    expect(await trace('services: {web: {extends: {file: a.yaml, service: b}}, b: {image: "app:1"}}')).to.deep.equal([])
    expect(await trace('services: {web: {extends: web}}')).to.deep.equal([])
  })

  it('the shown line has none of the settings beside the image', async () => {
    const pieces = await trace('services:\n  web: {environment: {KEY: secret}, image: "app:1.9", user: secret}')
    expect(changedLines([editFor(pieces, 'app:1.10')!])).to.deep.equal([
      {file: 'compose', line: 2, before: 'image: "app:1.9"', after: 'image: "app:1.10"'},
    ])
  })
})
