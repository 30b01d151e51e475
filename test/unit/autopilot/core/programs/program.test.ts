import {expect} from 'chai'
import {failureOfProgram, Programs} from '../../../../../src/autopilot/core/programs/program.js'

describe('failureOfProgram', () => {
  it('suggests an SSH test with the key and the port of the failed connection', () => {
    const host = {destination: 'root@nas', port: 2222, identityFile: '/keys/nas'}
    const failed = failureOfProgram({command: 'tar', args: [], host}, {code: 255, stderr: 'denied', notFound: false})
    expect(String(failed?.hint)).to.contain('ssh -i /keys/nas -p 2222 root@nas true')
  })

  it('reports the program, its exit code and the end of its error output as details', () => {
    const program = {command: 'sh', name: 'docker', args: ['-c', 'docker ps']}
    const failed = failureOfProgram(program, {code: 3, stderr: 'one\ntwo\nthree\nfour', notFound: false})
    expect(failed?.message).to.equal('docker failed with exit code 3: two; three; four')
    expect(failed?.details).to.deep.equal({program: 'docker', exitCode: 3, stderr: 'two; three; four'})
  })
})

describe('a program that a signal has ended', () => {
  const environment = {PATH: process.env['PATH']}
  const programs = new Programs(environment)
  const script = (line: string) => ({command: 'sh', args: ['-c', line]})
  const OUT_OF_MEMORY = 'sh was killed by SIGKILL, probably because it ran out of memory'

  for (const [line, message] of [
    ['kill -KILL $$', OUT_OF_MEMORY],
    ['echo busy >&2; kill -TERM $$', 'sh was killed by SIGTERM: busy'],
    ["exec 2>/dev/null; sh -c 'kill -KILL $$'; exit $?", OUT_OF_MEMORY],
    ['exit 130', 'sh failed with exit code 130'],
  ] as const) {
    it(`is reported as "${message}" after: ${line}`, async () => {
      const result = await programs.run(script(line))
      expect(result.isErr() && result.error.message).to.equal(message)
    })
  }

  it('is not blamed on memory after its time limit', async () => {
    const result = await programs.within(20, (limited) => limited.run(script('sleep 60')))
    expect(result.isErr() && result.error.message).to.equal('sh timed out')
  })

  it('is not blamed on memory if the autopilot has killed it', async () => {
    const stopped = await programs.cancellable(async (own) => {
      const running = await own.start(script('sleep 60'))
      running.stop()
      return running.ended
    })
    const running = await programs.start({command: 'sleep', args: ['60']})
    running.process.kill('SIGKILL')
    expect([stopped.killedBy, (await running.ended).killedBy]).to.deep.equal([undefined, undefined])
  })
})
