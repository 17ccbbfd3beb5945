/** Programs with live nodes end with whoever started them. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { afterEach, expect, it } from 'vitest'

const OBEY = fileURLToPath(new URL('../../../dist/lab/live/obey.js', import.meta.url))

/** Has something to do for ever. */
const program = (before: string) => `${before}
  const { obey } = await import(${JSON.stringify(OBEY)})
  setInterval(() => {}, 1000)
  obey(async () => 'here')`

let child: ChildProcess

function start(code: string): void {
  const args = ['--input-type=module', '--eval', code]
  child = spawn(process.execPath, args, { stdio: ['ignore', 'ignore', 'inherit', 'ipc'] })
}

afterEach(() => {
  child.kill('SIGKILL')
})

it('a program ends when the process that it obeys has gone', async () => {
  start(program(''))
  child.send({ id: 1, command: {} })
  await once(child, 'message')
  child.disconnect()
  expect(await once(child, 'exit')).toEqual([0, null])
})

it('a program ends when that process had gone before it was loaded', async () => {
  start(program(`await new Promise((resolve) => process.once('disconnect', resolve))`))
  child.disconnect()
  expect(await once(child, 'exit')).toEqual([0, null])
})
