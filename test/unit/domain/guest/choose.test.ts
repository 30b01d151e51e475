import {expect} from 'chai'
import type {Guest} from '../../../../src/domain/guest.js'
import {parseSelector} from '../../../../src/domain/guest/choose.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const web: Guest = {
  vmid: 101,
  name: 'web',
  type: 'qemu',
  node: 'pve1',
  status: 'running',
  template: false,
  tags: ['dev', 'www'],
}
const db: Guest = {...web, vmid: 102, name: 'db', status: 'stopped', tags: [], pool: 'prod'}

function chosen(...texts: string[]): (string | undefined)[] {
  return [web, db].filter(expectOk(parseSelector(texts))).map((guest) => guest.name)
}

describe('selector', () => {
  it('refuses one that only excludes beside others, and shows the form with commas', () => {
    const hintFor = (...texts: string[]) => expectErr(parseSelector(texts)).hint
    expect(hintFor('name!=db', 'name!=git')).to.contain("-l 'name!=db,name!=git'")
    expect(hintFor('tag=a', 'name!=db', 'tag=b')).to.contain("-l 'tag=a,name!=db' -l 'tag=b,name!=db'")
    expect(chosen('pool=prod', 'tag=dev,name!=git')).to.deep.equal(['web', 'db'])
  })

  it('refuses several that differ only in what they exclude, and shows them joined', () => {
    const hintFor = (...texts: string[]) => expectErr(parseSelector(texts)).hint
    expect(hintFor('type=vm,name!=db', 'type=vm,name!=git')).to.match(/: -l 'type=vm,name!=db,name!=git'$/)
    expect(hintFor('type=vm,tag=a', 'pool=b', 'name!=db, tag=a,type=qemu')).to.match(
      /: -l 'type=vm,tag=a,name!=db' -l '?pool=b'?$/,
    )
    expect(chosen('tag=dev,name!=db', 'pool=prod,name!=web')).to.deep.equal(['web', 'db'])
    expect(chosen('type=vm,name!=db', 'name!=db,type=vm')).to.deep.equal(['web'])
  })

  it('compares each key', () => {
    expect(chosen('name=web')).to.deep.equal(['web'])
    expect(chosen('vmid=102')).to.deep.equal(['db'])
    expect(chosen('tag=www')).to.deep.equal(['web'])
    expect(chosen('pool=prod')).to.deep.equal(['db'])
    expect(chosen('type=vm')).to.deep.equal(['web', 'db'])
    expect(chosen('template=no')).to.deep.equal(['web', 'db'])
  })

  it('a guest without the field counts as different', () => {
    expect(chosen('pool!=prod')).to.deep.equal(['web'])
    expect(chosen('tag!=dev')).to.deep.equal(['db'])
  })

  it('terms are joined with AND, and selectors with OR', () => {
    expect(chosen('tag=dev,status=running')).to.deep.equal(['web'])
    expect(chosen('tag=dev,status=stopped')).to.deep.equal([])
    expect(chosen('status=stopped', 'tag=dev')).to.deep.equal(['web', 'db'])
  })

  it('a range of VMIDs includes both ends', () => {
    expect(chosen('vmid=101-102')).to.deep.equal(['web', 'db'])
    expect(chosen('vmid!=100-101')).to.deep.equal(['db'])
    expect(chosen('vmid=102-1000,vmid=1*')).to.deep.equal(['db'])
  })

  const impossible = {
    vmid: ['web', '102-101', '1-99', '99', '0101', '100..101', '100 101', '100-'],
    type: ['vms'],
    template: ['maybe'],
    name: ['web|db', 'web?', '=web'],
    tag: ['dev;www'],
    pool: ['/pool/prod'],
    node: ['pve[12]', 'pve1.lan'],
  }
  for (const [key, values] of Object.entries(impossible)) {
    it(`refuses a ${key} that no guest can have`, () => {
      const terms = values.flatMap((value) => [`${key}=${value}`, `${key}!=${value}`])
      expect(terms.filter((term) => parseSelector([term]).isOk())).to.deep.equal([])
    })
  }

  it('matches regular expressions', () => {
    expect(chosen('name~^d')).to.deep.equal(['db'])
  })

  it('matches whole values, in which only * is special', () => {
    expect(chosen('name=w*')).to.deep.equal(['web'])
    expect(chosen('name!=*e*')).to.deep.equal(['db'])
    expect(chosen('name=e*', 'name=*e', 'name=w.b')).to.deep.equal([])
  })

  it('finds a tag that the server has stored in lower case', () => {
    expect(chosen('tag=Dev')).to.deep.equal(['web'])
    expect(chosen('tag!=Dev')).to.deep.equal(['db'])
  })

  for (const text of ['name~', 'name~^', 'name~^.*$', 'name~db|', 'name~^\\b', 'name=*', 'name=', 'type=vm,tag!= ']) {
    it(`refuses "${text}", which an empty variable leaves, unless the caller allows it`, () => {
      expect(expectErr(parseSelector(['name=db', text])).message).to.contain('matches the empty string')
      expect(parseSelector([text], {allowsEmptyPattern: true}).isOk()).to.equal(true)
    })
  }

  it('an unknown VM state lists the valid ones', () => {
    for (const status of ['paused', 'prelaunch', 'io-error']) expect(chosen(`status=${status}`)).to.deep.equal([])

    for (const text of ['status=runing', 'status!=runing']) {
      const failed = expectErr(parseSelector([text]))
      expect(failed).to.include({kind: 'usage', message: `selector "${text}": unknown status "runing"`})
      expect(failed.hint).to.match(/^status is one of: running, stopped, .*paused, prelaunch/)
    }

    expect(chosen('status~^runn')).to.deep.equal(['web'])
  })

  it('refuses only patterns with catastrophic backtracking', () => {
    for (const bad of ['(a+)+$', '(a|a)*$', '((a*)b?)+', '(?:x+y){9}', '([)]+)*']) {
      expect(parseSelector([`name~${bad}`]).isErr(), bad).to.equal(true)
    }

    for (const good of ['^(web|db)-[0-9]+$', '(ab)+c*', '[(a+)]+', '\\(a+\\)+', 'b(a+)?']) {
      expect(parseSelector([`name~${good}`]).isOk(), good).to.equal(true)
    }
  })

  for (const bad of ['web', 'size=3', 'name~(', '']) {
    it(`refuses "${bad}" and names the keys`, () => {
      const failed = expectErr(parseSelector([bad]))
      expect(failed.kind).to.equal('usage')
      expect(failed.hint).to.contain('name, vmid, type, tag')
    })
  }
})
