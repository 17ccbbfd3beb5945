/** Imports the agent lazily from its bundle, which loads faster than the separate modules. */
import type * as Agent from './agent.js'

export function importAgent(): Promise<typeof Agent> {
  return import(new URL('../entries/agent.js', import.meta.url).href)
}
