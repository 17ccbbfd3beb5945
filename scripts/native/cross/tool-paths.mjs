// Where `tools.mjs` puts what it fetches. It serves all checkouts.
import { homedir } from 'node:os'
import { join } from 'node:path'

export const TOOLS = process.env.SKEIN_CROSS_TOOLS ?? join(homedir(), '.cache/skein-cross')

/** One binary serves all of these. */
export const NODE_MAJORS = [20, 22, 24]

export function nodeFolder(platform, major) {
  return join(TOOLS, `node-${major}-${platform}`)
}

export function nodeProgram(platform, major) {
  return join(nodeFolder(platform, major), 'bin/node')
}
