/** The agent as the build has bundled it: module by module it would be slow to start, and so would each `--help`. */
import type * as Agent from './agent.js'

export function importAgent(): Promise<typeof Agent> {
  return import(new URL('../entries/agent.js', import.meta.url).href)
}
