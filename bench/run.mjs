// The entry point of all benchmarks: `npm run bench -- NAME [options]`. Without a name it lists them.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { argumentsOf, GROUPS } from './catalog.mjs'
import { usageError } from './lib/flags.mjs'

const ROOT = fileURLToPath(new URL('..', import.meta.url))

const [name, ...options] = process.argv.slice(2)
if (name === undefined || name === '--help') {
  console.log('Usage: npm run bench -- NAME [options]')
  for (const [title, group] of Object.entries(GROUPS)) {
    console.log(`\n${title}`)
    for (const [name, [, description]] of Object.entries(group))
      console.log(`  ${name.padEnd(18)}${description}`)
  }
} else {
  const args = argumentsOf(name)
  if (args === undefined) usageError(`unknown benchmark "${name}". "npm run bench" lists them.`)
  await run(['scripts/build.mjs'])
  await run([...args, ...options])
}

/** Forwards signals instead of exiting, so that the benchmark can stop its own processes. */
async function run(args) {
  const child = spawn(process.execPath, args, { cwd: ROOT, stdio: 'inherit' })
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => child.kill(signal))
  const [code] = await once(child, 'exit')
  if (code !== 0) process.exit(code ?? 1)
}
