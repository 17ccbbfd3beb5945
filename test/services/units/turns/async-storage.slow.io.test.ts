/** `AsyncLocalStorage` slows a whole process, so only a unit with a state or an asynchronous handler may enable it. */
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { folderWith, run } from '../../../repo/docs/reader.js'

const PROGRAM = `
import { AsyncLocalStorage } from 'node:async_hooks'
import { dispatch, message, on } from 'skein'
import { testCluster } from 'skein/testing'

let uses = 0
for (const name of ['run', 'enterWith']) {
  const original = AsyncLocalStorage.prototype[name]
  AsyncLocalStorage.prototype[name] = function (...given) {
    uses += 1
    return original.apply(this, given)
  }
}
const [add, plain] = [message('add'), message('plain')]
const test = await testCluster({ nodes: 1, snapshots: 'replicated' })
const [node] = test.nodes
node.handle(plain, async () => {})
const cart = node.sharded('carts', {
  factory: () => ({ handle: dispatch(on(add, () => void node.send(node.self, plain))) }),
}).entity('anna')
const poller = node.singleton('poller', { async run() {}, handle: () => 'polling' })
await test.advanceUntil(Promise.all([cart.request(add), poller.request('')]))
await test.advance(100)
console.log(uses)
await test.advanceUntil(node.singleton('counter', { state: {}, handle() {} }).request(''))
console.log(uses > 0)
await test.close()
`

test('a program whose units have neither never enables it', async () => {
  const folder = folderWith([])
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  writeFileSync(join(folder, 'program.mjs'), PROGRAM)
  const { stdout, stderr } = await run(folder, 'program.mjs')
  expect(stdout, stderr).toBe('0\ntrue\n')
})
