/**
 * Fails if a statement or a `void` drops a `Result`, and with it a failure. Checks the given files, or all of src.
 * This is no ESLint rule, because ESLint runs without type information, which keeps it fast on single files.
 */
import path from 'node:path'
import ts from 'typescript'

const {fileNames, options} = ts.getParsedCommandLineOfConfigFile(path.resolve('tsconfig.json'), {}, ts.sys)
const sources = fileNames.map((file) => path.relative('.', file)).filter((file) => file.startsWith('src'))
const files = process.argv.length > 2 ? process.argv.slice(2) : sources
const program = ts.createProgram(files, options)
const checker = program.getTypeChecker()

/** `seen` ends the search in recursive types, such as that of JSON values. */
function holdsResult(type, seen = new Set()) {
  if (seen.has(type)) return false
  seen.add(type)
  const value = checker.getAwaitedType(type) ?? type
  return value.getSymbol()?.name === 'Err' || partsOf(value).some((part) => holdsResult(part, seen))
}

function partsOf(type) {
  if (type.isUnion()) return type.types
  return checker.isArrayType(type) || checker.isTupleType(type) ? checker.getTypeArguments(type) : []
}

function isAssignment(node) {
  if (ts.isParenthesizedExpression(node)) return isAssignment(node.expression)
  if (!ts.isBinaryExpression(node)) return false
  const {kind} = node.operatorToken
  return kind >= ts.SyntaxKind.FirstAssignment && kind <= ts.SyntaxKind.LastAssignment
}

function check(node) {
  const dropsValue = (ts.isExpressionStatement(node) || ts.isVoidExpression(node)) && !isAssignment(node.expression)
  if (dropsValue && holdsResult(checker.getTypeAtLocation(node.expression))) {
    const source = node.getSourceFile()
    const {line} = source.getLineAndCharacterOfPosition(node.getStart())
    const place = `${path.relative('.', source.fileName)}:${line + 1}`
    console.error(`ERROR: ${place}: handle this Result, or pass it to ignoreFailure with the reason`)
    process.exitCode = 1
  }

  ts.forEachChild(node, check)
}

for (const file of files) check(program.getSourceFile(file))
