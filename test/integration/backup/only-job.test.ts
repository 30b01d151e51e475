import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'

describe('guests that lose their only backup job', () => {
  const homelab = useHomelab()
  beforeEach(async () => {
    await homelab.run('job create db git dns --id nightly --schedule 02:00 --storage nas')
    await homelab.run('job create dns --id weekly --schedule sat --storage nas')
  })

  async function guestsNamedBy(command: string): Promise<string | undefined> {
    const {output} = await homelab.run(command)
    return /no backup job backs up (.*) \(until now: nightly\)/.exec(output)?.[1]
  }

  for (const [command, guests] of [
    ['job set nightly ci', 'db (VM 100), git (VM 101)'],
    ['job set nightly --remove git --dry-run', 'git (VM 101)'],
    ['job set nightly --all --exclude db', 'db (VM 100)'],
    ['job set nightly --node pve1', 'git (VM 101)'],
    ['job set nightly --disable', 'db (VM 100), git (VM 101)'],
    ['job delete nightly --yes', 'db (VM 100), git (VM 101)'],
    ['job set nightly --remove dns', undefined],
    ['job set nightly --schedule 03:00', undefined],
  ] as const) {
    it(`${command} names ${guests ?? 'no guest'}`, async () => {
      expect(await guestsNamedBy(command)).to.equal(guests)
    })
  }

  it('apply names them too', async () => {
    const file = homelab.folder.write('job.yaml', 'kind: backup-job\nname: nightly\nvmids: [100]')
    expect(await guestsNamedBy(`apply -f ${file} --yes`)).to.equal('git (VM 101)')
  })
})
