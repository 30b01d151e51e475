import fs from 'node:fs'
import path from 'node:path'
import {fileURLToPath} from 'node:url'
import {expect} from 'chai'
import {parse} from 'yaml'
import * as z from 'zod/mini'
import type {$ZodType} from 'zod/v4/core'
import {generatedDocs, generatedPages} from '../../scripts/docs/docs.mjs'
import {autopilotSchema} from '../../src/autopilot/config/schema.js'
import {autopilotSettings} from '../../src/autopilot/config/settings.js'
import {checkFile} from '../../src/autopilot/config/validation.js'
import type {ConfigContext} from '../../src/autopilot/core/config-context.js'
import {EVENT_GROUPS} from '../../src/autopilot/core/settings/notification.js'
import {startTimeoutOf, watchTimeOf} from '../../src/autopilot/core/settings/update.js'
import {COMMAND_MS} from '../../src/autopilot/platforms/files/hooks.js'
import {dashboard} from '../../src/autopilot/server/dashboard/app.js'
import type {Site} from '../../src/autopilot/server/dashboard/site.js'
import {containerSpec} from '../../src/cli/create/container-options.js'
import {vmSpec} from '../../src/cli/create/vm-options.js'
import {crossChecks} from '../../src/config/format/cross-checks.js'
import {configurationSchema} from '../../src/config/format/schema.js'
import {settingsOf} from '../../src/config/format/settings-of.js'
import {PLACEMENT_POLICY} from '../../src/domain/placement/reach.js'
import {StubAutopilot} from '../helpers/autopilot/stub-autopilot.js'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const read = (file: string) => fs.readFileSync(path.join(ROOT, file), 'utf8')
const page = (name: string) => read(`docs/reference/${name}`)
const filesIn = (folder: string) => fs.readdirSync(path.join(ROOT, folder), {encoding: 'utf8', recursive: true})

type Shape = Readonly<Record<string, $ZodType>>
interface Definition {
  readonly shape?: Shape
  readonly options?: readonly $ZodType[]
  readonly innerType?: $ZodType
  readonly element?: $ZodType
  readonly valueType?: $ZodType
  readonly values?: readonly unknown[]
}

const definitionOf = (schema: $ZodType) => schema._zod.def as Definition

/** Returns the maps inside a schema. Reads the zod definitions, whereas the generator reads JSON Schema. */
function shapesIn(schema: $ZodType): Shape[] {
  const {element, innerType, options = [], shape, valueType} = definitionOf(schema)
  if (shape !== undefined) return Object.keys(shape).length === 0 ? [] : [shape]
  return [...options, innerType, element, valueType].flatMap((inner) => (inner === undefined ? [] : shapesIn(inner)))
}

/** Returns the value of `type` that selects a variant, such as `http` for a health check. */
const variantOf = (shape: Shape) => shape['type'] && (definitionOf(shape['type']).values?.[0] as string | undefined)

