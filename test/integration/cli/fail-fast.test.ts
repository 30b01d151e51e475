import {expect} from 'chai'
import {allCommands} from '../../helpers/cli/run-command.js'
import {useHomelab} from '../../helpers/fixture.js'

/** What to type after a command, besides the guests. */
const WORDS: Readonly<Record<string, string>> = {
  'backup run': '--storage nas',
  'cloudinit set': '--user admin',
  'config set': 'onboot=yes',
  'ha set': '--max-restart 3',
  migrate: '--to pve3',
  set: '--protection',
  'snapshot create': 'two',
  'snapshot delete': 'one',
  'snapshot prune': '--keep-last 1',
  'snapshot rollback': 'one',
  'tag add': 'new',
  'tag remove': 'dev',
  'tag set': 'new',
}

/** Commands that select no guests by name. Those that change something get all their plans from one call. */
const OTHERS = /^(?:(?:vm|lxc) (?:create|exec|tag rename)|backup (?:delete|prune)|template \w+|job run|task wait)$/

describe('--fail-fast', () => {
  const homelab = useHomelab({defaults: () => ({env: {HOMELAB_YES: '1'}})})
  const writes = () => homelab.cluster.requests.filter(({method}) => method !== 'GET')

  it('rolls back no guest if one of them lacks the snapshot', async () => {
    await homelab.run('snapshot create git dns one')
    homelab.cluster.requests.length = 0
    const line = 'snapshot rollback git dns scratch one --fail-fast'

    const {results, summary} = await homelab.json(line, {exitCode: 9})

    expect(summary).to.deep.equal({ok: 0, failed: 1, skipped: 2})
    expect(results[0]).to.include({target: 'scratch', ok: false})
    expect((await homelab.run(line, {exitCode: 9})).stderr).to.contain('nothing was changed')
    expect((await homelab.run(`${line} --dry-run`, {exitCode: 9})).stderr).to.contain('nothing would be changed')
    expect(writes()).to.deep.equal([])
  })

  it('runs a command in no guest if one of them is stopped', async () => {
    for (const guests of ['vm exec db scratch', 'lxc exec dns playground']) {
      const {summary} = await homelab.json(`${guests} --fail-fast --no-stdin -- true`, {exitCode: 9})
      expect(summary).to.deep.equal({ok: 0, failed: 1, skipped: 1})
    }

    expect(writes()).to.deep.equal([])
  })

  it('every command changes nothing if its dry run refuses the last guest', async () => {
    const commands = await allCommands()
    const aliases = new Set(commands.flatMap((command) => [...command.aliases, ...command.hiddenAliases]))
    const names = commands
      .filter(({flags, id}) => 'fail-fast' in flags && !aliases.has(id))
      .map(({id}) => id.split(':').slice(1).join(' '))
      .filter((name) => !OTHERS.test(name))
    await homelab.run('snapshot create db dns one')
    await homelab.run('ha add db')
    const answer = {status: 500, reason: 'broken on purpose', body: ''}
    homelab.cluster.intercept = ({path}) => (/\/(?:qemu\/101|lxc\/201)\//.test(path) ? {answer} : undefined)
    homelab.cluster.requests.length = 0

    const refused: string[] = []
    for (const name of names) {
      const guests = name.startsWith('lxc') ? '-l name=dns -l name=proxy' : '-l name=db -l name=git'
      const line = `${name} ${guests} ${WORDS[name] ?? WORDS[name.replace(/^\w+ /, '')] ?? ''} --parallel 1`
      const {summary} = await homelab.json(`${line} --dry-run`, {exitCode: 'any'})
      if (summary?.failed === 0) continue

      const {exitCode} = await homelab.run(`${line} --fail-fast`, {exitCode: 'any'})
      expect(exitCode, line).not.to.equal(0)
      expect(writes(), line).to.deep.equal([])
      if (summary?.ok === 1) refused.push(name)
    }

    expect(refused.length, refused.join()).to.be.greaterThan(20)
  }).timeout(600_000)
})
