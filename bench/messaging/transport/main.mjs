// Compares transports, or runs the program of `programs/` that the first argument names.
import { PROGRAMS } from './options.mjs'

const [word] = process.argv.slice(2)
if (PROGRAMS.includes(word)) {
  process.argv.splice(2, 1)
  await import(`./programs/${word}.mjs`)
} else {
  await import('./compare.mjs')
}
