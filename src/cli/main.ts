#!/usr/bin/env node
/** The `skein` command. */
await import('../platform/node-version.js').catch(({ message }: Error) => {
  console.error(message)
  process.exit(1)
})
const { programFor } = await import('./program.js')

const words = process.argv.slice(2)
const program = await programFor(words)
await program.parseAsync()
// A shell waits for this: what an agent has not answered by now is not waited for.
if (words[0] === 'complete') process.exit()

export {}
