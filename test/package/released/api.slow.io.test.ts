/** The built package still has every export, option, method and event of each release. Never edit a stored list. */
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import ts from 'typescript'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { folderWith, run } from '../../repo/docs/reader.js'
import { ROOT } from '../../repo/source/tree.js'
import { type Api, apiOf, entriesOf, programOf } from './api.js'
import { releasedSnippets } from './snippets.js'

const LISTS = readdirSync(new URL('.', import.meta.url)).filter((name) => /^api-.*\.json$/.test(name))
const released = (list: string): { values: Api; declarations: Api } =>
  JSON.parse(
    readFileSync(new URL(list, import.meta.url), 'utf8'),
    // The file has several space-separated words per line.
    (_, value) => (Array.isArray(value) ? value.join(' ').split(' ') : value),
  )
const TYPED_SNIPPETS = releasedSnippets('0.2.0')
  .flat()
  .filter(({ language }) => language === 'ts')

let folder: string
let snippets: string[]
let program: ts.Program
let current: Api

beforeAll(() => {
  folder = folderWith([])
  snippets = TYPED_SNIPPETS.map(({ file, code }, i) => {
    const path = join(folder, `${i}-${file}.mts`)
    writeFileSync(path, code)
    return path
  })
  const entries = entriesOf(ROOT)
  program = programOf(ROOT, [...entries.values(), ...snippets])
  current = apiOf(program, entries)
})
afterAll(() => rmSync(folder, { recursive: true, force: true }))

function missing(expected: Api, actual: Api): string[] {
  return Object.entries(expected).flatMap(([owner, traits]) =>
    traits.filter((trait) => !actual[owner]?.includes(trait)).map((trait) => `${owner} ${trait}`),
  )
}

test.each(LISTS)('%s: the declarations keep every name, literal value and primitive type', (list) => {
  expect(missing(released(list).declarations, current)).toEqual([])
})

test.each(LISTS)('%s: no released options type has a new required option', (list) => {
  const types = Object.keys(released(list).declarations).filter((name) => name.endsWith('Options'))
  const required = types.map((name) => [name, current[name]!.filter((trait) => /^\w+$/.test(trait))])
  expect(missing(Object.fromEntries(required), released(list).declarations)).toEqual([])
})

test('the TypeScript snippets of 0.2.0 compile', () => {
  const errors = snippets.flatMap((path) => program.getSemanticDiagnostics(program.getSourceFile(path)))
  expect(ts.formatDiagnostics(errors, ts.createCompilerHost({}))).toBe('')
})

test.each(LISTS)('%s: every function, class and constant is exported at run time', async (list) => {
  const fields = Object.keys(released(list).values).map(
    (path) => `'${path}': Object.keys(await import('${path}'))`,
  )
  writeFileSync(join(folder, 'exports.mjs'), `console.log(JSON.stringify({ ${fields} }))`)
  const { code, stdout, stderr } = await run(folder, 'exports.mjs')
  expect(code, stderr).toBe(0)
  expect(missing(released(list).values, JSON.parse(stdout))).toEqual([])
})
