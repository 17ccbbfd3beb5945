/** Describes the options of all nodes at once, including options that differ between nodes. */
import { counted, settingText } from '../verdicts/format.js'
import type { Options } from './program.js'

/** An option with more distinct values is summarised by their number. */
const LISTED_MAX = 4

/** Keeps a value that all nodes share. Otherwise describes how many nodes have each value. */
export function mergeSettings(nodes: readonly Options[]): Options {
  const paths = [...new Set(nodes.flatMap(Object.keys))]
  return Object.fromEntries(paths.map((path) => [path, mergeValues(nodes.map((node) => node[path]))]))
}

function mergeValues(values: readonly unknown[]): unknown {
  const counts = new Map<string, number>()
  for (const value of values) {
    const text = value === undefined ? 'default' : settingText(value)
    counts.set(text, (counts.get(text) ?? 0) + 1)
  }
  if (counts.size === 1) return values[0]
  if (counts.size > LISTED_MAX) return `${counts.size} different values on ${counted(values.length, 'node')}`
  return [...counts].map(([text, count]) => `${text} on ${counted(count, 'node')}`).join(' / ')
}
