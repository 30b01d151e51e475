import {expect} from 'chai'
import {removeService, renameService} from '../../../../src/autopilot/config/entries.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

describe('removing and renaming a service in the text of a config file', () => {
  const removals: Record<string, readonly [before: string, after: string]> = {
    'a block entry between comments': [
      'services:\n  # first\n  - name: a\n    pre: |\n      export\n\n  # second\n  - name: b # stays\n',
      'services:\n  # first\n\n  # second\n  - name: b # stays\n',
    ],
    'the only entry': [
      '# lab\ntimezone: UTC\nservices:\n  # - {name: old}\n  - {name: a}\n# end\n',
      '# lab\ntimezone: UTC\n  # - {name: old}\n# end\n',
    ],
    'the only setting of the file': ['# lab\n\nservices:\n  - {name: a}\n', '# lab\n\n\n'],
    'the last line, with CRLF': ['services:\r\n- name: b\r\n- name: a', 'services:\r\n- name: b\r\n'],
    'a JSON entry': ['{"services": [{"name": "b"}, {"name": "a"}]}', '{"services": [{"name": "b"}]}'],
    'one of several documents': ['name: b\n---\nname: a\n---\nname: c\n', 'name: b\n---\nname: c\n'],
    'a dependency': [
      'services:\n  - depends_on: a\n    name: b\n  - {name: c, depends_on: [a, b]}\n',
      'services:\n  - name: b\n  - {name: c, depends_on: [b]}\n',
    ],
    'the only service of a copy, which must not start to copy all others': [
      'backup:\n  copies:\n    - {name: a, services: [a]}\n    - services:\n        - a\n      name: nas\n',
      'backup:\n  copies:\n    - {name: a, services: []}\n    - services:\n        []\n      name: nas\n',
    ],
  }
  for (const [title, [before, after]] of Object.entries(removals)) {
    it(`removes ${title}`, () => expect(expectOk(removeService(before, 'a'))).to.equal(after))
  }

  it('refuses to remove a service whose anchor another service uses', () => {
    const text = 'services:\n  - &base {name: a, type: generic}\n  - {<<: *base, name: b}\n'
    expect(expectErr(removeService(text, 'a')).kind).to.equal('not-supported')
  })

  it('renames a service and the references to it, but not other values that equal its name', () => {
    const text = (name: string, more = ''): string =>
      `backup: {copies: [{name: a, services: [${name}]}]}\ndrills: [{name: a, steps: [a, {restore: ${name}}]}]\n` +
      `services:\n  - name: ${name} # mine\n    exclude: [a]\n${more}  - {name: c, depends_on: ${name}, options: {services: a}}\n`
    const renamed = expectOk(renameService(text('a'), 'a', 'b', 'a'))
    expect(renamed).to.equal(text('b', '    stored_as: a\n'))
    expect(expectOk(renameService(renamed, 'b', '2024', 'a'))).to.equal(text('"2024"', '    stored_as: a\n'))
    expect(expectOk(renameService(renamed, 'b', 'a', 'a'))).to.equal(text('a'))
  })
})
