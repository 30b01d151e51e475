/** The lint rules: the project's own by folder, and the general ones at the end. scripts/lint/rules.mjs has `house/*`. */

import {defineConfig, type OxlintOverride} from 'oxlint'

/** Packages that a folder must not import. Their types are allowed, unless `types` is set. */
interface ForbiddenPackages {
  readonly names: readonly string[]
  readonly types?: boolean
  readonly why: string
}

interface ImportRules {
  readonly imports: readonly string[]
  readonly not: readonly ForbiddenPackages[]
}

const noEnum = {message: 'Use a union of string literals.', selector: 'TSEnumDeclaration'}
const noDefault = {
  message: 'Export by name; only commands and hooks have a default export.',
  selector: 'ExportDefaultDeclaration',
}
const noBarrel = [
  {message: 'No barrels: import from the file that declares the name.', selector: 'ExportAllDeclaration'},
  {message: 'No barrels: import from the file that declares the name.', selector: 'ExportNamedDeclaration[source]'},
]
const noModuleState = [
  {
    message: 'No module-level state: pass it as a parameter.',
    selector: ':matches(Program, Program > ExportNamedDeclaration) > VariableDeclaration[kind="let"]',
  },
  {
    message: 'No module-level state: pass it as a parameter.',
    selector:
      ':matches(Program, Program > ExportNamedDeclaration) > VariableDeclaration > VariableDeclarator:matches(:not([id.typeAnnotation]), [id.typeAnnotation.typeAnnotation.typeName.name=/^(Weak)?(Map|Set)$/]) > NewExpression[callee.name=/^(Map|Set|WeakMap|WeakSet)$/][arguments.length=0]',
  },
]
const noTimeout = {
  message: 'Use withTimeLimit(): time asleep must not count towards a timeout.',
  selector: 'MemberExpression[object.name="AbortSignal"][property.name="timeout"]',
}
const noWallClockDeadline = {
  message: 'Use awakeTime(clock): time asleep must not count towards a deadline.',
  selector:
    ':matches(Property[key.name="deadline"], VariableDeclarator[id.name=/[dD]eadline$/], BinaryExpression:has(Identifier[name="deadline"])) CallExpression[callee.property.name="now"]',
}
const noPlainTable = {
  message: 'Use dictionary(): a plain object inherits keys such as "constructor".',
  selector:
    ':matches(Program, Program > ExportNamedDeclaration) > VariableDeclaration > VariableDeclarator[init.type="ObjectExpression"] > Identifier > TSTypeAnnotation > TSTypeReference[typeName.name="Readonly"] > TSTypeParameterInstantiation > TSTypeReference[typeName.name="Record"][typeArguments.params.0.type="TSStringKeyword"]',
}
const noLiteralSpread = {
  message: 'Write the properties out instead of spreading a literal.',
  selector: 'SpreadElement > :matches(ObjectExpression, ArrayExpression)',
}
const noResultAlias = {
  message: 'Write ResultAsync<T, Failure>: one type has one spelling.',
  selector: 'TSTypeAliasDeclaration[typeParameters] > TSTypeReference[typeName.name="ResultAsync"]',
}
// These two are keys in JSON output and stored records, which id-denylist would reject as well.
const noVagueVariable = {
  message: 'Name the variable after what it holds, such as mode or rollbackPoint.',
  selector:
    'Identifier[name=/^(manner|wayBack)$/]:not(MemberExpression > .property, Property > .key, TSPropertySignature > .key)',
}
const noMachineLanguage = {
  message: "Pass a locale such as 'en'. Otherwise the result depends on the machine's language.",
  selector: [
    "CallExpression[callee.property.name='localeCompare'][arguments.length=1]",
    'CallExpression[callee.property.name=/^toLocale/][arguments.length=0]',
  ].join(', '),
}
const outboxTable = '/\\b(from|into|join|table|update) outbox\\b|^outbox$/'
const noOutboxTable = {
  message: 'Only notifications/ and migrations use the outbox table. What is wrong now is in the ledger.',
  selector: `Literal[value=${outboxTable}], TemplateElement[value.raw=${outboxTable}]`,
}
const noTemporal = {
  message: "Use domain/time/zone.ts: a Node.js that is built with the system's ICU has no Temporal.",
  selector: 'Identifier[name=/^(Temporal|toTemporalInstant)$/]',
}
const house = [
  noTemporal,
  noEnum,
  ...noModuleState,
  noTimeout,
  noWallClockDeadline,
  noPlainTable,
  noLiteralSpread,
  noResultAlias,
  noVagueVariable,
  noMachineLanguage,
]

