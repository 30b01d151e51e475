import {execFileSync} from 'node:child_process'
import os from 'node:os'
import {expect} from 'chai'
import * as fc from 'fast-check'
import {Hints} from '../../src/cli/output/hints.js'
import {homelab, inSequence} from '../../src/domain/text/advice.js'

const SYNTAX = [...' \t\n\'"`\\$!#&|;<>(){}[]*?~=%^,@:-aé’', '$(id)', '&&', '=sh', '{a,b}', '~root', '$HOME']
const hostileName = fc.string({unit: fc.constantFrom(...SYNTAX), maxLength: 5})

describe('suggested commands in real shells @smoke', () => {
  for (const shell of ['sh', 'zsh']) {
    it(`${shell} splits a suggestion with hostile names into its words`, async () => {
      const property = fc.property(hostileName, hostileName, fc.array(hostileName), (context, name, others) => {
        const advice = inSequence(homelab`proxmox vm set ${name} name=${name}`, homelab`proxmox vm start ${others}`)
        const line = String(new Hints('linux', `c${context}`).adapt(advice))
        const script = `homelab() { printf '%s\\0' "$@"; }\n${line}`
        const words = execFileSync(shell, ['-c', script], {cwd: os.tmpdir(), encoding: 'utf8'}).split('\0')
        const start = ['-c', `c${context}`, 'proxmox', 'vm']
        expect(words).to.deep.equal([...start, 'set', name, `name=${name}`, ...start, 'start', ...others, ''])
      })
      await fc.assert(property, {
        examples: SYNTAX.map((name) => ['', name, []] as [string, string, string[]]),
        numRuns: 400,
        seed: 1,
      })
    })
  }
})
