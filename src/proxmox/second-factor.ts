/** Second factors that can be typed. Others, such as webauthn, need a browser. */
export type SecondFactorKind = 'recovery' | 'totp' | 'yubico'

export interface SecondFactorChallenge {
  readonly username: string
  /** The account's second factors that can be entered on a terminal. */
  readonly kinds: readonly SecondFactorKind[]
  /** The attempt number, starting at 1. A higher number means that the previous code was wrong. */
  readonly attempt: number
}

/** Asks the user for a code. Undefined cancels the login. */
export type AskSecondFactor = (
  challenge: SecondFactorChallenge,
) => Promise<{readonly kind: SecondFactorKind; readonly code: string} | undefined>