const files = ['fs', 'https', 'net', 'tls', 'child_process'].flatMap((name) => [name, `node:${name}`])
const slow = {
  names: ['http', 'node:http', 'process', 'node:process', 'undici'],
  why: 'It slows down startup and is not needed.',
}
const screen = {names: ['chalk', 'ora', '@inquirer/prompts'], types: true, why: 'Only src/cli may use the terminal.'}
const oclif = {names: ['@oclif/core'], types: true, why: 'Only commands and src/cli may use oclif.'}
const client = {
  names: ['proxmox-api'],
  types: true,
  why: 'Only src/proxmox and src/repositories may call the Proxmox API.',
}
const io = (why: string) => ({names: [...files, 'node:readline'], why})

/** For each layer: the lower layers that it may import, and the packages that it must not import. */
const LAYERS = {
  autopilot: {
    imports: ['services', 'repositories', 'config/network', 'config/process', 'config/replace-file.ts', 'domain'],
    not: [slow, screen, oclif, client],
  },
  cli: {imports: ['services', 'repositories', 'proxmox', 'config', 'schema', 'domain'], not: [slow]},
  commands: {
    imports: ['cli', 'services', 'domain'],
    not: [slow, screen, client, io('A command parses, calls one service and prints.')],
  },
  config: {imports: ['domain'], not: [slow, screen, oclif]},
  domain: {imports: [], not: [slow, screen, oclif, client, io('The domain does no I/O.')]},
  proxmox: {imports: ['config/network', 'domain'], not: [slow, screen, oclif]},
  repositories: {
    imports: ['proxmox', 'schema', 'domain'],
    not: [slow, screen, oclif, io('Repositories do I/O only through the connection.')],
  },
  schema: {imports: ['domain'], not: [slow, screen, oclif]},
  services: {
    imports: ['repositories', 'domain'],
    not: [slow, screen, oclif, client, io('Services do no I/O themselves: inject it as a dependency.')],
  },
  simulator: {imports: ['schema', 'domain'], not: [screen, oclif, client]},
} satisfies Record<string, ImportRules>

/** The topic folders of cli, services, repositories and domain. A file may import its own topic and earlier ones. */
const TOPICS = [
  ...['text', 'time', 'process', 'output', 'terminal', 'operation'],
  ...['access', 'all-contexts', 'lookup', 'task', 'shell', 'guest', 'node', 'storage', 'cluster', 'entry'],
  ...[
    'guest-config',
    'device',
    'placement',
    'file',
    'image',
    'create',
    'import',
    'template',
    'backup',
    'snapshot',
    'job',
    'restore-test',
    'audit',
    'backup-test',
    'cluster-power',
  ],
  ...['resource', 'role', 'history', 'migration', 'overview', 'top', 'doctor', 'completion', 'context', 'simulator'],
]

/** The folders of the autopilot. A file may import its own folder and earlier ones. */
const AUTOPILOT_FOLDERS = [
  'problems',
  'core',
  'notifications',
  'monitoring',
  'backup',
  'updates',
  'platforms',
  'destinations',
  'config',
  'restore',
  'server',
  'cli',
  'setup',
]

/** Returns the import rules for the files of a folder. `later` are the exceptions from `imports`. */
function importsOf(folder: string, {imports, not}: ImportRules, later: readonly string[] = []): OxlintOverride {
  return {files: [`src/${folder}/**/*.{ts,tsx}`], rules: {'house/imports': ['error', {imports, later, not}]}}
}

/** The folders of each layer that has topics. `hooks` contains the oclif hooks. */
const FOLDERS = {
  autopilot: AUTOPILOT_FOLDERS,
  cli: [...TOPICS, 'hooks'],
  domain: TOPICS,
  repositories: TOPICS,
  services: TOPICS,
}

const withConfig = {imports: ['config', ...LAYERS.autopilot.imports], not: LAYERS.autopilot.not}
const withTerminal = {imports: ['cli', ...withConfig.imports], not: [slow, client]}
const pure = (why: string) => ({imports: ['domain'], not: [...LAYERS.autopilot.not, io(why)]})

