import {expect} from 'chai'
import {errAsync, okAsync} from 'neverthrow'
import {failure, type Failure} from '../../../../src/domain/failure.js'
import type {Guest} from '../../../../src/domain/guest.js'
import {withProvenance} from '../../../../src/domain/template/provenance.js'
import {ConfigRepository} from '../../../../src/repositories/guest/config.js'
import {GuestRepository} from '../../../../src/repositories/guest/guests.js'
import {GuestGrants} from '../../../../src/services/access/guest-grants.js'
import {DeleteService} from '../../../../src/services/guest/delete.js'
import {Inventory} from '../../../../src/services/lookup/inventory.js'
import {makePlan} from '../../../../src/services/operation/plan.js'
import type {MadeTemplate} from '../../../../src/services/template/make.js'
import {datedName, TemplateReplacement} from '../../../../src/services/template/replace.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'

const NAME = 'debian-12'
const old = {vmid: 9000, name: NAME, type: 'qemu', node: 'a', status: 'stopped', template: true, tags: []} as const
const provenance = {image: NAME, vmid: 9000, builtAt: '2026-01-02T03:04:05Z', checksum: 'sha256:00', url: 'https://x/y'}
const made = {vmid: 9001, name: `${NAME}-new`, type: 'qemu', node: 'a'} as MadeTemplate
const UPID = 'UPID:a:00000001:00000001:6B017633:qmdestroy:9001:root@pam:'
const no = failure('permission', 'no')
const lost = failure('outcome-unknown', 'lost')
const late = failure('timeout', 'late')

interface Course {
  readonly keepOld?: boolean
  /** The VMID in the notes of the old template. */
  readonly builtAs?: number
  /** What has the old VMID after the build. */
  readonly listed?: Guest
  readonly granting?: Failure
  /** What becomes of the new names, by VMID: `lost` ones arrive unless `unnamed` says otherwise. */
  readonly names?: Readonly<Record<number, Failure>>
  readonly unnamed?: readonly number[]
  /** Makes the check of a new name fail. */
  readonly readBack?: Failure
  readonly needed?: Failure
  readonly removal?: Failure
}

/** How it ended, and what the templates are called now; what is gone has no name. */
async function replace({
  builtAs = old.vmid,
  granting,
  keepOld = false,
  listed = old,
  names = {},
  needed,
  readBack,
  removal,
  unnamed = [],
}: Course): Promise<string> {
  const pve = new StubPve()
  const now = new Map<number, string | undefined>([
    [old.vmid, NAME],
    [made.vmid, made.name],
  ])
  pve.stub(Inventory).resources.callsFake(() => okAsync({nodes: [], guests: [listed], storages: []}))
  pve.stub(ConfigRepository).change.callsFake(({vmid}, _what, {name}) => {
    const failed = names[vmid]
    if ((failed === undefined || failed === lost) && !unnamed.includes(vmid)) now.set(vmid, String(name))
    return failed === undefined ? okAsync(undefined) : errAsync(failed)
  })
  const grants = pve.stub(GuestGrants)
  grants.read.callsFake(() => okAsync({grants: [], warnings: []}))
  grants.give.callsFake(() => (granting === undefined ? okAsync() : errAsync(granting)))
  const guests = pve.stub(GuestRepository)
  guests.config.callsFake(({vmid}) => (readBack ? errAsync(readBack) : okAsync({name: now.get(vmid)})))
  guests.delete.callsFake(({vmid}) => {
    if (removal === undefined) now.set(vmid, undefined)
    return removal === undefined ? okAsync(UPID) : errAsync(removal)
  })
  const deletion = pve.stub(DeleteService)
  deletion.plan.callsFake(() => {
    const apply = () => {
      now.set(old.vmid, undefined)
      return okAsync({})
    }

    return needed === undefined ? okAsync(makePlan({preview: {}, apply}) as never) : errAsync(needed)
  })
  const done = await pve
    .service(TemplateReplacement)
    .replace(
      {guest: {...old, tags: []}, config: {description: withProvenance('', {...provenance, vmid: builtAs})}},
      made,
      keepOld,
      {deadline: 9},
    )
  const end = done.match(
    ({previous: {deleted}, warnings = []}) =>
      `${deleted ? 'deleted' : 'kept'}${warnings.length > 0 ? ' with a warning' : ''}`,
    ({kind}) => kind,
  )
  return `${end}: ${now.get(old.vmid)}, ${now.get(made.vmid)}`
}

describe('a new template', () => {
  const aside = `${NAME}-20260102`
  for (const [title, course, end] of [
    ['takes the name of the old one, which goes', {}, `deleted: undefined, ${NAME}`],
    ['leaves the old one under another name on request', {keepOld: true}, `kept: ${aside}, ${NAME}`],
    ['leaves one that linked clones need', {needed: no}, `kept with a warning: ${aside}, ${NAME}`],
    ['goes again when it cannot get the grants', {granting: no}, `rolled-back: ${NAME}, undefined`],
    [
      'leaves another guest with the old VMID alone',
      {listed: {...old, name: 'web'}},
      `rolled-back: ${NAME}, undefined`,
    ],
    ['has the name although the answer was lost', {names: {9001: lost}}, `deleted: undefined, ${NAME}`],
    ['goes again when it cannot have the name', {names: {9001: no}}, `rolled-back: ${NAME}, undefined`],
    ['goes again when its name did not change', {unnamed: [9001]}, `rolled-back: ${NAME}, undefined`],
    ['goes again when the old one keeps the name', {names: {9000: no}}, `rolled-back: ${NAME}, undefined`],
    ['is left when it does not go', {names: {9001: no}, removal: no}, `rollback-failed: ${NAME}, ${made.name}`],
    ['is left when it may still get the name', {names: {9001: late}}, `timeout: ${NAME}, ${made.name}`],
    ['does not displace the old one if its name cannot be checked', {readBack: late}, `timeout: ${NAME}, ${NAME}`],
    ['is left when nobody knows', {names: {9001: lost}, unnamed: [9001]}, `outcome-unknown: ${NAME}, ${made.name}`],
  ] as [string, Course, string][]) {
    it(title, async () => {
      expect(await replace(course)).to.equal(end)
    })
  }

  it('never deletes a template that a build has not made', async () => {
    expect(await replace({builtAs: 8000})).to.match(/^kept: debian-12-\d{8}, debian-12$/)
  })

  it('a replaced template gets a unique name of a valid length', () => {
    const taken = [`${NAME}-20260102`, `${NAME}-20260102-2`].map((name) => ({name}))
    expect(datedName(NAME, provenance.builtAt, taken)).to.equal(`${NAME}-20260102-3`)
    for (const length of [50, 51, 63]) {
      expect(datedName('x'.repeat(length), provenance.builtAt, [])).to.equal(`${'x'.repeat(50)}-20260102`)
    }

    expect(datedName(`lab.${'x'.repeat(60)}`, provenance.builtAt, [])).to.equal(`lab.${'x'.repeat(50)}-20260102`)
  })
})
