import {expect} from 'chai'
import {placeOfImage} from '../../../../../../src/autopilot/platforms/docker/updates/misnamed.js'

describe('the line that names an image', () => {
  const files = [
    {
      path: '/a/compose.yaml',
      text: 'services:\n  web:\n    image: web:1\n  db:\n    image: db:${TAG:-1}\n  ui:\n    image: ui\n',
    },
    {path: '/a/override.yaml', text: 'services:\n  ui: {image: ui:2}\n  web: {ports: []}\n'},
  ]
  const envFiles = [{path: '/a/.env', text: 'OLD_TAG=1\nTAG=2\n'}]
  for (const [service, place] of Object.entries({
    web: 'line 3 of /a/compose.yaml',
    ui: 'line 2 of /a/override.yaml',
    db: 'line 5 of /a/compose.yaml, which uses TAG from line 2 of /a/.env',
    included: 'the image of included in its Compose file',
  })) {
    it(`the image of ${service} is set in ${place}`, async () => {
      expect(await placeOfImage(service, {envFiles, files})).to.equal(place)
    })
  }
})