/** Autopilot folders whose allowed imports differ from the rest of the layer. A subfolder follows its parent. */
const AUTOPILOT_RULES: Record<string, ImportRules> = {
  // The ledger is part of the state, so it sits between the state's tables and the rest of core.
  problems: {imports: ['domain'], not: [...LAYERS.autopilot.not, io('The ledger sends nothing.')]},
  core: withConfig,
  'core/drivers': pure('Driver interfaces do no I/O.'),
  'core/settings': pure('Settings are plain values and do no I/O.'),
  'core/state': {imports: ['config/process', 'domain'], not: LAYERS.autopilot.not},
  'backup/catalog': pure('The rules of the catalog do no I/O.'),
  'backup/changes': pure('Comparisons of backups do no I/O.'),
  'platforms/esxi': withConfig,
  config: withConfig,
  restore: withConfig,
  server: withConfig,
  'server/dashboard': {imports: ['config', 'domain'], not: LAYERS.autopilot.not},
  cli: withTerminal,
  setup: withTerminal,
}

function autopilotImportsOf(folder: string): OxlintOverride {
  const {imports, not} = AUTOPILOT_RULES[folder] ?? LAYERS.autopilot
  const later = AUTOPILOT_FOLDERS.slice(AUTOPILOT_FOLDERS.indexOf(folder.split('/')[0]!) + 1)
  const below = folder === 'problems' ? ['core/autopilot.ts', 'core/programs', 'core/runs', ...later.slice(1)] : later
  const outboxTables = folder === 'notifications' ? [] : ['notifications/records.ts']
  const forbidden = [...below, ...outboxTables, ...(folder === 'cli' ? [] : ['wiring.ts'])]
  return importsOf(
    `autopilot/${folder}`,
    {imports: ['autopilot', ...imports], not},
    forbidden.map((name) => `autopilot/${name}`),
  )
}

const architecture = Object.entries(LAYERS).flatMap(([layer, {imports, not}]) => {
  const rules = {imports: [layer, ...imports], not}
  if (layer === 'autopilot') {
    const folders = new Set([...AUTOPILOT_FOLDERS, ...Object.keys(AUTOPILOT_RULES)])
    return [importsOf(layer, rules), ...[...folders].map((folder) => autopilotImportsOf(folder))]
  }

  const topics = layer in FOLDERS ? TOPICS.map((topic) => `${layer}/${topic}`) : []
  return [importsOf(layer, rules), ...topics.map((topic, at) => importsOf(topic, rules, topics.slice(at + 1)))]
})

