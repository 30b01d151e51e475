import {expect} from 'chai'
import {errAsync, okAsync} from 'neverthrow'
import {askSecondFactor} from '../../../src/cli/connect.js'
import type {Prompt} from '../../../src/cli/terminal/prompt.js'
import {failure} from '../../../src/domain/failure.js'
import type {SecondFactorKind} from '../../../src/proxmox/second-factor.js'

describe('a second factor', () => {
  const cases: readonly [typed: string | undefined, kinds: readonly SecondFactorKind[], answer: string | undefined][] =
    [
      ['123456', ['totp'], 'totp 123456'],
      [' 123456 ', ['recovery', 'totp'], 'totp 123456'],
      ['01ab-23CD-4567-89ef', ['totp', 'recovery'], 'recovery 01ab-23CD-4567-89ef'],
      ['cccccbcd', ['recovery', 'yubico'], 'yubico cccccbcd'],
      ['123456', ['recovery'], 'totp 123456'],
      [' ', ['totp'], undefined],
      [undefined, ['totp'], undefined],
    ]
  for (const [typed, kinds, answer] of cases) {
    it(`the second factor is ${answer ?? 'missing'} after "${typed ?? 'Ctrl+C'}" for ${kinds.join(' and ')}`, async () => {
      const text = () => (typed === undefined ? errAsync(failure('interrupted', 'cancelled')) : okAsync(typed))
      const given = await askSecondFactor({possible: true, text} as unknown as Prompt)({
        attempt: 1,
        kinds,
        username: 'me@pam',
      })
      expect(given && `${given.kind} ${given.code}`).to.equal(answer)
    })
  }

  it('the prompt names the expected factor, and reports a wrong code', async () => {
    const asked: string[] = []
    const text = (question: string) => {
      asked.push(question)
      return okAsync('1')
    }

    const ask = askSecondFactor({possible: true, text} as unknown as Prompt)
    await ask({attempt: 1, kinds: ['totp'], username: 'me@pam'})
    await ask({attempt: 2, kinds: ['totp', 'recovery'], username: 'me@pam'})
    expect(asked).to.deep.equal([
      'Second factor of me@pam: one-time code',
      'Wrong code. Second factor of me@pam: one-time code (or a recovery key)',
    ])
    const never = askSecondFactor({possible: false, text} as unknown as Prompt)
    expect(await never({attempt: 1, kinds: ['totp'], username: 'me@pam'})).to.equal(undefined)
  })
})
