import {expect} from 'chai'
import {dailyShare, monthlyReadBack, parseReadBack} from '../../../../../src/autopilot/backup/catalog/read-back.js'
import {
  creditBudget,
  isSelected,
  nextRead,
  type Rotation,
} from '../../../../../src/autopilot/destinations/restic/read-back/slices.js'

const GIB = 2 ** 30
/** One pack for each first byte. */
const PACKS = Array.from({length: 256}, (_, byte) => byte.toString(16).padStart(2, '0'))

/** Returns the packs that are read on each of these days, and the number of checks. */
function simulate(days: readonly number[], shareOn: (day: number) => number) {
  let rotation: Rotation | undefined
  return days.map((day) => {
    rotation = creditBudget(rotation, shareOn(day), day)
    const packs: string[] = []
    let checks = 0
    for (let due = nextRead(rotation); due !== undefined; due = nextRead(rotation)) {
      const {after, selection} = due
      packs.push(...PACKS.filter((id) => isSelected(selection, id)))
      checks++
      rotation = after
    }

    return {packs, checks}
  })
}

const every = (step: number, count: number): number[] =>
  Array.from({length: count}, (_, index) => 20_000 + index * step)
const packsOf = (days: ReturnType<typeof simulate>): string[] => days.flatMap(({packs}) => packs)

describe('the read-back budget', () => {
  it('read_back is a share, a size or 0', () => {
    const parsed = ['25%', '50GB', 0, '0', '25', '-5%', 'all'].map((value) => parseReadBack(value).unwrapOr(undefined))
    const none = {share: 0}
    expect(parsed).to.deep.equal([{share: 0.25}, {bytes: 50 * GIB}, none, none, undefined, undefined, undefined])
  })

  it('the monthly download is the new data plus the budget, and at most everything daily', () => {
    const settings = [undefined, {share: 0.25}, {share: 0}, {bytes: 50}, {bytes: 1e9}]
    expect(settings.map((setting) => monthlyReadBack(2800, 10, setting))).to.deep.equal([3010, 710, 10, 60, 84_010])
  })

  it('by default, every pack is read exactly once in 28 days', () => {
    expect(packsOf(simulate(every(1, 28), () => dailyShare(undefined, 0)))).to.have.members(PACKS)
  })

  for (const percent of [5, 15, 25, 60, 100, 400]) {
    it(`${percent}% a month holds in every month, with at most one check a day`, () => {
      const days = simulate(every(1, 720), () => dailyShare({share: percent / 100}, 0))
      expect(Math.max(...days.map(({checks}) => checks))).to.equal(1)
      for (let start = 0; start < days.length; start += 30) {
        const share = packsOf(days.slice(start, start + 30)).length / PACKS.length
        expect(share * 100).to.be.closeTo(percent, percent * 0.15)
      }

      expect(new Set(packsOf(days).slice(0, PACKS.length)).size).to.equal(PACKS.length)
    })
  }

  it('a weekly disk catches up, and a second run on the same day reads nothing', () => {
    const days = simulate([...every(7, 5), 20_028], () => 1 / 28)
    expect(packsOf(days.slice(1))).to.have.members(PACKS)
    expect(days.at(-1)!.checks).to.equal(0)
  })

  it('a year offline uses the budget of four weeks', () => {
    expect(simulate(every(365, 2), () => 1 / 28)[1]).to.deep.equal({packs: PACKS, checks: 1})
    expect(simulate(every(365, 2), () => 1 / 128)[1]!.packs).to.have.length(56)
  })

  it('a repository that grows under a budget in bytes is still read systematically', () => {
    const read = packsOf(simulate(every(1, 200), (day) => 1 / (20 + (day - 20_000) / 5)))
    for (const id of PACKS) expect(read.filter((other) => other === id).length).to.be.at.least(4)
  })

  it('a budget of 0 reads no old data', () => {
    expect(packsOf(simulate(every(30, 20), () => 0))).to.deep.equal([])
  })
})
