/** The kinds of setting, and how each is parsed from a variable and from a flag. Parsers throw `BadSetting`. */
import { splitList } from '../../base/options/checks.js'
import { BadSetting } from './bad-setting.js'

export interface Setting<T> {
  readonly help: string
  /** The flag's argument as `--help` shows it. A switch has none. */
  readonly argument?: string
  /** The setting is on by default, so its flag starts with `--no-`. */
  readonly isNegated?: boolean
  /** The values of a repeated flag add up. */
  readonly isRepeatable?: boolean
  readonly choices?: readonly string[]
  parseVariable(text: string): T
  /** `before` is the value so far, if the flag is repeated. Without this parser, the text is the value. */
  parseFlag?(text: string, before: T | undefined): T
}

export type SettingTable = Readonly<Record<string, Setting<unknown>>>

export type ValuesOf<Table extends SettingTable> = {
  readonly [Name in keyof Table]?: NonNullable<ReturnType<Table[Name]['parseVariable']>>
}

export function variableOf(name: string): string {
  return `SKEIN_${name.replace(/[A-Z]/g, '_$&').toUpperCase()}`
}

export function flagOf(name: string, { isNegated }: Setting<unknown>): string {
  return `--${isNegated ? 'no-' : ''}${name.replace(/[A-Z]/g, '-$&').toLowerCase()}`
}

export function parsed<T>(argument: string, help: string, parse: (text: string) => T): Setting<T> {
  return { argument, help, parseVariable: parse, parseFlag: (value) => parse(value) }
}

export const text = (argument: string, help: string) => parsed(argument, help, String)
export const count = (help: string) => parsed('<n>', help, parseWhole)
export const duration = (help: string) => parsed('<ms>', help, parseWhole)
export const offByDefault = (help: string): Setting<boolean> => ({ help, parseVariable: parseBoolean })
export const onByDefault = (help: string): Setting<boolean> => ({ ...offByDefault(help), isNegated: true })

/**
 * A comma-separated list. A variable drops empty items. A flag keeps them, so that option validation reports
 * them.
 */
export function list(
  help: string,
  parseVariable: (text: string) => readonly string[] = splitList,
): Setting<readonly string[]> {
  return { argument: '<list>', help, parseVariable, parseFlag: items }
}

export function choice<const T extends string>(
  argument: string,
  help: string,
  choices: readonly T[],
): Setting<T> {
  const parseVariable = (value: string) => {
    if (!choices.includes(value as T)) throw new BadSetting(`expected one of ${choices.join(', ')}`)
    return value as T
  }
  return { argument, help, choices, parseVariable }
}

export const items = (value: string) => value.split(',').map((item) => item.trim())
export const nonEmptyItems = (value: string) => items(value).filter((item) => item !== '')

export const BOOLEANS = new Map([
  ['true', true],
  ['1', true],
  ['false', false],
  ['0', false],
])

function parseBoolean(text: string): boolean {
  const value = BOOLEANS.get(text.toLowerCase())
  if (value === undefined) throw new BadSetting('expected true, false, 1 or 0')
  return value
}

export function parseWhole(text: string): number {
  if (!/^\d{1,9}$/.test(text)) throw new BadSetting('expected a whole number from 0 to 999999999')
  return Number(text)
}

export function parsePair(text: string): Readonly<Record<string, string>> {
  const at = text.indexOf('=')
  if (at < 1) throw new BadSetting('expected key=value')
  return { [text.slice(0, at)]: text.slice(at + 1) }
}

/** Omits undefined fields, which would override others in a spread. */
export function defined<T extends object>(fields: T): T {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as T
}
