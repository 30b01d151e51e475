/** Second factors that can be typed. Others, such as webauthn, need a browser. */
export type SecondFactorKind = 'recovery' | 'totp' | 'yubico'

export interface SecondFactorChallenge {
  readonly username: string
  /** The account's second factors that can be entered on a terminal. */
  readonly kinds: readonly SecondFactorKind[]
  /** Numbers of the unused recovery keys. */
  readonly recoveryKeys?: readonly number[]
  /** Number of this attempt, from 1; more than 1 means that the last code was wrong. */
  readonly attempt: number
}

/** Asks the user for a code. Undefined cancels the login. */
export type AskSecondFactor = (
  challenge: SecondFactorChallenge,
) => Promise<{readonly kind: SecondFactorKind; readonly code: string} | undefined>
