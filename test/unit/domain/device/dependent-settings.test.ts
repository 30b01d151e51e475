import {expect} from 'chai'
import {dependentSettings} from '../../../../src/domain/device/dependent-settings.js'

function following(...args: Parameters<typeof dependentSettings>) {
  return Object.fromEntries(dependentSettings(...args).map(({key, value}) => [key, value]))
}

describe('dependent settings', () => {
  it('lowers a balloon that exceeds the new memory, unless it is given', () => {
    const vm = {memory: 2048, balloon: 1536}
    expect(following(vm, {memory: 'current=1024'})).to.deep.equal({balloon: '1024'})
    expect(following(vm, {memory: null})).to.deep.equal({balloon: '512'})
    expect(following(vm, {memory: 1536})).to.deep.equal({})
    expect(following(vm, {memory: 1024, balloon: 1536})).to.deep.equal({})
  })

  it('gives vcpus all cores of all sockets, unless it is given', () => {
    const vm = {cores: 2, sockets: 2, vcpus: 3}
    expect(following(vm, {cores: 4})).to.deep.equal({vcpus: '8'})
    expect(following(vm, {sockets: 1})).to.deep.equal({vcpus: '2'})
    expect(following(vm, {cores: 4, vcpus: 3})).to.deep.equal({})
    expect(following(vm, {memory: 1024})).to.deep.equal({})
    expect(following({cores: 2}, {cores: 4})).to.deep.equal({})
  })

  it('removes vcpus if the new value could not be hot-plugged', () => {
    const vm = {cores: 2, vcpus: 1, hotplug: 'disk,cpu'}
    expect(following(vm, {cores: 4})).to.deep.equal({vcpus: null})
    expect(following(vm, {cores: 4}, {isStopped: true})).to.deep.equal({vcpus: '4'})
  })
})
