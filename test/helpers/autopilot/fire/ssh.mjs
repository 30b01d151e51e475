/** Stands in for ssh to a simulated node, and lets the simulator run the command. */

import {once} from 'node:events'
import https from 'node:https'
import {buffer, json} from 'node:stream/consumers'

const SSH_FAILED = 255
const {NODE_TOKEN, NODE_URL} = process.env
const [destination = '', ...words] = process.argv.slice(process.argv.indexOf('--') + 1)
const line = words.join(' ')

async function exec(input) {
  const values = {host: destination.replace(/^.*@/, ''), command: JSON.stringify(['sh', '-c', line]), input}
  const request = https.request(`${NODE_URL}/api2/json/simulator/exec`, {
    method: 'POST',
    headers: {Authorization: `PVEAPIToken=${NODE_TOKEN}`, 'Content-Type': 'application/json'},
    rejectUnauthorized: false,
  })
  const [response] = await once(request.end(JSON.stringify(values)), 'response')
  return (await json(response)).data
}

let answer = await exec()
if (answer.needsInput) answer = await exec((await buffer(process.stdin)).toString('base64'))
if (answer.unsupported === undefined) {
  process.stdout.write(Buffer.from(answer.stdout, 'base64'))
  process.stderr.write(Buffer.from(answer.stderr, 'base64'))
  process.exitCode = answer.exitCode
} else {
  process.stderr.write(`the simulator cannot ${answer.unsupported}\n`)
  process.exitCode = SSH_FAILED
}
