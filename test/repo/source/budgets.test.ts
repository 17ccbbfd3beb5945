/**
 * Caps the lines of code in each folder. Comments and blank lines are free, so deleting an explanation gains nothing.
 * A change that exceeds a budget deletes as much code, or takes the lines from the budget of another folder.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { ROOT } from './tree.js'

/** The lines of code in `src` and `native` of the previous release. Each release lowers this to its own size. */
const RELEASED_LINES = 164_948

/** What stored messages and consistent exports have added beyond that. As much must be deleted before the release. */
const EXCESS_LINES = 2_242

const BUDGETS: Readonly<Record<string, number>> = {
  'src/base': 1_970,
  'src/membership': 15_350,
  'src/wire': 5_080,
  'src/transport': 12_580,
  'src/discovery': 2_120,
  'src/messaging': 21_720,
  'src/cluster': 7_990,
  'src/services': 37_580,
  'src/operate': 8_210,
  'src/node': 4_350,
  'src/integrations': 3_150,
  'src/cli': 4_110,
  'src/lab': 29_840,
  'src/main.ts': 20,
  native: 13_120,
}

const CODE = /\.(ts|mjs|js|cc|h|fbs)$/
const COMMENT_OR_BLANK = /^\s*(\/\/|\/\*|\*( |\/|$)|$)/

const linesOfCode = (text: string) => text.split('\n').filter((line) => !COMMENT_OR_BLANK.test(line)).length
const sum = (numbers: readonly number[]) => numbers.reduce((total, each) => total + each, 0)

/** `path` is a file or a folder. Generated code counts too. */
function linesIn(path: string): number {
  const below = CODE.test(path) ? [''] : readdirSync(join(ROOT, path), { recursive: true, encoding: 'utf8' })
  const files = below.map((name) => join(ROOT, path, name)).filter((file) => CODE.test(file))
  return sum(files.map((file) => linesOfCode(readFileSync(file, 'utf8'))))
}

test.each(Object.entries(BUDGETS))('%s has at most %d lines of code', (path, budget) => {
  expect(linesIn(path)).toBeLessThanOrEqual(budget)
})

test('all code has a budget', () => {
  expect(sum(Object.keys(BUDGETS).map(linesIn))).toBe(linesIn('src') + linesIn('native'))
})

test('known failure: the budgets allow no more code than the previous release has', (context) => {
  const excess = sum(Object.values(BUDGETS)) - RELEASED_LINES
  expect(excess, 'lower EXCESS_LINES with the budgets. At 0, require that there is no excess').toBe(
    EXCESS_LINES,
  )
  context.skip(`known failure: ${excess} lines too many`)
})

test('comments and blank lines do not count', () => {
  expect(linesOfCode('/**\n * Why.\n *\n */\n\nconst a = 1 // One.\n  // More.\n*items() {}\n')).toBe(2)
})
