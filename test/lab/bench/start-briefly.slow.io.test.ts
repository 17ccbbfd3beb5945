/** The periodic check of the benchmarks must notice a broken one, and stop one that keeps running. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'

const MODULE = new URL('../../../bench/lib/start-briefly.mjs', import.meta.url).href

/** Runs in a process of its own, because the launcher installs signal handlers. */
async function verdictOn(program: string, ms: number): Promise<string> {
  const check = `import('${MODULE}').then((m) => m.startBriefly(['-e', process.argv[1]], ${ms})).then((failure) => console.log(failure ?? 'ok'))`
  return (await promisify(execFile)(process.execPath, ['-e', check, program])).stdout
}

it('reports a program that fails, with its output', async () => {
  expect(await verdictOn(`require('./renamed.js')`, 60_000)).toMatch(/ended with 1.*renamed\.js/s)
})

it('accepts a program that ends, and stops one that still runs', async () => {
  expect(await verdictOn('0', 60_000)).toBe('ok\n')
  expect(await verdictOn('setInterval(() => {}, 1000)', 100)).toBe('ok\n')
})
