/** Shown in place of a secret. */
export const REDACTED = '[redacted]'

/** Replacing shorter strings would make texts unreadable. */
const MIN_SECRET_LENGTH = 4

/** Parameters of Proxmox VE's API whose values are, or may be, secret. */
const SECRET_PARAMETERS = new Set([
  'cipassword',
  'client-key',
  'confirmation-password',
  'content',
  'csrfpreventiontoken',
  'data',
  'eab-hmac-key',
  'encryption-key',
  'env',
  'header',
  'input-data',
  'key',
  'keyring',
  'keys',
  'master-pubkey',
  'otel-headers',
  'otp',
  'password',
  'secret',
  'tfa-challenge',
  'ticket',
  'token',
  'tokensecret',
  'value',
  'vncticket',
])

/** Other values that carry a secret: URLs with a password, a query or the token of a chat service, and options such as `key=` and `apitoken=`. */
const SECRET_VALUE =
  /^\w+:\/\/([^/]*@|.*(\?|\/api\/webhooks\/|slack\.com\/services\/|telegram\.org\/bot))|(^|,)(key|pass\w*|secret|\w*token)=/

/** No parameter of the API is in capitals. Such a name is a container's variable that was typed without `--env`. */
const VARIABLE_NAME = /^[A-Z][A-Z\d_]*$/

/** `content` is the text of a file for the guest agent, but a list of these types for a storage. */
const CONTENT_TYPES = /^((backup|ct-vol|images|import|iso|none|rootdir|snippets|vm-state|vm-vol|vztmpl)(,|$))+$/

/** True if a parameter may contain a secret, judging by its name or its value. */
export function isSecretParameter(name: string, value = ''): boolean {
  if (name === 'content' && CONTENT_TYPES.test(value)) return false
  return SECRET_PARAMETERS.has(name.toLowerCase()) || VARIABLE_NAME.test(name) || SECRET_VALUE.test(value)
}

/** Replaces the values of `--env NAME=VALUE` and `env=NAME=VALUE` in the words of a command line. */
export function redactVariables(words: readonly string[]): string[] {
  return words.map((word, index) => {
    const variable = words[index - 1] === '--env' ? /^([^=]*=).*/s : /^((?:--|--set=)?env=[^=]*=).*/s
    return word.replace(variable, `$1${REDACTED}`)
  })
}

/**
 * Replaces secrets, also if they are percent-encoded, form-encoded or in JSON. Starts with the longest, because one
 * secret can contain another.
 */
export function redact(text: string, secrets: Iterable<string>): string {
  const spellings = new Set<string>()
  for (const secret of secrets) {
    if (secret.length < MIN_SECRET_LENGTH) continue

    const encoded = encodeURIComponent(secret.replaceAll(/\p{Surrogate}/gu, '\uFFFD'))
    for (const spelling of [secret, encoded, encoded.replaceAll('%20', '+'), JSON.stringify(secret).slice(1, -1)]) {
      spellings.add(spelling)
    }
  }

  let result = text
  for (const spelling of [...spellings].sort((a, b) => b.length - a.length)) {
    result = result.replaceAll(spelling, REDACTED)
  }

  return result
}
