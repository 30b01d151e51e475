import {expect} from 'chai'
import * as z from 'zod/mini'
import {violationsOf} from '../../../../src/config/format/violations.js'

const firmware = z.enum(['bios', 'uefi'])
const CASES: readonly (readonly [string, z.ZodMiniType, unknown, string])[] = [
  ['a wrong choice', firmware, 'ovmf', 'use one of bios, uefi'],
  ['a wrong choice in a union', z.union([z.boolean(), firmware]), 'ovmf', 'write true or false or bios or uefi'],
  ['a wrong choice in a list', z.union([firmware, z.array(firmware)]), ['ovmf'], 'use one of bios, uefi'],
  ['a wrong type in a union', z.union([z.string(), z.array(z.string())]), 1, 'write a string or a list'],
  ['a number that is too large', z.int().check(z.maximum(10)), 11, 'use 10 or less'],
  ['a string with a wrong format', z.string().check(z.regex(/^\//)), 'srv', 'see the reference for its format'],
]

describe('violationsOf', () => {
  for (const [title, schema, value, remedy] of CASES) {
    it(`explains ${title} without quoting the value`, () => {
      const [issue] = schema.safeParse(value).error!.issues
      const [violation] = violationsOf(issue!, value, {knownKeys: () => [], remedyAt: () => undefined})
      expect(violation).to.include({message: 'is not valid', remedy})
    })
  }
})
