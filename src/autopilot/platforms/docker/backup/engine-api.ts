import {err, ok, ResultAsync, type Result} from 'neverthrow'
import * as z from 'zod/mini'
import {fail, type Failure} from '../../../../domain/failure.js'
import {failureOfProgram} from '../../../core/programs/program.js'
import {parseDockerJson} from '../containers.js'
import type {Docker} from './definitions.js'

const MAX_RESPONSE_LENGTH = 2 ** 16

/**
 * Sends a POST request to the Engine API. Unlike the docker command, the API accepts everything that `docker inspect` prints, and
 * keeps variables and passwords out of the process list. Fails with `task-failed` and the message of the daemon.
 * @param action for the message: `create the volume data`
 */
export function post(path: string, body: object, action: string, {host, programs}: Docker): ResultAsync<void, Failure> {
  const program = {command: 'docker', args: ['system', 'dial-stdio'], host}
  const json = JSON.stringify(body)
  // With HTTP/1.0, the daemon sends the response in one piece and then closes the connection.
  const head = [
    `POST ${path} HTTP/1.0`,
    'Host: docker',
    'Content-Type: application/json',
    `Content-Length: ${Buffer.byteLength(json)}`,
  ]

  async function send(): Promise<Result<void, Failure>> {
    const {ended, process: child} = await programs.start(program, true)
    let response = ''
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      response = (response + text).slice(0, MAX_RESPONSE_LENGTH)
      child.stdin.end()
    })
    // Keep stdin open until the response arrives, because the Docker daemon cancels a request if its client
    // disconnects.
    child.stdin.write(`${head.join('\r\n')}\r\n\r\n${json}`)
    const end = await ended
    if (/^HTTP\/1\.\d 2/.test(response)) return ok()

    const failed = response === '' ? failureOfProgram(program, end) : undefined
    if (failed !== undefined) return err(failed)

    const answer = parseDockerJson(response.slice(response.indexOf('\r\n\r\n')), z.object({message: z.string()}))
    return fail('task-failed', `cannot ${action}: ${answer.unwrapOr({message: 'Docker gave no reason'}).message}`)
  }

  return new ResultAsync(send())
}