/** Returns the text under a second-level heading. For a variant, omits the subsections of other variants. */
function sectionOf(text: string, anchor: string, variant: string | undefined): string {
  const anchorOf = (section: string) =>
    section
      .split('\n')[0]!
      .toLowerCase()
      .replaceAll(/[^\w -]/g, '')
      .replaceAll(' ', '-')
  const section = text.split(/^## /m).find((candidate) => anchorOf(candidate) === anchor) ?? ''
  if (variant === undefined) return section

  const [shared = '', ...subsections] = section.split(/^### /m)
  return shared + (subsections.find((subsection) => subsection.split('\n')[0]!.endsWith(`\`${variant}\``)) ?? '')
}

/** Follows the links between the tables as a reader would. Returns the keys that have no row with a type and a description. */
function undocumentedKeys(text: string, schema: $ZodType, anchor: string, prefix = ''): string[] {
  return shapesIn(schema).flatMap((shape) => {
    const section = sectionOf(text, anchor, variantOf(shape))
    return Object.entries(shape).flatMap(([key, inner]) => {
      const row = new RegExp(
        `^\\| \\[?\`${key}\`(?:\\]\\(#(.+?)\\))? \\| \\w*[^|]+ \\| [^|]* \\| \\S.* \\|$`,
        'm',
      ).exec(section)
      if (row === null || row[0].includes('undefined')) return [prefix + key]
      return undocumentedKeys(text, inner, row[1] ?? 'no link', `${prefix}${key}.`)
    })
  })
}

const metadataOf = (schema: $ZodType) => z.globalRegistry.get(definitionOf(schema).innerType ?? schema)

function keysIn(schema: $ZodType, prefix = ''): {readonly key: string; readonly schema: $ZodType}[] {
  return shapesIn(schema).flatMap((shape) =>
    Object.entries(shape).flatMap(([key, inner]) => [
      {key: prefix + key, schema: inner},
      ...keysIn(inner, `${prefix}${key}.`),
    ]),
  )
}

const defaultsIn = (schema: $ZodType) =>
  keysIn(schema)
    .map(({key, schema: inner}) => ({key, value: metadataOf(inner)?.['default']}))
    .filter(({key, value}) => value !== undefined && !key.startsWith('global.'))

describe('the generated reference', () => {
  it('the generated reference is up to date (if not, run: npm run docs)', async () => {
    const generated = await generatedDocs()
    const stale = [...new Set([...Object.keys(generated), ...generatedPages()])].filter(
      (file) => !fs.existsSync(path.join(ROOT, 'docs', file)) || read(`docs/${file}`) !== generated[file],
    )
    expect(stale, 'these files in docs/ are stale; run: npm run docs').to.deep.equal([])
  })

  it('has a section for every command', () => {
    const pages = filesIn('docs/reference/commands')
      .map((file) => page(`commands/${file}`))
      .join('')
    const {commands} = JSON.parse(read('oclif.manifest.json')) as {commands: Record<string, {hidden?: boolean}>}
    const visible = Object.keys(commands).filter((id) => commands[id]!.hidden !== true)
    expect(visible.filter((id) => !pages.includes(`\n## homelab ${id.replaceAll(':', ' ')}\n`))).to.deep.equal([])
    expect(pages).not.to.include('<%')
  })

  for (const [name, schema, file, anchor] of [
    ['config.yaml', configurationSchema, 'configuration.md', 'top-level-keys'],
    ['the autopilot config file', autopilotSchema, 'autopilot-configuration.md', 'top-level-keys'],
    ['VM files', vmSpec, 'guest-files.md', 'vm-keys'],
    ['container files', containerSpec, 'guest-files.md', 'container-keys'],
  ] as const) {
    it(`lists every key of ${name} with a type and a description`, () => {
      expect(keysIn(schema).length).to.be.greaterThan(20)
      expect(undocumentedKeys(page(file), schema, anchor)).to.deep.equal([])
    })
  }

  it('notices a key that is missing from only one channel type', () => {
    const text = page('autopilot-configuration.md').replace(/^\| `ca_file` .*\n/m, '')
    expect(undocumentedKeys(text, autopilotSchema, 'top-level-keys')).to.include('notifications.ca_file')
  })

  it('takes a description for every configuration key from the schemas, where editors find it', () => {
    const keys = [...keysIn(configurationSchema), ...keysIn(autopilotSchema)]
    const undescribed = keys.filter(({schema}) => !/^\S.*\.$/.test(metadataOf(schema)?.description ?? ''))
    expect(undescribed.map(({key}) => key)).to.deep.equal([])
  })

  it('lists each notification event in the group that subscribes a channel to it', () => {
    const rows = [
      ...sectionOf(page('autopilot-configuration.md'), 'events', undefined).matchAll(/^\| `(\w+)` \| `(\w+)`/gm),
    ]
    for (const group of ['failure', 'success']) {
      const listed = rows.filter((row) => row[2] === group).map((row) => row[1])
      expect(listed, group).to.deep.equal(EVENT_GROUPS[group])
    }
  })

  it('shows valid example config files', () => {
    const exampleOf = (file: string): unknown => parse(/```yaml\n(.*?)```/s.exec(page(file))![1]!)
    expect(crossChecks(configurationSchema.parse(exampleOf('configuration.md')))).to.deep.equal([])
    expect(checkFile(autopilotSchema.parse(exampleOf('autopilot-configuration.md')))).to.deep.equal([])
  })

  it('lists exactly the HOMELAB_ variables that the sources use', () => {
    const variablesIn = (text: string) => [...new Set(text.match(/\bHOMELAB_[A-Z_]*[A-Z]\b/g))]
    const sources = filesIn('src').filter((file) => /\.tsx?$/.test(file))
    const used = variablesIn(sources.map((file) => read(`src/${file}`)).join('\n'))
    const firstColumn = page('environment.md').match(/^\| `\w+`/gm) ?? []
    expect(variablesIn(firstColumn.join('\n'))).to.have.members(used)
  })

  it('lists exactly the API, push and metrics routes of the daemon', () => {
    const site = {access: {hosts: []}, actions: {}} as unknown as Site
    const served = dashboard(new StubAutopilot({}), site)
      .routes.filter((route) => route.method !== 'ALL' && /^\/(?:api|push|metrics)\b/.test(route.path))
      .map((route) => `${route.method} ${route.path.replace(':fail{fail}', 'fail')}`)
    const headings = [...page('http-api.md').matchAll(/^## `([A-Z, ]+) (\/\S+)`$/gm)]
    const documented = headings.flatMap(([, methods, route]) =>
      methods!.split(', ').map((method) => `${method} ${route}`),
    )
    expect(documented).to.have.members(served)
  })
})

describe('the documented defaults', () => {
  /** Contains every map that has a key with a default, and sets none of these keys. */
  const sample = () => ({
    hypervisor: {cluster: {nodes: [{host: 'pve1'}, {host: 'pve2'}]}},
    esxi_hosts: [{name: 'esx1', address: 'esx1.lan'}],
    backup: {
      copies: [{name: 'usb', root: '/mnt/usb'}],
      proxmox_backup_server: {
        server: 'pbs',
        datastore: 'main',
        sync_jobs: [{target_server: 'far', target_datastore: 'offsite'}],
      },
      direct_storage: {path: '/mnt/pve/nas'},
      restore_testing: {notifications: {}},
    },
    monitoring: {},
    summary: {},
    deploy: {},
    updates: {},
    notifications: [{type: 'plugin', plugin: 'pager'}],
    services: [
      {
        name: 'app',
        type: 'plugin',
        plugin: 'app',
        update: {strategy: 'plugin'},
        health_checks: [{type: 'push'}],
        restore_testing: {},
      },
    ],
    drills: [{name: 'fire'}],
  })

  /** Defaults that apply only when a check runs or a notification is sent, and the time limits, which have their own tests. */
  const APPLIED_LATER =
    /(?:verify_ssl|smtp_port|notifications\.format|restore_testing\.health_checks\.interval|command_timeout|updates\.(?:start_timeout|watch))$/

  /** Returns the settings for the sample with one more key. Uses the first entry of each list. */
  function settingsWith(key?: string, value?: unknown) {
    const file = sample()
    if (key !== undefined) {
      const names = key.split('.')
      let parent = file as Record<string, unknown>
      for (const name of names.slice(0, -1)) parent = [parent[name]].flat()[0] as Record<string, unknown>

      parent[names.at(-1)!] = value
    }

    const reading = {file: 'a.yaml', timeZone: 'UTC', home: '/root', env: {}} as unknown as ConfigContext
    return autopilotSettings(autopilotSchema.parse(file), [], reading)
  }

  const comparable = (settings: object) =>
    JSON.stringify(settings, (_key, value: unknown) => (value instanceof Set ? [...value] : value))

  it('the documented autopilot defaults give the same settings as omitting the key', () => {
    const defaults = defaultsIn(autopilotSchema).filter(({key}) => !APPLIED_LATER.test(key))
    expect(defaults.length).to.be.greaterThan(35)
    const wrong = defaults.filter(({key, value}) => comparable(settingsWith(key, value)) !== comparable(settingsWith()))
    expect(wrong).to.deep.equal([])
  })

  it('the documented hook time limit is the real one', () => {
    const {key, value} = defaultsIn(autopilotSchema).find((entry) => entry.key === 'backup.command_timeout')!
    expect(settingsWith(key, value).services[0]!.commandMs).to.equal(COMMAND_MS)
  })

  for (const [key, timeOf] of [
    ['updates.start_timeout', startTimeoutOf],
    ['updates.watch', watchTimeOf],
  ] as const) {
    it(`the documented default of ${key} is the real one`, () => {
      const {value} = defaultsIn(autopilotSchema).find((entry) => entry.key === key)!
      expect(timeOf(settingsWith(key, value).services[0]!)).to.equal(timeOf(settingsWith().services[0]!))
      expect(timeOf(settingsWith(key, '7s').services[0]!)).to.equal(7000)
    })
  }

  it('the documented config.yaml defaults match the values that the client uses', () => {
    const documented = Object.fromEntries(defaultsIn(configurationSchema).map(({key, value}) => [key, value]))
    const {images} = settingsOf(
      {images: {own: {url: 'https://mirror.test/own.qcow2'}}},
      {file: 'config.yaml', home: '/root'},
    )
    expect(documented).to.include({
      'contexts.placement.memoryCeiling': PLACEMENT_POLICY.memoryCeiling * 100,
      'images.osType': images!['own']!.osType,
    })
  })
})
