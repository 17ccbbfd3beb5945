// Command-line parsing for benchmarks. A usage error prints its reason and exits with 2.
import { parseArgs } from 'node:util'

/** Parses `argv` with `options` in the format of `parseArgs`. `--help` prints `help` and exits. */
export function readFlags(argv, options, help = usageOf(options)) {
  let values
  try {
    values = parseArgs({ args: argv, options: { help: { type: 'boolean', short: 'h' }, ...options } }).values
  } catch (error) {
    return usageError(error.message)
  }
  if (!values.help) return values
  process.stdout.write(help)
  process.exit(0)
}

function usageOf(options) {
  const lines = Object.entries(options).map(([name, { type, default: value }]) => {
    return type === 'boolean' ? `--${name}` : `--${name} <value>${value ? ` (default: ${value})` : ''}`
  })
  return `Options:\n  ${lines.join('\n  ')}\n`
}

export function number(name, text, min, max, whole = false) {
  const value = Number(text)
  if (value >= min && value <= max && (!whole || Number.isInteger(value))) return value
  return usageError(`--${name} is "${text}", expected a ${whole ? 'whole ' : ''}number from ${min} to ${max}`)
}

/** Parses a comma-separated list. Returns it in the order of `known`, so that run order is fixed. */
export function list(name, text, known) {
  const asked = text.split(',')
  const unknown = asked.find((word) => !known.includes(word))
  if (unknown !== undefined) return usageError(`--${name} names "${unknown}", expected ${known.join(', ')}`)
  return known.filter((word) => asked.includes(word))
}

export function usageError(message) {
  process.stderr.write(`bench: ${message}\n`)
  process.exit(2)
}