/** If several entries set a rule for a file, the last one counts. */
const overrides: OxlintOverride[] = [
  {
    files: ['{src,test,scripts}/**/*.{ts,tsx,js,mjs,cjs}'],
    rules: {'house/blank-lines': 'error', 'house/no-using-in-steps': 'error'},
  },
  // These files contain mistakes on purpose.
  {files: ['test/fixtures/**'], rules: {'house/blank-lines': 'off'}},
  {
    files: ['src/**/*.{ts,tsx}'],
    rules: {
      'house/file-names': [
        'error',
        {...Object.fromEntries(Object.keys(LAYERS).map((layer) => [layer, null])), ...FOLDERS},
      ],
      'house/no-command-in-text': 'error',
      'house/no-cycles': 'error',
      'house/no-long-script': 'error',
      'house/no-message-matching': 'error',
      complexity: ['error', 42],
      'no-console': 'error',
      'no-restricted-globals': [
        'error',
        {message: 'Use the injected runtime; only src/cli may read `process`.', name: 'process'},
      ],
      'house/restricted-syntax': ['error', ...house, ...noBarrel, noDefault, noOutboxTable],
    },
  },
  {
    files: ['src/autopilot/notifications/records.ts', 'src/autopilot/core/state/{schema.ts,migrations/*.ts}'],
    rules: {'house/restricted-syntax': ['error', ...house, ...noBarrel, noDefault]},
  },
  {
    files: [
      'src/cli/**/*.ts',
      'src/simulator/main.ts',
      'src/autopilot/{cli,setup}/**/*.ts',
      'src/autopilot/core/state/sqlite.ts',
    ],
    rules: {'no-restricted-globals': 'off'},
  },
  {
    files: ['src/cli/hooks/**/*.ts', 'src/domain/shell/script-files.d.ts'],
    rules: {'house/restricted-syntax': ['error', ...house, ...noBarrel]},
  },
  {
    files: ['src/commands/**/*.ts'],
    rules: {
      'house/restricted-syntax': [
        'error',
        ...house,
        ...noBarrel,
        noOutboxTable,
        {
          message: 'Commands get failures as Result values: unwrap them instead of using try.',
          selector: 'TryStatement',
        },
      ],
    },
  },
  {
    files: ['src/{cli,commands,autopilot/cli}/**/*.ts'],
    rules: {'house/no-double-cast': 'error'},
  },
  {
    files: ['src/{cli,commands,autopilot/cli,autopilot/setup}/**/*.ts'],
    rules: {'house/no-vague-result': 'error'},
  },
  {
    // Help, the tag itself, and a program that runs on other hosts.
    files: [
      'src/cli/help*.ts',
      'src/{autopilot/config,config/format}/schema.ts',
      'src/domain/text/advice.ts',
      'src/autopilot/setup/deploy/gate/program.ts',
    ],
    rules: {'house/no-command-in-text': 'off'},
  },
  {
    files: [
      // The errors of Proxmox VE.
      'src/repositories/**/*.ts',
      // One file for each program or library.
      'src/autopilot/core/programs/{docker,gate,restic,sudo}-messages.ts',
      'src/autopilot/platforms/databases/database-messages.ts',
      'src/autopilot/platforms/files/tar-messages.ts',
      'src/autopilot/platforms/libvirt/libvirt-messages.ts',
      'src/cli/oclif-messages.ts',
      'src/cli/output/jq-messages.ts',
      'src/domain/shell/{ssh,system}-messages.ts',
      'src/proxmox/console/ws-messages.ts',
      'src/services/backup/sha256sum-messages.ts',
      // Our own sentences in stored records.
      'src/autopilot/core/settings/stored-messages.ts',
    ],
    rules: {'house/no-message-matching': 'off'},
  },
  {
    // These scripts are generated for four shells, and run as the user.
    files: ['src/cli/completion/**/*.ts'],
    rules: {'house/no-long-script': 'off'},
  },
  {
    files: ['test/**/*.ts'],
    rules: {
      'no-restricted-properties': [
        'error',
        {property: '_unsafeUnwrap', message: 'Use expectOk from test/helpers/result.ts, which shows the failure.'},
        {property: '_unsafeUnwrapErr', message: 'Use expectErr from test/helpers/result.ts, which shows the value.'},
      ],
    },
  },
  ...architecture,
  importsOf(
    'commands/autopilot',
    {
      imports: ['commands', 'autopilot', ...LAYERS.commands.imports],
      not: LAYERS.commands.not,
    },
    ['autopilot/notifications/records.ts'],
  ),
  {
    // These must know which services the autopilot's config file has, and what it waives.
    ...importsOf('commands', {
      ...LAYERS.commands,
      imports: ['commands', 'autopilot/cli/audit-waivers.ts', ...LAYERS.commands.imports],
    }),
    files: ['src/commands/doctor.ts', 'src/commands/proxmox/backup/{audit,run}.ts'],
  },
  importsOf('commands/simulator', {
    imports: ['commands', 'simulator', ...LAYERS.commands.imports],
    not: LAYERS.commands.not,
  }),
  {
    files: ['src/simulator/index.ts'],
    rules: {'house/restricted-syntax': ['error', ...house, noDefault]},
  },
]

export default defineConfig({
  jsPlugins: ['./scripts/lint/rules.mjs'],
  options: {reportUnusedDisableDirectives: 'error'},
  plugins: ['typescript'],
  ignorePatterns: ['dist', 'coverage', '.build-*', 'src/schema/data'],
  rules: {
    curly: ['error', 'multi-line', 'consistent'],
    eqeqeq: 'error',
    'id-denylist': ['error', 'look', 'meddle', 'there'],
    'no-constant-binary-expression': 'off',
    'no-constant-condition': ['error', {checkLoops: false}],
    'no-control-regex': 'off',
    'no-duplicate-imports': 'error',
    'no-unused-expressions': 'off',
    'no-unused-private-class-members': 'off',
    'no-unused-vars': ['error', {argsIgnorePattern: '^_', varsIgnorePattern: '^_'}],
    'no-var': 'error',
    'object-shorthand': 'error',
    'prefer-const': 'error',
    'typescript/await-thenable': 'error',
    'typescript/ban-ts-comment': 'error',
    'typescript/consistent-type-imports': ['error', {disallowTypeAnnotations: false, fixStyle: 'inline-type-imports'}],
    'typescript/no-base-to-string': 'off',
    'typescript/no-explicit-any': 'error',
    'typescript/no-floating-promises': 'error',
    'typescript/no-meaningless-void-operator': 'off',
    'typescript/no-misused-promises': ['error', {checksVoidReturn: {arguments: false}}],
    'typescript/no-misused-spread': 'off',
    'typescript/no-redundant-type-constituents': 'off',
    'typescript/no-useless-default-assignment': 'off',
    'typescript/only-throw-error': 'error',
    'typescript/require-array-sort-compare': 'off',
    'typescript/restrict-template-expressions': 'off',
    'typescript/switch-exhaustiveness-check': ['error', {considerDefaultExhaustiveForUnions: true}],
    'typescript/unbound-method': 'off',
  },
  overrides,
})
