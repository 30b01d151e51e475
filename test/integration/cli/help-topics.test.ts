import {expect} from 'chai'
import {FIRST_STEPS, TOPIC_GROUPS, TOPICS} from '../../../src/cli/help-topics.js'
import {parseCommandLine} from '../../../src/domain/access/command-line.js'
import {allCommands, runCommand} from '../../helpers/cli/run-command.js'

describe('help topics', () => {
  it('every topic has a summary, and every summary belongs to a topic', async () => {
    const topics = (await allCommands())
      .filter(({hidden, hiddenAliases, id}) => !hidden && !hiddenAliases.includes(id))
      .flatMap(({id}) => {
        const words = id.split(':')
        return words.slice(1).map((_, index) => words.slice(0, index + 1).join(' '))
      })
    expect([...TOPICS.keys()]).to.have.members([...new Set(topics)])
  })

  it('every topic summary fits on one line of an 80-column terminal', async () => {
    for (const [topic, summary] of TOPICS) {
      const {stdout} = await runCommand([...topic.split(' ').slice(0, -1), '--help'])
      const name = new RegExp(`^  (${topic}|${topic.split(' ').at(-1)})  `)
      const line = stdout.split('\n').find((text) => name.test(text) && text.endsWith(summary))
      expect(line, topic).to.have.length.at.most(80)
    }
  })

  it('the help of a topic starts with its summary', async () => {
    const {stdout} = await runCommand(['vm', 'disk', '--help'])
    expect(stdout.split('\n')[0]).to.equal(TOPICS.get('proxmox vm disk'))
  })

  it('grouped help lists every command of the topic once, in the order of the groups', async () => {
    const commands = (await allCommands()).filter(
      ({hidden, hiddenAliases, id}) => !hidden && !hiddenAliases.includes(id),
    )
    for (const [topic, groups] of TOPIC_GROUPS) {
      const names = commands.filter(({id}) => id.startsWith(`${topic}:`)).map(({id}) => id.split(':')[1])
      const listed = (await runCommand([topic, '--help'])).stdout.match(/(?<=^ {2})[a-z-]+/gm)
      expect(listed).to.have.members([...new Set(names)])
      expect(listed).to.include.ordered.members(Object.values(groups).flat())
    }
  })

  it('the root help and the error for a missing cluster name the variables for CI', async () => {
    for (const argv of [['--help'], ['proxmox', 'vm', 'list']]) {
      const {stderr, stdout} = await runCommand(argv)
      expect(stdout + stderr)
        .to.include('HOMELAB_ENDPOINTS')
        .and.include('HOMELAB_TOKEN_SECRET')
    }
  })

  it('no topic page lists a command under two names', async () => {
    for (const topic of TOPICS.keys()) {
      const {stdout} = await runCommand([...topic.split(' '), '--help'], {terminalWidth: 200})
      const summaries = stdout.match(/(?<=^ {2}[a-z][a-z -]* {2})\S.*/gm) ?? []
      expect(summaries, topic).to.deep.equal([...new Set(summaries)])
    }
  })

  // Completion, the man pages and the reference are generated from the visible commands.
  it('every command has only one visible name', async () => {
    const visible = (await allCommands()).filter(
      ({hidden, hiddenAliases, id}) => !hidden && !hiddenAliases.includes(id),
    )
    const repeated = visible.filter(
      ({summary}, index) => visible.findIndex((other) => other.summary === summary) < index,
    )
    expect(repeated.map(({id}) => id)).to.deep.equal([])
  })

  it('help all prints every visible command with its summary on one line, without aliases', async () => {
    const {stdout} = await runCommand(['help', 'all'])
    const rows = stdout
      .trimEnd()
      .split('\n')
      .slice(1)
      .map((line) => line.replace(/ {2,}/, ': '))
    const visible = (await allCommands()).filter(
      ({hidden, hiddenAliases, id}) => !hidden && !hiddenAliases.includes(id),
    )
    expect(rows).to.have.members(visible.map(({id, summary}) => `${id.replaceAll(':', ' ')}: ${summary}`))
    expect(stdout).to.contain('proxmox lxc start').and.not.contain('proxmox ct start')
  })

  it('the root help suggests only commands that exist', async () => {
    const commands = await allCommands()
    const {stdout} = await runCommand(['--help'])
    for (const [task, command] of Object.values(FIRST_STEPS).flat()) {
      expect(stdout).to.match(new RegExp(`^  ${task} +homelab ${command}$`, 'm'))
      expect(parseCommandLine(command.split(' '), commands), command).not.to.equal(undefined)
    }
  })

  it('the root help names the everyday commands on its first screen, and fits into 80 columns', async () => {
    const lines = (await runCommand(['--help'], {terminalWidth: 200})).stdout.trimEnd().split('\n')
    const firstScreen = lines.slice(0, 24).join('\n')
    const everyday = ['vm create', 'lxc create', 'backup run', 'cluster status', 'snapshot create', 'task wait']
    for (const command of [...everyday, 'backup audit', 'backup test']) {
      expect(firstScreen).to.include(`homelab ${command}`)
    }

    expect(lines.filter((line) => line.length > 80)).to.deep.equal([])
    expect(lines).to.have.length.at.most(50)
  })
})
