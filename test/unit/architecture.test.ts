import {expect} from 'chai'
import {ESLint, type Linter} from 'eslint'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {fileURLToPath} from 'node:url'

/** The rules of ARCHITECTURE.md, each broken on purpose in a file that exists only here. */
const BROKEN: ReadonlyArray<{
  readonly what: string
  readonly file: string
  readonly code: string
  readonly rule: string
}> = [
  {
    what: 'a lookup table has a prototype',
    file: 'src/domain/x.ts',
    code: 'export const SIZES: Readonly<Record<string, number>> = {small: 1};',
    rule: 'no-restricted-syntax',
  },
  {
    what: 'a command imports a repository',
    file: 'src/commands/x.ts',
    code: "import '../repositories/x.js';",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'a command imports the connection',
    file: 'src/commands/x.ts',
    code: "import '../proxmox/x.js';",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'a command imports the configuration',
    file: 'src/commands/x.ts',
    code: "import '../config/x.js';",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'a command imports the simulator',
    file: 'src/commands/proxmox/x.ts',
    code: "import '../../simulator/x.js';",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'a service imports a command',
    file: 'src/services/x.ts',
    code: "import '../commands/x.js';",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'a service imports the output',
    file: 'src/services/x.ts',
    code: "import type {X} from '../cli/x.js';",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'the client imports the autopilot',
    file: 'src/cli/task/x.ts',
    code: "await import('../../autopilot/dashboard/x.js');",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'another command imports the autopilot',
    file: 'src/commands/proxmox/x.ts',
    code: "import '../../autopilot/cli/x.js';",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'the autopilot imports a command',
    file: 'src/autopilot/cli/x.ts',
    code: "import '../../commands/x.js';",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'a room of the autopilot imports a later one',
    file: 'src/autopilot/jobs/x.ts',
    code: "import type {X} from '../restore-tests/x.js';",
    rule: 'boundaries/dependencies',
  },
  ...['catalog', 'jobs'].flatMap((core) =>
    ['sources', 'hypervisors', 'services', 'destinations'].map((drivers) => ({
      what: `${core}/ imports a driver from ${drivers}/`,
      file: `src/autopilot/${core}/x.ts`,
      code: `import type {X} from '../${drivers}/x.js';`,
      rule: 'boundaries/dependencies',
    })),
  ),
  {
    what: 'a backup of the autopilot prints',
    file: 'src/autopilot/jobs/x.ts',
    code: "import '../../cli/x.js';",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'the dashboard imports a repository',
    file: 'src/autopilot/dashboard/x.tsx',
    code: "import '../../repositories/x.js';",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'the settings of the autopilot read files',
    file: 'src/autopilot/settings/x.ts',
    code: "import fs from 'node:fs';",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'a repository imports a service',
    file: 'src/repositories/x.ts',
    code: "import '../services/x.js';",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'the connection imports a repository',
    file: 'src/proxmox/x.ts',
    code: "import '../repositories/x.js';",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'the domain imports a service',
    file: 'src/domain/x.ts',
    code: "import type {X} from '../services/x.js';",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'the domain imports the schema',
    file: 'src/domain/x.ts',
    code: "await import('../schema/x.js');",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'a layer re-exports from above',
    file: 'src/proxmox/x.ts',
    code: "export {x} from '../cli/x.js';",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'the product imports the simulator',
    file: 'src/cli/x.ts',
    code: "await import('../simulator/x.js');",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'the simulator imports the client',
    file: 'src/simulator/x.ts',
    code: "import '../proxmox/x.js';",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'a layer names a type from above',
    file: 'src/services/x.ts',
    code: "export type X = import('../cli/x.js').X;",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'a topic imports a later one',
    file: 'src/services/guest/x.ts',
    code: "import '../backup/x.js';",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'the sources import a test',
    file: 'src/services/x.ts',
    code: "import '../../test/x.js';",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'a command imports proxmox-api',
    file: 'src/commands/x.ts',
    code: "import {proxmoxApi} from 'proxmox-api';",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'a command reads files',
    file: 'src/commands/x.ts',
    code: "import fs from 'node:fs';",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'a command reads files later',
    file: 'src/commands/x.ts',
    code: "await import('node:fs/promises');",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'a command speaks HTTPS',
    file: 'src/commands/x.ts',
    code: "import https from 'node:https';",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'a command colours by hand',
    file: 'src/commands/x.ts',
    code: "import chalk from 'chalk';",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'a command spins by hand',
    file: 'src/commands/x.ts',
    code: "const {default: ora} = await import('ora');",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'a service knows oclif',
    file: 'src/services/x.ts',
    code: "import type {Config} from '@oclif/core';",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'a service knows proxmox-api',
    file: 'src/services/x.ts',
    code: "import {proxmoxApi} from 'proxmox-api';",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'the domain touches the disk',
    file: 'src/domain/x.ts',
    code: "import fs from 'node:fs';",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'the simulator uses the client',
    file: 'src/simulator/x.ts',
    code: "import {proxmoxApi} from 'proxmox-api';",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'anything loads node:http',
    file: 'src/proxmox/x.ts',
    code: "import http from 'node:http';",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'anything loads node:process',
    file: 'src/cli/x.ts',
    code: "import process from 'node:process';",
    rule: 'boundaries/dependencies',
  },
  {
    what: 'a service reads the process',
    file: 'src/services/x.ts',
    code: 'export const x = () => process.env;',
    rule: 'no-restricted-globals',
  },
  {
    what: 'a command reads the process',
    file: 'src/commands/x.ts',
    code: 'export const x = () => process.argv;',
    rule: 'no-restricted-globals',
  },
  {what: 'a service prints', file: 'src/services/x.ts', code: "console.log('x');", rule: 'no-console'},
  {what: 'a default export', file: 'src/services/x.ts', code: 'export default class {}', rule: 'no-restricted-syntax'},
  {what: 'an enum', file: 'src/domain/x.ts', code: 'export enum X {A}', rule: 'no-restricted-syntax'},
  {what: 'an enum in a command', file: 'src/commands/x.ts', code: 'export enum X {A}', rule: 'no-restricted-syntax'},
  {what: 'a literal spread', file: 'src/domain/x.ts', code: 'f({...{a: 1}})', rule: 'no-restricted-syntax'},
  {what: 'a barrel', file: 'src/domain/x.ts', code: "export * from './failure.js';", rule: 'no-restricted-syntax'},
  {what: 'a variable of the module', file: 'src/proxmox/x.ts', code: 'export let x = 1;', rule: 'no-restricted-syntax'},
  {
    what: 'a cache of the module',
    file: 'src/services/x.ts',
    code: 'export const x = new Map<string, string>();',
    rule: 'no-restricted-syntax',
  },
  {
    what: 'a time limit that can be forgotten',
    file: 'src/autopilot/checks/x.ts',
    code: 'export const x = () => AbortSignal.timeout(1000);',
    rule: 'no-restricted-syntax',
  },
  {what: 'a command catches', file: 'src/commands/x.ts', code: 'try {} catch {}', rule: 'no-restricted-syntax'},
  {
    what: 'a command of 121 lines',
    file: 'src/commands/x.ts',
    code: 'export const x = [\n' + '1,\n'.repeat(120) + '];',
    rule: 'max-lines',
  },
  {
    what: 'a name in camel case',
    file: 'src/domain/guestName.ts',
    code: 'export const x = 1;',
    rule: 'house/file-names',
  },
  {
    what: 'a folder of helpers',
    file: 'src/services/helpers/x.ts',
    code: 'export const x = 1;',
    rule: 'house/file-names',
  },
  {
    what: 'a room that the autopilot does not have',
    file: 'src/autopilot/helpers/x.ts',
    code: 'export const x = 1;',
    rule: 'house/file-names',
  },
  {what: 'a folder of utils', file: 'src/utils/x.ts', code: 'export const x = 1;', rule: 'house/file-names'},
  {what: 'a new layer', file: 'src/managers/x.ts', code: 'export const x = 1;', rule: 'house/file-names'},
  {what: 'an index.ts', file: 'src/domain/index.ts', code: 'export const x = 1;', rule: 'house/file-names'},
]

