/** The compiler's error for a likely mistake says what to write instead, and that advice breaks no program. */
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import ts from 'typescript'
import { beforeAll, expect, test } from 'vitest'
import { programOf } from '../package/released/api.js'
import { ROOT } from '../repo/source/tree.js'
import { folderForFile } from '../support/folders.js'

const HEAD = `import { dispatch, message, on } from 'skein'
  import type * as S from 'skein'
  declare const cluster: S.Cluster
  type Lot = { cents: number }
  const state = { cents: 0 }
  const bid = message<number, number>('bid')
`
const MISTAKES = [
  ["cluster.topic('bids').publish({ cents: 1 })", 'use topic(message<Value>(name))'],
  ["cluster.topic('bids').publish(state)", 'use topic(message<Value>(name))'],
  ["cluster.topic<Lot>('bids')", 'use topic(message<Value>(name))'],
  ["cluster.sharded('lots')", 'use await shardedProxy(name)'],
  ['const handle = dispatch(on(bid, (cents, lot) => cents))', 'inside the options'],
  ['const one = on(bid, (cents, lot: Lot) => lot.cents)', 'inside the options'],
  ['const one = on(bid, (_, lot: Lot) => lot.cents, { readOnly: true })', 'inside the options'],
] as const
const OTHER_MISTAKE = "cluster.sharded('lots', { state, handle: dispatch(on(bid, (_, lot) => 'text')) })"
const CORRECT = Object.entries({
  'the clock in a handler': `const named = (_: number, lot: Lot, context: S.ClockedEntityContext) => context.now()
    cluster.sharded('lots', { state, handle: dispatch(on(bid, named)), alarm: (_, context) => context.now() })`,
  'options with the clock': `const options: S.StatefulShardedOptions<Lot, S.ClockedEntityContext> =
      { state, handle: dispatch(on(bid, (_, lot, context) => context.now())) }
    cluster.sharded('lots', options)`,
  'a fake context without the clock': `declare const base: S.EntityContext
    const fake: S.StatefulEntityContext = { ...base, id: 'a', delete() {}, setAlarm() {}, getAlarm: () => null }
    const named = (cents: number, lot: Lot, context: S.StatefulEntityContext) => cents
    const options: S.StatefulShardedOptions<Lot> = { state, handle: dispatch(on(bid, named)) }
    options.handle(state, new Uint8Array(), fake)
    options.alarm?.(state, fake)
    cluster.sharded('lots', options)
    cluster.sharded('lots', { state, handle: dispatch(on(bid, named)) })`,
  'a fake cluster': `declare const lots: S.Sharded
    const annotated: S.Cluster['sharded'] = (name: string, options: object) => lots
    const inferred: S.Cluster['sharded'] = (name, options) => lots`,
  'a fake topic': `const publish: S.Topic['publish'] = (value) => Buffer.from(value).length
    const annotated: S.Topic['publish'] = (value: string | Uint8Array) => value.length`,
  'a generic wrapper of on()': `const onBid = <Given extends [Lot, unknown]>() => on<number, number, Given>(bid, (cents, ..._) => cents)`,
})

const folder = folderForFile()
const sources: string[] = [
  ...MISTAKES.map(([code]) => code),
  OTHER_MISTAKE,
  ...CORRECT.map(([, code]) => code),
]
const pathOf = (code: string) => join(folder, `${sources.indexOf(code)}.mts`)
let program: ts.Program

beforeAll(() => {
  mkdirSync(join(folder, 'node_modules'))
  symlinkSync(ROOT, join(folder, 'node_modules/skein'))
  for (const code of sources) writeFileSync(pathOf(code), HEAD + code)
  program = programOf(ROOT, sources.map(pathOf))
})

function errorsOf(code: string): string {
  const errors = ts.getPreEmitDiagnostics(program, program.getSourceFile(pathOf(code)))
  return errors.map(({ messageText }) => ts.flattenDiagnosticMessageText(messageText, '\n')).join('\n')
}

test.each(MISTAKES)('%s gets advice', (code, advice) => expect(errorsOf(code)).toContain(advice))

test('another mistake gets none of this advice', () => {
  expect(errorsOf(OTHER_MISTAKE)).toContain("Type 'string' is not assignable")
  expect(errorsOf(OTHER_MISTAKE)).not.toMatch(/Hint|shardedProxy/)
})

test.each(CORRECT)('%s compiles', (_, code) => expect(errorsOf(code)).toBe(''))
