import {expect} from 'chai'
import {parseImageReference} from '../../../../src/domain/image/reference.js'

describe('image references', () => {
  it('finds the registry and the repository as Docker does', () => {
    const cases = {
      'postgres:16': 'registry-1.docker.io library/postgres 16',
      'docker.io/postgres:16': 'registry-1.docker.io library/postgres 16',
      'index.docker.io/vaultwarden/server:1.32.0': 'registry-1.docker.io vaultwarden/server 1.32.0',
      'lscr.io/linuxserver/sonarr:4.0.20@sha256:f247': 'lscr.io linuxserver/sonarr 4.0.20',
      'localhost/app:1': 'localhost app 1',
      'hub:5000/a/b__c/d-e:v1': 'hub:5000 a/b__c/d-e v1',
      '[::1]:5000/app:1': '[::1]:5000 app 1',
    }
    for (const [image, expected] of Object.entries(cases)) {
      expect(Object.values(parseImageReference(image) ?? {}).join(' ')).to.equal(expected)
    }
  })

  it('rejects a name that has no tag or is invalid', () => {
    const names = [
      'app',
      'hub:5000/app',
      'app@sha256:f247',
      'hub.lan/../app:1',
      'hub.lan/a?b:1',
      'me:pw@hub.lan/a:1',
      'hub:99999/a:1',
    ]
    expect(names.filter((name) => parseImageReference(name) !== undefined)).to.deep.equal([])
  })
})
