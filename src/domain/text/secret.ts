import {REDACTED} from './redact.js'

/**
 * A string that hides its value when it is printed, inspected, concatenated or serialized. Only `reveal()` returns the value, so
 * a search for that word finds every place where a secret is used.
 */
export class Secret {
  readonly #value: string

  constructor(value: string) {
    this.#value = value
  }

  /** Returns the secret in plain text. */
  reveal(): string {
    return this.#value
  }

  toJSON(): string {
    return REDACTED
  }

  toString(): string {
    return REDACTED
  }

  [Symbol.for('nodejs.util.inspect.custom')](): string {
    return REDACTED
  }
}
