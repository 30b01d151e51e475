import {once} from 'node:events'
import fs from 'node:fs'
import {createServer, type AddressInfo} from 'node:net'
import {expect} from 'chai'
import type {ExampleScripts} from './example-scripts.js'
import {HOMELAB} from './program.js'

const EXIT_CODES = {failure: 1, SIGHUP: 129, SIGINT: 130, SIGTERM: 143}

/**
 * Runs a script once, and returns its calls of `homelab`, with the state before and after each. A step's `stop` runs
 * the script again, and stops it there. That run gets the recorded output, which is far cheaper than real commands. It
 * must make the same calls and no others, so the recorded states hold for it too.
 */
export async function recordSteps<State, Output>(
  {home}: ExampleScripts,
  readState: () => State,
  run: (exitCode: number) => Promise<Output>,
) {
  function replaceHomelab(...lines: string[]): void {
    home.write('calls', '')
    const start = ['#!/usr/bin/env bash', String.raw`printf '%s\0' "$*" >> calls`, 'read -r step < step']
    home.write('step', '0\n')
    home.write('bin/homelab', [...start, 'echo $((step + 1)) > step', ...lines].join('\n'), 0o755)
  }

  const calls = () => fs.readFileSync(`${home.path}/calls`, 'utf8').split('\0').slice(0, -1)

  // Each call connects first, and waits until the state has been read.
  const states: State[] = []
  const server = createServer((socket) => {
    states.push(readState())
    socket.end()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const {port} = server.address() as AddressInfo
  replaceHomelab(`cat < /dev/tcp/127.0.0.1/${port}`, 'set -o pipefail', `${HOMELAB} "$@" | tee "output-$step"`)
  await run(0).finally(() => server.close())
  states.push(readState())

  const recorded = calls()
  return recorded.map((command, index) => ({
    command,
    before: states[index]!,
    after: states[index + 1]!,
    async stop(cause: keyof typeof EXIT_CODES): Promise<Output> {
      const end = cause === 'failure' ? 'exit 1' : `kill -s ${cause} 0`
      replaceHomelab(`if ((step == ${index})); then ${end}; fi`, 'echo "$(< "output-$step")"')
      const output = await run(EXIT_CODES[cause])
      expect(calls()).to.deep.equal(recorded.slice(0, index + 1))
      return output
    },
  }))
}
