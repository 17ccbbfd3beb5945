#!/usr/bin/env node
/** The `skein` command. */
await import('./base/platform/node-version.js').catch(({ message }: Error) => {
  console.error(message)
  process.exit(1)
})
const { programFor } = await import('./cli/program.js')
const { LAB_COMMANDS } = await import('./lab/commands/index.js')

const words = process.argv.slice(2)
const program = await programFor(words, LAB_COMMANDS)
await program.parseAsync()
// Do not keep the shell waiting for an agent that has not answered.
if (words[0] === 'complete') process.exit()

export {}
