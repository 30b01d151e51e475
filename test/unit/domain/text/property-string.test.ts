import {expect} from 'chai'
import * as fc from 'fast-check'
import {
  formatPropertyString,
  parsePropertyString,
  splitPropertyString,
} from '../../../../src/domain/text/property-string.js'

describe('property strings', () => {
  it('a property string is an ordered list of values with optional keys', () => {
    expect(splitPropertyString('local-lvm:8,ssd=1, ,serial=a=b')).to.deep.equal([
      {value: 'local-lvm:8'},
      {key: 'ssd', value: '1'},
      {key: 'serial', value: 'a=b'},
    ])
    expect(splitPropertyString('')).to.deep.equal([])
  })

  it('a bare value belongs to the default key', () => {
    expect([...parsePropertyString('virtio=BC:24:11:00:00:01,bridge=vmbr0', {defaultKey: 'model'})]).to.deep.equal([
      ['virtio', 'BC:24:11:00:00:01'],
      ['bridge', 'vmbr0'],
    ])
    expect(parsePropertyString('host,flags=+aes', {defaultKey: 'cputype'}).get('cputype')).to.equal('host')
    expect(parsePropertyString('x').get('')).to.equal('x')
  })

  it('property strings print the bare value first and booleans as digits, and omit absent values', () => {
    const values: [string, string | number | boolean | undefined][] = [
      ['ssd', true],
      ['file', 'local:8'],
      ['iops', 100],
      ['cache', undefined],
    ]
    expect(formatPropertyString(values, {defaultKey: 'file'})).to.equal('local:8,ssd=1,iops=100')
  })

  it('property strings round-trip', async () => {
    const text = fc.string({minLength: 1}).filter((part) => !/[,=]/.test(part) && part.trim() !== '')
    await fc.assert(
      fc.property(fc.uniqueArray(fc.tuple(text, text), {selector: ([key]) => key}), (entries) => {
        expect([...parsePropertyString(formatPropertyString(entries))]).to.deep.equal(entries)
      }),
    )
  })
})
