import {expect} from 'chai'
import {EXIT_CODES} from '../../../src/domain/failure.js'
import {useHomelab} from '../../helpers/fixture.js'

const REFUSED = {exitCode: EXIT_CODES.usage}

describe('slips in a filter', () => {
  const homelab = useHomelab()

  for (const command of [
    'vm delete --all --yes --older-than',
    'template refresh --older-than',
    'backup list --newer-than',
    'backup audit --max-age',
    'autopilot add copy /mnt/usb --max-age',
    'autopilot restore photos --before',
  ]) {
    it(`${command} refuses 6m and 30`, async () => {
      for (const age of ['6m', '30']) {
        expect((await homelab.run(`${command} ${age}`, REFUSED)).stderr).to.contain('ambiguous duration')
      }
    })
  }

  for (const command of [
    'vm delete --force --yes',
    'snapshot prune --keep-last 1 --yes',
    'backup prune --keep-last 1 --yes',
  ]) {
    it(`${command} refuses an exclusion that resembles a tag`, async () => {
      for (const tag of ['prodution', 'prod', 'prodcu*']) {
        const {stderr} = await homelab.run(`${command} -l 'tag!=${tag}'`, REFUSED)
        expect(stderr).to.contain('Did you mean "production"?')
      }
    })
  }

  it('allows unrelated values, names and VMIDs after !=, and any value in a command that only reads', async () => {
    await homelab.run('vm tag add db temp')
    await homelab.run(`vm stop -l 'tag!=keep,name!=dbb,vmid!=1000' --dry-run`)
    await homelab.run(`snapshot list -l 'tag!=prodution'`)
  })
})
