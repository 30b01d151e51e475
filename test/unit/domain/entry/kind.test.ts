import {expect} from 'chai'
import {
  entryFrom,
  fillPath,
  namesIn,
  parametersOf,
  repeatedFrom,
  type EntryKind,
} from '../../../../src/domain/entry/kind.js'

const KIND: EntryKind = {
  noun: 'thing',
  topic: 'thing',
  path: '/things',
  id: 'thing',
  example: 'x',
  fields: {
    on: {api: 'enable', type: 'flag'},
    enabled: {api: 'disable', type: 'inverse'},
    members: {api: 'members', type: 'list'},
    addresses: {api: 'mailto', type: 'texts', isRepeated: true},
    maxRestart: {api: 'max_restart', type: 'number', isRepeated: true},
    until: {api: 'expire', type: 'time'},
    token: {api: 'token', type: 'secret'},
    comment: {api: 'comment'},
  },
}

describe('config entries', () => {
  const rows: readonly (readonly [string, Record<string, unknown>, object])[] = [
    [
      'in our words',
      {enable: 1, disable: '1', members: 'a,b;c', mailto: ['x@y'], max_restart: '3', expire: 86_400, comment: 'c'},
      {
        on: true,
        enabled: false,
        members: ['a', 'b', 'c'],
        addresses: ['x@y'],
        maxRestart: 3,
        until: '1970-01-02T00:00:00.000Z',
        comment: 'c',
      },
    ],
    ['without what is not set', {expire: 0, comment: '', max_restart: '', members: ''}, {enabled: true, members: []}],
    ['without what is null', {comment: null, enable: null}, {enabled: true}],
    ['without secrets', {token: 'hidden'}, {enabled: true}],
    [
      'with what is text in one direction only',
      {mailto: [{'start-address': '192.0.2.1', 'end-address': '192.0.2.9'}]},
      {enabled: true, addresses: ['start-address=192.0.2.1,end-address=192.0.2.9']},
    ],
  ]
  for (const [title, row, fields] of rows) {
    it(`entries are read ${title}`, () =>
      expect(entryFrom(KIND, {thing: 7, ...row})).to.deep.equal({id: '7', ...fields}))
  }

  it("entries are written in the API's format, without secrets", () => {
    const until = new Date(90_061_999)
    const given = {on: true, enabled: true, members: 'a,b', addresses: ['x', 'y'], 'max-restart': 0, until, token: 't'}
    expect(parametersOf(KIND, given)).to.deep.equal({
      enable: '1',
      disable: '0',
      members: 'a,b',
      mailto: ['x', 'y'],
      max_restart: '0',
      expire: '90061',
    })
    expect(parametersOf(KIND, {on: false, enabled: false})).to.deep.equal({enable: '0', disable: '1'})
  })

  it('an entry update repeats the fields that the API requires', () =>
    expect(repeatedFrom(KIND, {id: '7', addresses: ['x'], maxRestart: 2, comment: 'c'}, [])).to.deep.equal({
      mailto: ['x'],
      max_restart: '2',
    }))

  it("each value in an entry's path stays one segment", () => {
    expect(namesIn('/a/{user-id}/b/{name}')).to.deep.equal(['user-id', 'name'])
    expect(fillPath('/a/{user-id}/b/{name}', {'user-id': 'x/../y', name: 5})).to.equal('/a/x%2F..%2Fy/b/5')
    expect(fillPath('/a/{none}', {})).to.equal('/a/')
  })
})
