/** Nodes in the workers of `node:cluster`, as pm2 starts them too, and in worker threads. */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { folderForTest } from '../../support/folders.js'
import { reservePorts } from '../../support/ports.js'

const PROGRAM = fileURLToPath(new URL('./workers.mjs', import.meta.url))

async function run(...words: (string | number)[]) {
  const { stdout } = await promisify(execFile)(process.execPath, [PROGRAM, ...words.map(String)], {
    timeout: 240_000,
  })
  return JSON.parse(stdout)
}

test('two workers cannot share an address, and the second gets the remedy', async () => {
  const folder = folderForTest()
  const ports = await reservePorts(2)
  const { reported, shared } = await run('cluster', folder, ...ports)
  for (const [at, port] of ports.entries())
    expect([reported[0][at], reported[1][at]].sort()).toEqual([
      port,
      expect.stringMatching(/cannot listen.*pm2/),
    ])
  expect(reported[0][2]).not.toBe(reported[1][2])
  // Neither the transport nor the control socket listens by way of the primary.
  expect(shared).toBe(0)
})

test('a worker thread that ends while its server listens leaves the process alive', async () => {
  expect(await run('thread')).toBe('http')
})
