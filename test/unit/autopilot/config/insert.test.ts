import {expect} from 'chai'
import {insertSetting, type Insertion} from '../../../../src/autopilot/config/insert.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const COPY: Insertion = {keys: ['backup', 'copies'], value: [{name: 'usb'}]}
const CHECK: Insertion = {service: 'db', keys: ['health_checks'], value: [{type: 'push'}]}

const CASES: readonly (readonly [layout: string, before: string, insertion: Insertion, after: string])[] = [
  ['a missing section', 'guests: all # mine', COPY, 'guests: all # mine\nbackup:\n  copies:\n    - {name: usb}\n'],
  [
    'a section that ends with a comment',
    'backup:\n    root:   /b  # disk\n    # more\n\nguests: all\n',
    COPY,
    'backup:\n    root:   /b  # disk\n    copies:\n      - {name: usb}\n    # more\n\nguests: all\n',
  ],
  [
    'a file that ends with commented examples',
    'services:\n  - {name: a}\n  #- {name: b}\n  #- {name: c}\n# end\n',
    COPY,
    'services:\n  - {name: a}\n  #- {name: b}\n  #- {name: c}\nbackup:\n  copies:\n    - {name: usb}\n# end\n',
  ],
  [
    'a list that is not indented',
    'backup:\n  copies:\n  - name: a\n    root: /a\n  root: /b\n',
    COPY,
    'backup:\n  copies:\n  - name: a\n    root: /a\n  - {name: usb}\n  root: /b\n',
  ],
  [
    'a list that has only comments',
    'backup:\n  copies: # none\n    #- {name: a}\n',
    COPY,
    'backup:\n  copies: # none\n    - {name: usb}\n    #- {name: a}\n',
  ],
  ['an empty inline list', 'backup:\n  copies: [] # x\n', COPY, 'backup:\n  copies: # x\n    - {name: usb}\n'],
  ['an inline map', 'backup: { root: /b } # x\n', COPY, 'backup: { root: /b, copies: [{name: usb}] } # x\n'],
  ['an inline list', 'backup: {copies: [{name: a},]}\n', COPY, 'backup: {copies: [{name: a}, {name: usb},]}\n'],
  [
    'a JSON file',
    '{\n "backup": {\n  "root": "/b"\n }\n}\n',
    COPY,
    `${JSON.stringify({backup: {root: '/b', copies: [{name: 'usb'}]}}, undefined, 1)}\n`,
  ],
  [
    'a list, and the value has line breaks',
    'exclude:\n  - a\n',
    {keys: ['exclude'], value: ['b\n- c']},
    'exclude:\n  - a\n  - "b\\n- c"\n',
  ],
  [
    'the global section of a file with CRLF',
    'global:\r\n  backup:\r\n    root: /b\r\n',
    COPY,
    'global:\r\n  backup:\r\n    root: /b\r\n    copies:\r\n      - {name: usb}\r\n',
  ],
  [
    'a service that ends with a block of text',
    'services:\n  - name: db\n    pre: |\n      sync\n  - name: web\n',
    CHECK,
    'services:\n  - name: db\n    pre: |\n      sync\n    health_checks:\n      - {type: push}\n  - name: web\n',
  ],
  [
    'the second document of a service file',
    'name: web\n---\n{name: db, health_checks: []}\n',
    CHECK,
    'name: web\n---\n{name: db, health_checks: [{type: push}]}\n',
  ],
]

describe('inserting a setting into the autopilot config file', () => {
  for (const [layout, before, insertion, after] of CASES) {
    it(`keeps the comments and layout when it adds to ${layout}`, () => {
      expect(expectOk(insertSetting(before, insertion))).to.equal(after)
    })
  }

  it('refuses to extend a list that another service shares through an anchor', () => {
    const text =
      'services:\n  - {name: db, health_checks: &both [{type: ping}]}\n  - {name: web, health_checks: *both}\n'
    expect(expectErr(insertSetting(text, CHECK)).kind).to.equal('not-supported')
    expect(expectErr(insertSetting(text, {...CHECK, service: 'web'})).kind).to.equal('not-supported')
  })
})
