import {expect} from 'chai'
import type {ClusterResources} from '../../../../src/domain/cluster/resources.js'
import type {Guest} from '../../../../src/domain/guest.js'
import {datedName} from '../../../../src/services/template/replace.js'
import {nameTaken, servedBy, buildTargets} from '../../../../src/services/template/targets.js'

function guest(vmid: number, name: string, node: string, template = true): Guest {
  return {vmid, name, node, template, type: 'qemu', status: 'stopped', tags: []}
}

const on = (storage: string, nodes: readonly string[], shared: boolean, content: readonly string[]) =>
  nodes.map((node) => ({storage, node, shared, content, available: true}))
const resources: ClusterResources = {
  nodes: ['pve10', 'pve2', 'pve1', 'pve3'].map((node) => ({
    node,
    status: node === 'pve3' ? ('offline' as const) : ('online' as const),
  })),
  guests: [],
  storages: [
    ...on('local', ['pve1', 'pve2', 'pve10'], false, ['images']),
    ...on('nas', ['pve2', 'pve10'], true, ['images']),
    ...on('files', ['pve10'], false, ['import']),
  ],
}
const layers = (storage?: string, nodeDefaults = {}) => ({
  requested: storage === undefined ? {} : {storage},
  nodeDefaults,
  defaults: {},
})

describe('where templates are built', () => {
  const spots = (nodes: 'all' | string[], from = layers('local')) =>
    buildTargets({name: 'x', nodes, layers: from}, resources).match(
      (found) => found.map(({node, serves}) => `${node}: ${serves.join(' ')}`),
      ({kind, message}) => `${kind}: ${message}`,
    )

  it('templates are built once on each online or named node', () => {
    expect(spots('all')).to.deep.equal(['pve1: pve1', 'pve2: pve2', 'pve10: pve10'])
    expect(spots(['pve2', 'pve2'])).to.deep.equal(['pve2: pve2'])
  })

  it('nodes with shared storage get one build, preferably on a node that can store the image', () => {
    expect(spots(['pve2', 'pve10'], layers('nas'))).to.deep.equal(['pve10: pve2 pve10'])
    const mixed = layers(undefined, {pve1: {storage: 'local'}, pve2: {storage: 'nas'}, pve10: {storage: 'nas'}})
    expect(spots('all', mixed)).to.deep.equal(['pve1: pve1', 'pve10: pve2 pve10'])
    expect(servedBy('pve2', 'nas', resources)).to.deep.equal(['pve2', 'pve10'])
  })

  it('no template is built on an offline or unknown node', () => {
    expect(spots(['pve3'])).to.contain('node-offline: ')
    expect(spots(['pve9'])).to.contain('not-found: node "pve9" not found')
  })
})

describe('the name of a template', () => {
  const taken = (nodes: readonly string[] | undefined, guests: readonly Guest[]) =>
    nameTaken(
      'x',
      nodes?.map((node) => ({node, serves: [node]})),
      guests,
    ).match(
      () => 'free',
      ({hint, message}) => `${message} | ${hint}`,
    )

  it('a template name may repeat only on other nodes', () => {
    expect(taken(['pve1'], [guest(9000, 'x', 'pve2')])).to.equal('free')
    expect(taken(['pve1', 'pve2'], [guest(9000, 'x', 'pve2')]))
      .to.contain('VM 9000 on pve2')
      .and.to.contain('--nodes pve1;')
    expect(taken(undefined, [guest(9000, 'x', 'pve2')])).to.contain('--nodes NODE')
    expect(taken(['pve1'], [guest(100, 'x', 'pve2', false)])).to.contain('is not a VM template')
    expect(taken(['pve1'], [guest(100, 'y', 'pve1')])).to.equal('free')
  })

  it('a replaced template is named after its build date, with a number if that is taken', () => {
    const at = '2026-02-03T04:05:06.000Z'
    expect(datedName('ubuntu-24.04', at, [])).to.equal('ubuntu-24.04-20260203')
    const taken = [{name: 'ubuntu-24.04-20260203'}, {name: 'ubuntu-24.04-20260203-2'}]
    expect(datedName('ubuntu-24.04', at, taken)).to.equal('ubuntu-24.04-20260203-3')
    expect(datedName('a'.repeat(63), at, [])).to.equal(`${'a'.repeat(50)}-20260203`)
  })
})
