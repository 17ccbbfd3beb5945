/** The built package still has every export, option, method and event of 0.2.0. Never edit the stored list. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import ts from 'typescript'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { folderWith, run } from '../../repo/docs/reader.js'
import { ROOT } from '../../repo/source/tree.js'
import { type Api, apiOf, entriesOf } from './api.js'
import { releasedSnippets } from './snippets.js'

const RELEASED: { values: Api; declarations: Api } = JSON.parse(
  readFileSync(new URL('api-0.2.0.json', import.meta.url), 'utf8'),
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
  program = ts.createProgram([...entries.values(), ...snippets], {
    strict: true,
    target: ts.ScriptTarget.ES2022,
    module: ts.ModuleKind.NodeNext,
    lib: ['lib.es2023.d.ts', 'lib.esnext.disposable.d.ts'],
    types: ['node'],
    typeRoots: [join(ROOT, 'node_modules/@types')],
  })
  current = apiOf(program, entries)
})
afterAll(() => rmSync(folder, { recursive: true, force: true }))

function missing(expected: Api, actual: Api): string[] {
  return Object.entries(expected).flatMap(([owner, traits]) =>
    traits.filter((trait) => !actual[owner]?.includes(trait)).map((trait) => `${owner} ${trait}`),
  )
}

test('the declarations keep every name, literal value and primitive type', () => {
  expect(missing(RELEASED.declarations, current)).toEqual([])
})

test('no released options type has a new required option', () => {
  const types = Object.keys(RELEASED.declarations).filter((name) => name.endsWith('Options'))
  const required = types.map((name) => [name, current[name]!.filter((trait) => /^\w+$/.test(trait))])
  expect(missing(Object.fromEntries(required), RELEASED.declarations)).toEqual([])
})

test('the TypeScript snippets of the release compile', () => {
  const errors = snippets.flatMap((path) => program.getSemanticDiagnostics(program.getSourceFile(path)))
  expect(ts.formatDiagnostics(errors, ts.createCompilerHost({}))).toBe('')
})

test('every function, class and constant is exported at run time', async () => {
  const fields = Object.keys(RELEASED.values).map((path) => `'${path}': Object.keys(await import('${path}'))`)
  writeFileSync(join(folder, 'exports.mjs'), `console.log(JSON.stringify({ ${fields} }))`)
  const { code, stdout, stderr } = await run(folder, 'exports.mjs')
  expect(code, stderr).toBe(0)
  expect(missing(RELEASED.values, JSON.parse(stdout))).toEqual([])
})