const ALLOWED: ReadonlyArray<{readonly what: string; readonly file: string; readonly code: string}> = [
  {
    what: 'a command uses cli, services and the domain',
    file: 'src/commands/x.ts',
    code: "import '../cli/x.js';\nimport '../services/x.js';\nimport '../domain/x.js';",
  },
  {
    what: 'a command of the simulator starts it',
    file: 'src/commands/simulator/x.ts',
    code: "await import('../../simulator/x.js');",
  },
  {
    what: 'the autopilot starts its dashboard, and uses what all commands share',
    file: 'src/autopilot/cli/init/x.ts',
    code: "import '../../../cli/x.js';\nawait import('../../dashboard/x.js');",
  },
  {what: 'a job imports the catalog', file: 'src/autopilot/jobs/backup.ts', code: "import '../catalog/x.js';"},
  {what: 'a command is the default export', file: 'src/commands/x.ts', code: 'export default class X {}'},
  {
    what: 'a topic imports an earlier one, and any of a layer below',
    file: 'src/services/template/x.ts',
    code: "import '../guest/x.js';\nimport '../../repositories/migration/x.js';",
  },
  {what: 'a service asks a repository', file: 'src/services/x.ts', code: "import '../repositories/x.js';"},
  {
    what: 'cli puts everything together',
    file: 'src/cli/x.ts',
    code: "import '../config/x.js';\nimport '../proxmox/x.js';\nexport const x = () => process.env;",
  },
  {what: 'the simulator has one public entry', file: 'src/simulator/index.ts', code: "export {x} from './x.js';"},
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

  it('refuses the 21st file of a folder, and not the 20th', async () => {
    const cwd = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-lint-'))
    try {
      const folder = path.join(cwd, 'src/services/guest')
      fs.mkdirSync(folder, {recursive: true})
      for (let n = 1; n < 20; n++) fs.writeFileSync(path.join(folder, `f${n}.ts`), '')
      const eslint = new ESLint({cwd, overrideConfig: untyped, overrideConfigFile: path.join(root, 'eslint.config.js')})
      const rules = async (): Promise<unknown> => {
        const [result] = await eslint.lintText('export const x = 1\n', {filePath: path.join(folder, 'x.ts')})
        return result?.messages.map(({ruleId}) => ruleId)
      }

      expect(await rules()).to.deep.equal([])
      fs.writeFileSync(path.join(folder, 'f20.ts'), '')
      expect(await rules()).to.deep.equal(['house/folder-size'])
    } finally {
      fs.rmSync(cwd, {recursive: true, force: true, maxRetries: 10})
    }
  })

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
