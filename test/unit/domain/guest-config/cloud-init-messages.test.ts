import {spawnSync} from 'node:child_process'
import {expect} from 'chai'
import {FIND_SKIPPED_PART, SKIPPED_USER_DATA} from '../../../../src/domain/guest-config/cloud-init-messages.js'
import {cloudInitVerdict} from '../../../../src/domain/guest-config/cloud-init-status.js'
import {errorsInResult, errorsOnConsole} from '../../../../src/domain/guest-config/seed-status.js'

// The texts are those in the source of cloud-init 22.4.2.
const INVALID = 'Failed loading yaml blob. Invalid format at line 3 column 1'
const NOT_MERGED = 'Failed at merging in cloud config part from user-data: empty cloud config'
const BOOT = "2026-01-31 03:30:00,000 - util.py[DEBUG]: Cloud-init v. 22.4.2 running 'init-local' at Sat, 31 Jan 2026"

const logged = (text: string) => `2026-01-31 03:30:01,000 - util.py[WARNING]: ${text}`
const isSkippedIn = (lines: readonly string[]) =>
  spawnSync('sh', ['-c', `${FIND_SKIPPED_PART}\nhas_skipped_part -`], {input: lines.join('\n')}).status === 0

describe('user data that cloud-init has skipped', () => {
  for (const [what, warnings, isSkipped] of [
    ['invalid YAML in the user data', [INVALID, NOT_MERGED], true],
    ['a broken Jinja template', ["Ignoring jinja template for user-data: 'a' is undefined"], true],
    ['an empty cloud-config', [NOT_MERGED], false],
    ['invalid YAML in a file of the image', [INVALID], false],
  ] as const) {
    it(`${what} ${isSkipped ? 'fails' : 'does not fail'} the first boot`, () => {
      expect(isSkippedIn([BOOT, ...warnings.map((text) => logged(text))])).to.equal(isSkipped)
      const status = `status: done\nrecoverable_errors:\nWARNING:\n\t- ${warnings.join('\n\t- ')}\n`
      expect(cloudInitVerdict(status).state === 'impossible').to.equal(isSkipped)
    })
  }

  it("warnings from a boot of the VM's template do not count", () => {
    expect(isSkippedIn([BOOT, logged(INVALID), logged(NOT_MERGED), BOOT])).to.equal(false)
  })

  it('skipped user data is reported through the agent and the console', () => {
    const status = 'homelab: first boot: skipped\n'
    expect([errorsInResult(status), errorsOnConsole(status)]).to.deep.equal([[SKIPPED_USER_DATA], [SKIPPED_USER_DATA]])
  })
})
