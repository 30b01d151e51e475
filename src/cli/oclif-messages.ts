/** Interprets the errors of oclif's parser. They can quote the values of flags, which may be secrets. */

import {oneLine} from '../domain/text/lines.js'

interface InvalidOption {
  /** The flag's name without dashes. */
  readonly flag: string
  readonly value: string
  /** The allowed values, separated by commas. */
  readonly options: string
}

/** Reads a `FlagInvalidOptionError`. */
export function invalidFlagOption(error: Error): InvalidOption {
  const pattern = /^Expected --(\S+?)=([\s\S]*) to be one of: (.*)$/
  const [, flag = '', value = '', options = ''] = pattern.exec(plainText(error)) ?? []
  return {flag, value, options}
}

/** Reads an `ArgInvalidOptionError`. */
export function invalidArgumentOption(error: Error): Omit<InvalidOption, 'flag'> {
  const [, value = '', options = ''] = /^Expected ([\s\S]*) to be one of: (.*)$/.exec(plainText(error)) ?? []
  return {value, options}
}

/** Returns the rules between flags that a command line breaks, on one line and without the values of the flags. */
export function brokenFlagRules(error: Error): string {
  const reasons = plainText(error)
    .replace(/^The following errors? occurred:\s*/, '')
    .replaceAll(/(--[\w-]+)=[\s\S]*?(?= cannot also be provided when using )/g, '$1')
    .replaceAll(/(--[\w-]+)=\S*/g, '$1')
  return oneLine(reasons, '; ').replaceAll(/Missing required flag (?:--)?(\w[\w-]*)/g, 'missing --$1')
}

/** Returns the text of any other error of the parser. */
export function parserErrorText(error: Error): string {
  return plainText(error).replace(/^Flag (--\S+)/, '$1')
}

function plainText({message}: Error): string {
  return message
    .replaceAll(/\u001B\[[\d;]*m/g, '')
    .replace(/\nSee more help with --help$/, '')
    .trim()
}
