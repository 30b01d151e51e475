import {expect} from 'chai'
import {parseSummary, toStoredSummary} from '../../../../src/autopilot/destinations/summary.js'

/** Has every field that is read. Existing backups have these names, so never rename one here. */
const STORED = {
  components: [
    {
      name: '/srv/shop',
      files: 2,
      sizeBytes: 300,
      paths: ['/mnt/shop'],
      identity: '12:34',
      mountPoint: '/mnt',
      mounts: [{service: 'web', path: '/srv/shop/data', destination: '/data', isReadOnly: true}],
      uid: 'abc',
      mayBeEmpty: true,
      rootSettings: ['hostpci0: 01:00'],
      database: {
        engine: 'postgresql',
        method: 'dump',
        tables: 2,
        filledTables: 1,
        rows: 5,
        liveBytes: 8192,
        databases: [{name: 'shop', rows: 5, filledTables: 1}],
      },
      leftOut: 'it is excluded',
      isIntended: true,
      problem: 'its disk is not mounted',
      remedy: 'Mount it',
    },
  ],
  warnings: ['a file has changed'],
  baselines: [{run: 'first', time: 1}],
  protections: [{run: 'first', at: 2, isProtected: true}],
  findings: [
    {
      id: 'a1b2c3',
      service: 'shop',
      destination: 'usb',
      kind: 'files-lost',
      subject: '/srv/shop/data',
      severity: 'notice',
      isCritical: true,
      message: '40 files were deleted',
      nextStep: 'Restore them',
      holds: [{run: 'first', time: 1}],
      ignore: {setting: 'volatile', subject: '/srv/shop/data', parent: '/srv/shop'},
      openedAt: 3,
    },
  ],
}

describe('the stored summary of a backup', () => {
  it('a summary that is read and stored again has the same bytes', () => {
    expect(JSON.stringify(toStoredSummary(parseSummary(STORED)))).to.equal(JSON.stringify(STORED))
  })

  it('a summary is stored with its fields in the order in which they were set', () => {
    const stored = toStoredSummary({warnings: [], components: [{sizeBytes: 1, name: '/srv'}]})
    expect(JSON.stringify(stored)).to.equal('{"warnings":[],"components":[{"sizeBytes":1,"name":"/srv"}]}')
  })

  it('fields and findings of a newer version are skipped, and the others are read', () => {
    const newer = {...STORED, future: 1, findings: [{...STORED.findings[0], kind: 'future'}, ...STORED.findings]}
    expect(parseSummary(newer)).to.deep.equal(parseSummary(STORED))
  })
})
