import {expect} from 'chai'
import {requiredCpuLevel} from '../../../../src/domain/placement/cpu-level.js'

describe('CPU levels', () => {
  it('a VM needs the flags of its CPU level, except those that it turns off', () => {
    expect(requiredCpuLevel({cpu: 'x86-64-v2-AES'})?.flags)
      .to.include('aes')
      .and.not.include('avx2')
    expect(requiredCpuLevel({cpu: 'cputype=x86-64-v3,flags=+pcid;-aes'})?.flags)
      .to.include('avx2')
      .and.not.include('aes')
  })

  it('other CPU types and emulated CPUs need no CPU level', () => {
    for (const options of [{}, {cpu: 'host'}, {cpu: 'x86-64-v3', kvm: '0'}]) {
      expect(requiredCpuLevel(options)).to.equal(undefined)
    }
  })
})
