import fs from 'node:fs'
import {expect} from 'chai'
import * as fc from 'fast-check'
import {expectOk} from '../result.js'
import type {FileLab} from './file-lab.js'
import {applyChanges, changes, contentsOf, describeTree, displacedContents} from './random-trees.js'

/** The programs with which a restore changes a host. */
const PROGRAMS = ['mv', 'mkdir', 'chmod', 'touch', 'tar']

/**
 * Kills the script of a restore when it runs its nth program. The renames of a restore are atomic, so this gives every state that
 * a kill can leave.
 */
function killAt(lab: FileLab, step: number): void {
  const counter = lab.at('steps')
  fs.writeFileSync(counter, `${step}\n`)
  for (const program of PROGRAMS) {
    const kill = program === 'tar' ? 'head -c 3000 | $real "$@"; exit 2' : 'kill -9 $PPID; exit 2'
    lab.wrap(
      program,
      `read -r left <${counter}; echo $((left - 1)) >${counter}\n[ "$left" -gt 0 ] || { ${kill}; }\nexec $real "$@"`,
    )
  }
}

/**
 * Checks with random trees that a restore in place gives exactly the backed-up tree and loses no file, even after a killed restore
 * of this or another backup, and that an undo gives exactly the tree from before.
 */
export async function checkExactRestores(createLab: () => Promise<FileLab>, numRuns: number): Promise<void> {
  const kills = fc.array(fc.record({step: fc.nat(14), isOtherBackup: fc.boolean()}), {maxLength: 2})
  const property = fc.asyncProperty(changes, changes, changes, kills, async (first, second, third, attempts) => {
    const lab = await createLab()
    const {source} = lab
    const outside = lab.at('outside')
    try {
      fs.mkdirSync(outside)
      fs.writeFileSync(`${outside}/a`, 'outside')
      const untouched = describeTree(outside)
      applyChanges(source, first, outside)
      lab.write('kept', 'kept')
      const backedUp = describeTree(source)
      const {backup} = expectOk(await lab.backUp())
      applyChanges(source, second, outside)
      const needsOther = attempts.some(({isOtherBackup}) => isOtherBackup)
      const other = needsOther ? expectOk(await lab.backUp()).backup : backup
      applyChanges(source, third, outside)
      const [before, files] = [describeTree(source), contentsOf(source)]

      let restores = 0
      for (const {isOtherBackup, step} of [...attempts, {step: Infinity, isOtherBackup: false}]) {
        if (step < Infinity) killAt(lab, step)

        const restored = await lab.restore(isOtherBackup ? other : backup)
        for (const program of PROGRAMS) fs.rmSync(lab.at('bin', program), {force: true})
        if (step === Infinity && restored.isErr()) throw new Error(restored.error.message)

        restores += Number(restored.isOk() && 'undoCommand' in restored.value)
        expect([...contentsOf(source), ...displacedContents(lab.home, 'source')]).to.include.members(files)
      }

      expect(describeTree(source)).to.deep.equal(backedUp)
      expect(expectOk(await lab.restore(backup)), 'a second restore').not.to.have.any.keys('displaced', 'undoCommand')

      for (; restores > 0; restores--) expectOk(await lab.undo())

      expect(describeTree(source)).to.deep.equal(before)
      expect(describeTree(outside)).to.deep.equal(untouched)
    } finally {
      lab.remove()
    }
  })
  await fc.assert(property, {numRuns, seed: Number(process.env['SEED'] ?? 46), endOnFailure: true})
}
