/** The size and the seed of the soak tests. docs/development/long-tests.md explains both variables. */

function positive(variable: string): number {
  const text = process.env[variable] || '1'
  if (!(Number(text) > 0)) throw new Error(`${variable} must be a positive number, but is "${text}".`)
  return Number(text)
}

/** Fixed by default, so that a release does not depend on luck. It leaves space to add a round number within 31 bits. */
export const SEED = positive('SOAK_SEED') % 2 ** 30

/** Returns the number of rounds for a test, which is `usual` multiplied by `SOAK_SCALE`. */
export function soakRounds(usual: number): number {
  return Math.ceil(usual * positive('SOAK_SCALE'))
}
