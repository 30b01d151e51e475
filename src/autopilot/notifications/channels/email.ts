import {Readable} from 'node:stream'
import {err, ok, type Result} from 'neverthrow'
import type SMTPConnection from 'nodemailer/lib/smtp-connection'
import {described, optional} from '../../../domain/described.js'
import type {FailureDetails} from '../../../domain/failure-details.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {withTimeLimit} from '../../../domain/time/time-limit.js'
import {port, text, words} from '../../core/settings/fields.js'
import {incompleteAddresses, usableSender} from './email-addresses.js'
import {textWithLink} from './formatting.js'
import {channelKind, secret} from './kind.js'
import {deliveryFailure, SEND_TIMEOUT_MS} from './post.js'
import {chooseRecipients, combineFailures} from './recipients.js'
import {acceptsAny, certificateError, tlsOptions, trustSettings, type ChannelTrust} from './trust.js'

const SUBMISSION_PORT = 587
const TLS_PORT = 465
/** Nodemailer turns a priority into the `X-Priority` and `Importance` mail headers. */
const PRIORITIES = {critical: 'high', warning: 'normal', info: 'low'} as const

interface MailServer extends ChannelTrust {
  readonly smtp_host: string
  readonly smtp_port?: number | undefined
  readonly smtp_user?: string | undefined
  readonly smtp_password?: string | undefined
}

export const email = channelKind({
  type: 'email',
  description: 'Sends email through an SMTP server.',
  settings: {
    smtp_host: described(text, 'Host name of the SMTP server.'),
    smtp_port: optional(
      port,
      'Port of the SMTP server. SMTP port 465 uses implicit TLS, and other ports use STARTTLS.',
      SUBMISSION_PORT,
    ),
    smtp_user: optional(text, 'User name for the SMTP server. Omit `smtp_user` if the SMTP server needs no login.'),
    smtp_password: secret('Password for `smtp_user`.'),
    from: described(text, 'Email address of the sender.'),
    to: described(words, 'Email addresses of the recipients.'),
    ...trustSettings,
  },
  async send({from, to, ...server}, {id, severity, title, ...message}, {audience}) {
    const {default: MailComposer} = await import('nodemailer/lib/mail-composer')
    const mail = new MailComposer({
      from: usableSender(from, server.smtp_user),
      to: [to].flat(),
      subject: `[homelab] ${title}`,
      text: textWithLink(message),
      priority: PRIORITIES[severity],
      messageId: `<${id}@homelab>`,
    }).compile()
    const envelope = mail.getEnvelope()
    const malformed = malformedAddresses([to].flat())
    const chosen = chooseRecipients([...new Set([...envelope.to, ...malformed.keys()])], audience)
    const unsent = [...malformed].filter(([entry]) => chosen.includes(entry))
    const recipients = chosen.filter((recipient) => !malformed.has(recipient))
    if (recipients.length === 0 && (audience?.only !== undefined || unsent.length > 0)) {
      return combineFailures(chosen.length, new Map(unsent))
    }

    const content = await mail.build()
    let isTransmitted = false
    /**
     * Yields the email body, and notes that sending has begun. If an error occurs before Nodemailer reads the body, the
     * email was certainly not delivered.
     */
    function* readBody(): Generator<Buffer> {
      isTransmitted = true
      yield content
    }

    const send = async (connection: SMTPConnection): Promise<Result<void, Failure>> => {
      const {rejectedErrors = []} = await new Promise<SMTPConnection.SentMessageInfo>((resolve, reject) =>
        connection.send({...envelope, to: recipients}, Readable.from(readBody()), (error, info) =>
          error ? reject(error) : resolve(info),
        ),
      )
      const failures = rejectedErrors.map(({recipient = '', responseCode = 0}): [string, Failure] => {
        const reason = `the mail server ${responseCode < 500 ? 'deferred' : 'rejected'} the recipient ${recipient}`
        return [recipient, deliveryFailure(false, reason, retryAdvice(responseCode))]
      })
      return combineFailures(chosen.length, new Map([...unsent, ...failures]))
    }

    return connected(server, send, () => isTransmitted)
  },
  check: (server) => connected(server, async () => ok(undefined)),
})

/** Returns a failure for each recipient that is no address. */
function malformedAddresses(entries: readonly string[]): Map<string, Failure> {
  const malformed = entries.flatMap((entry) => incompleteAddresses(entry))
  return new Map(
    malformed.map((entry) => {
      const reason = `"${entry}" in to is not an email address: write it as name@example.org`
      return [entry, deliveryFailure(false, reason, {isPermanent: true})]
    }),
  )
}

/** A 4xx reply means "try again later", as with greylisting. A 5xx reply is final. */
function retryAdvice(responseCode: number): FailureDetails | undefined {
  if (responseCode < 400) return undefined
  return responseCode < 500 ? {isBusy: true} : {isPermanent: true}
}

/**
 * Connects to an SMTP server, verifies its certificate, logs in, and then runs `work`.
 * @param isTransmitted returns true once the email body has been sent; after that, the email may have been delivered
 * even if an error occurs
 */
async function connected(
  server: MailServer,
  work: (connection: SMTPConnection) => Promise<Result<void, Failure>>,
  isTransmitted = () => false,
): Promise<Result<void, Failure>> {
  const {smtp_host: host, smtp_password: pass = '', smtp_port: at = SUBMISSION_PORT, smtp_user: user} = server
  const {default: Connection} = await import('nodemailer/lib/smtp-connection')
  // Send the SMTP password only over TLS to a trusted server. If no login is configured, TLS is used whenever the
  // server offers it.
  const trust = {...server, isOpen: user === undefined}
  const connection = new Connection({
    host,
    port: at,
    secure: at === TLS_PORT,
    requireTLS: !acceptsAny(trust) && at !== TLS_PORT,
    tls: tlsOptions(trust),
    connectionTimeout: SEND_TIMEOUT_MS,
    greetingTimeout: SEND_TIMEOUT_MS,
    socketTimeout: SEND_TIMEOUT_MS,
  })
  const use = async (signal: AbortSignal): Promise<Result<void, Failure>> => {
    const broken = new Promise<never>((_, reject) => {
      connection.on('error', reject)
      signal.addEventListener('abort', () => reject(new Error('the mail server did not respond')), {once: true})
    })
    const step = (begin: (done: (error?: Error | null) => void) => void): Promise<void> =>
      Promise.race([
        broken,
        new Promise<void>((resolve, reject) => begin((error) => (error ? reject(error) : resolve()))),
      ])
    await step((done) => connection.connect(done))
    const problem = certificateError(connection._socket || undefined, trust)
    if (problem !== undefined) return err(deliveryFailure(false, problem))
    if (user !== undefined) await step((done) => connection.login({credentials: {user, pass}}, done))
    return Promise.race([broken, work(connection)])
  }

  try {
    const result = await withTimeLimit(2 * SEND_TIMEOUT_MS, use)
    connection.quit()
    return result
  } catch (error) {
    const {message, responseCode = 0} = error as SMTPConnection.SMTPError
    // Without a reply, the server may still be reading the email, and would take QUIT for a line of it.
    if (responseCode !== 0) connection.quit()

    // A 5xx response after the email body means that the server rejected the content, as spam filters do.
    return isTransmitted() && responseCode >= 500
      ? fail('refused', message)
      : err(deliveryFailure(isTransmitted() && responseCode === 0, message, retryAdvice(responseCode)))
  } finally {
    connection.close()
  }
}
