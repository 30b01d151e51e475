import {Args, Flags} from '@oclif/core'
import {dashboardBaseUrl, isLoopbackUrl} from '../../../autopilot/core/state/daemons.js'
import {CHANNELS} from '../../../autopilot/notifications/channels/list.js'
import {ntfy} from '../../../autopilot/notifications/channels/ntfy.js'
import {trustSettings} from '../../../autopilot/notifications/channels/trust.js'
import type {Fields} from '../../../autopilot/platforms/service-kind.js'
import {newTopicUrl, readSecrets, sendTestAlert} from '../../../autopilot/setup/add/alert.js'
import {AddCommand, addFlags, checkName, type Addition} from '../../../autopilot/setup/add/command.js'
import {ntfyServerQuestion, unanswered} from '../../../autopilot/setup/add/questions.js'
import {
  kindQuestions,
  readSettings,
  settingFlags,
  flagSettingsOf,
  type Kind,
} from '../../../autopilot/setup/add/setting-flags.js'
import {phoneAccessText} from '../../../autopilot/setup/install/install.js'
import type {Typed} from '../../../cli/ask-missing.js'
import {textFlag} from '../../../cli/flags.js'
import type {Question} from '../../../cli/terminal/questions.js'
import {homelab} from '../../../domain/text/advice.js'

export default class AutopilotAddAlert extends AddCommand {
  static override summary = 'Add a notification channel for alerts.'
  static override description = [
    'Sends a test alert, and adds the channel to the config file if that works. For ntfy, the command creates a topic with a random name, unless you pass the URL of your own with --url-file.',
    'Tokens, passwords and webhook URLs are secrets, so no flag takes them directly. Type them at the prompt, or pass a file. The command copies each one to the secrets folder, and the config file refers to the copy.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> ntfy --server https://ntfy.lan',
    '<%= config.bin %> <%= command.id %> discord --url-file webhook.txt',
    '<%= config.bin %> <%= command.id %> email --smtp-host mail.lan --from lab@example.org --to me@example.org',
  ]
  static override args = {
    type: Args.string({description: 'Type of the channel.', options: CHANNELS.map(({type}) => type), required: true}),
  }
  static override flags = {
    name: textFlag('Name of the channel. Default: its type.', 'NAME'),
    server: textFlag('ntfy: Server on which to create a topic. Default: https://ntfy.sh.', 'URL'),
    ...settingFlags(CHANNELS),
    yes: Flags.boolean({char: 'y', description: 'Do not ask whether the test alert arrived.', env: 'HOMELAB_YES'}),
    ...addFlags,
  }

  protected override readonly needsGuests = false

  protected override async questions(typed: Typed): Promise<readonly Question[]> {
    await this.fileSettings()
    const server: Question = {...ntfyServerQuestion('--server'), when: (answers) => answers['type']?.[0] === ntfy.type}
    const mayBeNtfy = [undefined, ntfy.type].includes(typed.args['type'] as string | undefined)
    const needsServer = mayBeNtfy && typed.flags['url-file'] === undefined && typed.flags['yes'] !== true
    return [
      ...kindQuestions(
        'How do you want to get alerts?',
        CHANNELS,
        typed,
        (kind, {key}) => hasOptionalLogin(kind) && !(key in trustSettings),
      ),
      ...(needsServer ? unanswered([server], typed) : []),
    ]
  }

  async run() {
    const {args, flags} = await this.parse(AutopilotAddAlert)
    const given: Fields = flags
    const kind = CHANNELS.find(({type}) => type === args.type)!
    const name = flags.name ?? kind.type
    const values = this.unwrap(readSettings(kind, CHANNELS, given, this.runtime.cwd))
    const createsTopic = kind === ntfy && given['url-file'] === undefined
    if (flags.server !== undefined && !createsTopic) {
      this.fail('usage', '--server works only with the type ntfy, and without --url-file')
    }

    // A duplicate is refused before the user types any secret.
    this.unwrap(checkName('notification channel', name, (await this.fileSettings()).channels))
    const newTopic = createsTopic ? this.unwrap(newTopicUrl(flags.server)) : undefined
    const mayAsk = this.prompt.possible && !flags.yes
    const wanted = flagSettingsOf(kind).filter(
      ({key, schema}) => schema === undefined && !(createsTopic && key === 'url'),
    )
    // A new topic on the public server has no login.
    const asksOptional = mayAsk && (!createsTopic || flags.server !== undefined)
    const secrets = await this.unwrap(readSecrets(this, wanted, given, asksOptional))
    const addition: Addition = {
      noun: 'notification channel',
      name,
      secrets: {...(newTopic && {url: newTopic}), ...secrets},
      insertions(settings, secretKeys) {
        const entry = {...(name !== kind.type && {name}), type: kind.type, ...values, ...secretKeys}
        return checkName(this.noun, name, settings.channels).map(() => [{keys: ['notifications'], value: [entry]}])
      },
      test: async ({programs, settings}, isDryRun) => {
        const channel = settings.channels.at(-1)!
        if (isDryRun) return (await channel.check()).map(() => 'no test alert was sent')
        return sendTestAlert(this, channel, programs, {mayAsk, newTopic}).map(() => `sent a test alert to ${name}`)
      },
      next: ['send another test alert', homelab`autopilot notify ${name}`],
    }
    const result = await this.add(addition, flags)
    if (!flags['dry-run'] && isLoopbackUrl(dashboardBaseUrl(await this.open()) ?? '')) {
      this.note(phoneAccessText(this.environment))
    }

    const topicFile = newTopic && this.savedSecrets['url']
    if (topicFile !== undefined) this.note(`the URL of your ntfy topic is in ${topicFile}`)
    return result
  }
}

/** The user name and port that go with an optional password are optional too, but most users need them. */
function hasOptionalLogin(kind: Kind): boolean {
  return flagSettingsOf(kind).some(({isRequired, schema}) => schema === undefined && !isRequired)
}
