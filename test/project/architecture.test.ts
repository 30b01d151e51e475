import fs from 'node:fs'
import path from 'node:path'
import {fileURLToPath} from 'node:url'
import {expect} from 'chai'
import {ESLint, type Linter} from 'eslint'

/** The rules of ARCHITECTURE.md, each broken on purpose in a file that exists only here. */
const BROKEN: ReadonlyArray<{
  readonly what: string
  readonly file: string
  readonly code: string
  readonly rule: string
}> = [
  {
    what: 'a command imports a repository',
    file: 'src/commands/x.ts',
    code: "import '../repositories/x.js';",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'the client imports the autopilot',
    file: 'src/cli/task/x.ts',
    code: "await import('../../autopilot/server/x.js');",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'a folder of the autopilot imports a later one',
    file: 'src/autopilot/backup/x.ts',
    code: "import type {X} from '../platforms/x.js';",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'a folder of the autopilot imports the composition root',
    file: 'src/autopilot/backup/x.ts',
    code: "import {WIRING} from '../wiring.js';",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'a topic imports a later one',
    file: 'src/services/guest/x.ts',
    code: "import '../backup/x.js';",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'the domain touches the disk',
    file: 'src/domain/x.ts',
    code: "import fs from 'node:fs';",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'a service reads the process',
    file: 'src/services/x.ts',
    code: 'export const x = () => process.env;',
    rule: 'no-restricted-globals',
  },
  {what: 'a service prints', file: 'src/services/x.ts', code: "console.log('x');", rule: 'no-console'},
  {what: 'a double cast', file: 'src/commands/x.ts', code: 'f(x as unknown as Y)', rule: 'house/no-double-cast'},
  {
    what: 'a double cast with an empty reason',
    file: 'src/cli/x.ts',
    code: '// Cast:\nf(x as unknown as Y)',
    rule: 'house/no-double-cast',
  },
  ...['object', 'unknown', 'readonly object[]', 'Record<string, unknown>', 'Guest | {}', 'Results<object>'].map(
    (type) => ({
      what: `run() returns ${type}`,
      file: 'src/commands/x.ts',
      code: `export default class X { async run(): Promise<${type}> {} }`,
      rule: 'house/no-vague-result',
    }),
  ),
  {
    what: 'a command line in a message',
    file: 'src/domain/x.ts',
    code: "f('See: homelab doctor')",
    rule: 'house/no-command-in-text',
  },
  {
    what: 'a command line that is assembled as text',
    file: 'src/domain/x.ts',
    code: 'f(`See: homelab ${topic} list`)',
    rule: 'house/no-command-in-text',
  },
  {
    what: 'a long script in a string',
    file: 'src/domain/x.ts',
    code: 'f(`for path; do\n  a\n  ${b}\n  c\n  d\ndone`)',
    rule: 'house/no-long-script',
  },
  {
    what: 'a long script that is joined from lines',
    file: 'src/domain/x.ts',
    code: String.raw`f(['cd / || exit', 'a', b, 'c', 'd', 'e'].join('\n'))`,
    rule: 'house/no-long-script',
  },
  ...[
    "f(failed.message.endsWith(' does not exist'))",
    'f(/locked/.test(result.error.message))',
    "f(({message}) => message.replace(PREFIX, ''))",
    "const {message: said} = failed; f(said.toLowerCase().includes('full'))",
    "f(failed.message === 'no backup was found')",
    'f(failed.message.slice(12))',
    "f(errorOutput(failed).startsWith('Fatal'))",
    'f(DENIED.exec(ended.stderr))',
    "f(firstLineOf(failed.message).startsWith('no backup'))",
  ].map((code) => ({
    what: `a decision by a message: ${code}`,
    file: 'src/services/x.ts',
    code,
    rule: 'house/no-message-matching',
  })),
  {what: 'a literal spread', file: 'src/domain/x.ts', code: 'f({...{a: 1}})', rule: 'no-restricted-syntax'},
  {
    what: 'an alias of ResultAsync',
    file: 'src/domain/x.ts',
    code: 'type Async<T> = ResultAsync<T, Failure>',
    rule: 'no-restricted-syntax',
  },
  {
    what: 'a name in camel case',
    file: 'src/domain/guestName.ts',
    code: 'export const x = 1;',
    rule: 'house/file-names',
  },
]

const ALLOWED: ReadonlyArray<{readonly what: string; readonly file: string; readonly code: string}> = [
  {what: 'a limit on the length of a message', file: 'src/services/x.ts', code: 'f(message.slice(0, MAX_LENGTH))'},
  {
    what: 'a double cast with a reason',
    file: 'src/cli/x.ts',
    code: '// Cast: the library has wrong types.\nf(x as unknown as Y)',
  },
  {what: 'a repository matches a message', file: 'src/repositories/x.ts', code: 'f(/locked/.test(failed.message))'},
  {what: 'a path is replaced in a message', file: 'src/services/x.ts', code: 'f(failed.message.replace(path, label))'},
  {what: 'a script of five lines', file: 'src/domain/x.ts', code: 'f(`for path; do\n  a\n  b\n  c\ndone`)'},
  {
    what: 'a command uses cli, services and the domain',
    file: 'src/commands/x.ts',
    code: "import '../cli/x.js';\nimport '../services/x.js';\nimport '../domain/x.js';",
  },
]

const root = fileURLToPath(new URL('../..', import.meta.url))

describe('architecture', function () {
  // Types are not needed here, and files that do not exist have none.
  const untyped: Linter.Config = {
    files: ['**/*.{ts,tsx}'],
    languageOptions: {parserOptions: {projectService: false}},
    rules: {
      '@typescript-eslint/await-thenable': 'off',
      '@typescript-eslint/no-floating-promises': 'off',
      '@typescript-eslint/no-misused-promises': 'off',
      '@typescript-eslint/only-throw-error': 'off',
      '@typescript-eslint/switch-exhaustiveness-check': 'off',
    },
  }
  const eslint = new ESLint({cwd: root, overrideConfig: untyped})

  async function rulesBrokenBy(file: string, code: string): Promise<string[]> {
    const [result] = await eslint.lintText(`${code}\n`, {filePath: path.join(root, file)})
    const errors = result?.messages.filter((message) => message.severity === 2) ?? []
    expect(errors.filter((message) => message.fatal)).to.deep.equal([])
    return errors.map((message) => message.ruleId ?? '')
  }

  for (const {what, file, code, rule} of BROKEN) {
    it(`refuses: ${what}`, async () => {
      expect(await rulesBrokenBy(file, code)).to.include(rule)
    })
  }

  for (const {what, file, code} of ALLOWED) {
    it(`allows: ${what}`, async () => {
      expect(await rulesBrokenBy(file, code)).to.deep.equal([])
    })
  }

  it('refuses an import cycle', async () => {
    const domain = path.join(root, 'src/domain')
    const importer = fs
      .readdirSync(domain, {encoding: 'utf8', recursive: true})
      .find(
        (name) =>
          /^[\w-]+\/.*\.ts$/.test(name) && /'\.\.\/failure\.js'/.test(fs.readFileSync(path.join(domain, name), 'utf8')),
      )
    expect(importer, 'no file of the domain imports failure.ts').to.be.a('string')
    const code = `import './${importer!.replace(/\.ts$/, '.js')}';`
    const file = 'src/domain/failure.ts'
    expect(await rulesBrokenBy(file, code)).to.include('house/no-cycles')
  })
})
