import {createHash} from 'node:crypto'
import {unescape} from 'node:querystring'
import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {fail, failAsync, type Failure} from '../../../../domain/failure.js'
import type {ProbeResult} from '../../../core/drivers/destination.js'
import type {ResticLogin} from '../login.js'
import {send, type ProbeReply, type Request} from './http.js'
import {openBucket} from './s3.js'

/**
 * The contents of the file used to test whether a repository is immutable. Every test writes the same contents, so test
 * files do not pile up, and overwriting the file does no harm.
 */
const CONTENTS = 'homelab uses this file to test that backups cannot be deleted or overwritten here.\n'
/**
 * The repository folders that must refuse deletions, because losing their files breaks the repository. `locks` is not
 * tested: even append-only servers allow deletion there.
 */
const FOLDERS = ['data', 'index', 'keys', 'snapshots']
const REFUSED: ProbeResult = {isRefused: true}

type SendToObject = (method: Request['method'], body?: string) => ResultAsync<ProbeReply, Failure>

/**
 * Tests whether a remote repository is immutable by trying to overwrite and delete a test file with its credentials.
 * Fails with `not-supported` for protocols other than REST and S3, and with another kind if a response is neither a
 * success nor a refusal.
 */
export function probeRepository(address: string, login: ResticLogin): ResultAsync<ProbeResult, Failure> {
  if (address.startsWith('rest:')) return probeRest(address.slice('rest:'.length), login)
  if (address.startsWith('s3:')) return probeS3(address.slice('s3:'.length), login)
  return failAsync('not-supported', 'only rest: and s3: repositories can be tested for immutability')
}

/**
 * Tests whether a restic REST server is append-only, using a test file. The file is named after its checksum, as the
 * server requires. It is stored in `data`, the only folder where restic tolerates extra files.
 */
function probeRest(address: string, login: ResticLogin): ResultAsync<ProbeResult, Failure> {
  return safeTry(async function* () {
    if (!URL.canParse(address)) return fail('not-supported', 'the repository address is not a URL')

    const {origin, password, pathname, username} = new URL(address)
    const {RESTIC_REST_PASSWORD: otherPassword = '', RESTIC_REST_USERNAME: otherUser = ''} = login
    const user = username + password === '' ? `${otherUser}:${otherPassword}` : unescape(`${username}:${password}`)
    const headers = user === ':' ? {} : {authorization: `Basic ${Buffer.from(user).toString('base64')}`}
    const name = createHash('sha256').update(CONTENTS).digest('hex')
    const probeIn =
      (folder: string): SendToObject =>
      (method, body = '') => {
        const url = new URL(`${origin}${pathname.replace(/\/$/, '')}/${folder}/${name}`)
        return send({method: method === 'PUT' ? 'POST' : method, url, headers, body}, login)
      }

    const result = yield* probeObject(probeIn('data'))
    if (!result.isRefused) return ok(result)

    // The server protects the repository's `data` folder. Now test the other folders by trying to delete a nonexistent
    // file in each. A 404 response means that the server would allow deletions there.
    for (const folder of FOLDERS.slice(1)) {
      const reply = yield* probeIn(folder)('DELETE')
      if (reply.status === 404 || !(yield* isRefusal(reply))) return ok(allowed(`deleting files in ${folder}/`))
    }

    return ok(REFUSED)
  })
}

/**
 * Tests whether an S3 bucket refuses deletions. S3 permissions can differ by folder, so a test file is written to each
 * folder of the repository. restic ignores these files.
 */
function probeS3(address: string, login: ResticLogin): ResultAsync<ProbeResult, Failure> {
  return safeTry(async function* () {
    const bucket = yield* openBucket(address, login)
    for (const folder of FOLDERS) {
      const result = yield* probeObject((method, body) => bucket.object(method, `${folder}/homelab-probe`, body))
      if (!result.isRefused) return ok(result)
    }

    // Check whether this access key has admin rights and could remove the bucket policy. As a harmless test, try to
    // read the policy, which a backup-only key cannot do.
    const {body, status} = yield* bucket.policy()
    const isAdministrator = status === 200 && body.includes('"Statement"')
    const reason = 'the S3 access key can read the bucket policy, so it can probably remove the policy too'
    return ok<ProbeResult>(isAdministrator ? {isRefused: false, reason} : REFUSED)
  })
}

/**
 * Tests whether a repository is immutable by trying to overwrite and delete one test file. Bucket versioning does not
 * count as protection, because restic cannot read old versions.
 */
function probeObject(request: SendToObject): ResultAsync<ProbeResult, Failure> {
  return safeTry(async function* () {
    if ((yield* request('GET')).status !== 200) {
      const created = yield* request('PUT', CONTENTS)
      if (!isSuccess(created)) {
        const message = `cannot upload the file for the immutability test: the server returned ${created.status}`
        return fail('refused', message)
      }
    }

    const overwritten = yield* request('PUT', CONTENTS)
    if (!(yield* isRefusal(yield* request('DELETE')))) return ok(allowed('deleting files'))
    if (!(yield* isRefusal(overwritten))) return ok(allowed('overwriting files'))

    // The server refused to delete our test file, but it would also do that if the credentials were wrong. Rule that
    // out by reading the file.
    const {body, status} = yield* request('GET')
    return body === CONTENTS
      ? ok(REFUSED)
      : fail('refused', `cannot read the file for the immutability test: the server returned ${status}`)
  })
}

/**
 * True if the server denied a request, and false if it succeeded. Fails if the reply shows neither, such as HTTP 500.
 */
function isRefusal(reply: ProbeReply): Result<boolean, Failure> {
  const {body, status} = reply
  if (isSuccess(reply)) return ok(false)

  const isLocked = status === 409 && /locked|retention/i.test(body)
  return status === 403 || status === 405 || isLocked ? ok(true) : fail('task-failed', `the server returned ${status}`)
}

function isSuccess({status}: ProbeReply): boolean {
  return status >= 200 && status < 300
}

function allowed(action: string): ProbeResult {
  return {isRefused: false, reason: `its credentials allow ${action}`}
}
