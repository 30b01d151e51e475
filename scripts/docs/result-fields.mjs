/**
 * Generates src/cli/result-fields.json: the JSON fields of the list, show and create commands, from their result types.
 * The compiler needs too long for every build, so `npm run docs` runs this, and the file is committed.
 */

import fs from 'node:fs'
import path from 'node:path'
import {fileURLToPath} from 'node:url'
import ts from 'typescript'

const root = fileURLToPath(new URL('../..', import.meta.url))
const COMMANDS = path.join(root, 'src/commands')
/** The fields whose commands `jsonOutput` lists in `suggestions`. */
const ADVICE_FIELDS = new Set(['advice', 'fix', 'hint', 'next', 'nextSteps'])

/**
 * Returns the text of the file: the sorted top-level fields by command ID. Commands that compute a static
 * `resultFields` are left out. Throws if a result type has no fields, such as `object`.
 */
export function generatedResultFields() {
  const names = fs.readdirSync(COMMANDS, {recursive: true}).filter((name) => /\/(?:create|list|show)\.ts$/.test(name))
  const {options} = ts.getParsedCommandLineOfConfigFile(path.join(root, 'tsconfig.json'), {}, ts.sys)
  const files = names.map((name) => path.join(COMMANDS, name))
  const program = ts.createProgram(files, options)
  const checker = program.getTypeChecker()
  const lines = names.sort().flatMap((name) => {
    const module = checker.getSymbolAtLocation(program.getSourceFile(path.join(COMMANDS, name)))
    const commandClass = checker.getTypeOfSymbol(checker.tryGetMemberInModuleExports('default', module))
    if (commandClass.getProperty('resultFields') !== undefined) return []

    const fields = fieldsOf(checker, resultTypeOf(checker, commandClass))
    if (fields.length === 0) throw new Error(`${name}: give run() a precise return type, or declare resultType`)

    const id = name.replace(/\.ts$/, '').replaceAll('/', ':')
    return `  "${id}": ${JSON.stringify(fields)}`
  })
  return `{\n${lines.join(',\n')}\n}\n`
}

/** The type of the command's `resultType` property if it declares one, or else the type that `run()` resolves to. */
function resultTypeOf(checker, commandClass) {
  const command = commandClass.getConstructSignatures()[0].getReturnType()
  const declared = command.getProperty('resultType')
  if (declared !== undefined) return checker.getTypeOfSymbol(declared)

  const [run] = checker.getTypeOfSymbol(command.getProperty('run')).getCallSignatures()
  return checker.getAwaitedType(run.getReturnType())
}

/** The fields of an object, of the rows of a list, or of all members of a union. */
function fieldsOf(checker, type) {
  if (checker.isArrayType(type)) return fieldsOf(checker, checker.getTypeArguments(type)[0])
  if (type.isUnion()) return [...new Set(type.types.flatMap((member) => fieldsOf(checker, member)))].sort()
  // `--dry-run` and `--print-native` print a plan instead of the result.
  if (type.getProperty('dryRun') !== undefined || type.symbol?.name === 'NativeScript') return []

  const fields = type.getProperties().filter((property) => !isPlaceholder(property))
  const names = fields.map(({name}) => name)
  if (fields.some((field) => ADVICE_FIELDS.has(field.name) && holdsAdvice(checker, checker.getTypeOfSymbol(field)))) {
    names.push('suggestions')
  }

  return names.sort()
}

function holdsAdvice(checker, type) {
  if (checker.isArrayType(type)) return holdsAdvice(checker, checker.getTypeArguments(type)[0])
  return type.isUnion() ? type.types.some((member) => holdsAdvice(checker, member)) : type.symbol?.name === 'Advice'
}

/** The result of every change extends `TaskResult`. A change that starts a task declares these fields itself. */
function isPlaceholder({declarations = []}) {
  return declarations.length > 0 && declarations.every(({parent}) => parent.name?.text === 'TaskResult')
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  fs.writeFileSync(path.join(root, 'src/cli/result-fields.json'), generatedResultFields())
}
