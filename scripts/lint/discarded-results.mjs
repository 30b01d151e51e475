/**
 * Fails if a statement or a `void` drops a `Result`, and with it a failure. Also fails if `Advice` becomes a string by
 * accident, which drops the context of its commands. Checks the given files, or all of src.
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
function holds(name, type, seen = new Set()) {
  if (seen.has(type)) return false

  seen.add(type)
  const value = checker.getAwaitedType(type) ?? type
  return value.getSymbol()?.name === name || partsOf(value).some((part) => holds(name, part, seen))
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

/** The expressions that a node converts to a string. */
function stringifiedBy(node) {
  if (ts.isTemplateSpan(node) && !ts.isTaggedTemplateExpression(node.parent.parent)) return [node.expression]
  if (ts.isPropertyAccessExpression(node) && node.name.text === 'join') return [node.expression]
  if (ts.isJsxExpression(node) && !ts.isJsxAttribute(node.parent) && node.expression) return [node.expression]

  const isSum = ts.isBinaryExpression(node) && ['+', '+='].includes(node.operatorToken.getText())
  return isSum ? [node.left, node.right] : []
}

function report(node, message) {
  const source = node.getSourceFile()
  const {line} = source.getLineAndCharacterOfPosition(node.getStart())
  console.error(`ERROR: ${path.relative('.', source.fileName)}:${line + 1}: ${message}`)
  process.exitCode = 1
}

function check(node) {
  const dropsValue = (ts.isExpressionStatement(node) || ts.isVoidExpression(node)) && !isAssignment(node.expression)
  if (dropsValue && holds('Err', checker.getTypeAtLocation(node.expression))) {
    report(node, 'handle this Result, or pass it to ignoreFailure with the reason')
  }

  if (stringifiedBy(node).some((part) => holds('Advice', checker.getTypeAtLocation(part)))) {
    report(node, 'this turns advice into a string: use prose or joinProse, or String() if that is intended')
  }

  ts.forEachChild(node, check)
}

for (const file of files) check(program.getSourceFile(file))
