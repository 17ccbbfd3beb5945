/** Node processes exit with their parent. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { afterEach, expect, it } from 'vitest'

const MODULE = fileURLToPath(new URL('../../../dist/lab/live/serve-commands.js', import.meta.url))

/** A program that never exits by itself. */
const program = (before: string) => `${before}
  const { serveCommands } = await import(${JSON.stringify(MODULE)})
  setInterval(() => {}, 1000)
  serveCommands(async () => 'here')`

let child: ChildProcess

function start(code: string): void {
  const args = ['--input-type=module', '--eval', code]
  child = spawn(process.execPath, args, { stdio: ['ignore', 'ignore', 'inherit', 'ipc'] })
}

afterEach(() => {
  child.kill('SIGKILL')
})

it('a child exits when its parent disconnects', async () => {
  start(program(''))
  child.send({ id: 1, command: {} })
  await once(child, 'message')
  child.disconnect()
  expect(await once(child, 'exit')).toEqual([0, null])
})

it('a child exits if its parent disconnected while it was loading', async () => {
  start(program(`await new Promise((resolve) => process.once('disconnect', resolve))`))
  child.disconnect()
  expect(await once(child, 'exit')).toEqual([0, null])
})
