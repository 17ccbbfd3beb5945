/** Discovery through a file of addresses. */
import { type Stats, unwatchFile, watchFile } from 'node:fs'
import { resolve } from 'node:path'
import { integer, text } from '../base/options/checks.js'
import { Reader } from '../base/options/reader.js'
import { parseJson } from '../base/options/text-file.js'
import { distinct, readContactPoint } from './contact-points.js'
import { type ContactPoint, type Discovery, DiscoveryError, discoveryErrors } from './discovery.js'
import { DISCOVERY_LIMITS } from './limits.js'
import { readWhole } from './read-whole.js'

export interface FileDiscoveryOptions {
  /** Polling interval for changes, from 20 to 600,000 ms. Default: 1,000. */
  readonly intervalMs?: number | undefined
}

/**
 * Reads contact points from a file. Each line has one `host`, `host:port` or `[v6]:port`, and `#` starts a
 * comment. A JSON array of such strings or of `{ "host", "port" }` also works. An empty file gives an empty
 * list; a missing file is an error.
 *
 * Edits, renames and symbolic link changes (as in a mounted ConfigMap) are all detected. Update the file by
 * renaming a new one over it, or a lookup may read a partial write.
 */
export function fileDiscovery(path: string, options: FileDiscoveryOptions = {}): Discovery {
  const { pathBytesMax, fileBytesMax, fileIntervalMs } = DISCOVERY_LIMITS
  const file = resolve(text(pathBytesMax)(path, 'path'))
  const reader = new Reader(options, '', ['intervalMs'], new Map())
  const interval = reader.optional('intervalMs', integer(20, 600_000), fileIntervalMs)
  const name = `file ${file}`
  return {
    name,
    lookup: async (signal) => parse(name, await readWhole(discoveryErrors(name), file, fileBytesMax, signal)),
    watch: (changed) => {
      // Unlike change notifications, polling works for swapped symbolic links and network file systems.
      const listener = (now: Stats): void => {
        // A missing file has no links, and a lookup would only fail.
        if (now.nlink > 0) changed()
      }
      watchFile(file, { interval, persistent: false }, listener)
      return () => unwatchFile(file, listener)
    },
  }
}

function parse(name: string, content: string): readonly ContactPoint[] {
  // A leading bracket alone does not imply JSON: it may start an IPv6 address.
  const entries = /^\s*\[\s*["{\]]/.test(content) ? ofJson(name, content) : ofLines(content)
  return distinct(
    name,
    entries.map(([where, value]) => readContactPoint(name, where, value)),
  )
}

type Entry = readonly [where: string, value: unknown]

function ofLines(content: string): Entry[] {
  return content
    .split('\n')
    .map((line, index): Entry => [`line ${index + 1}`, line.replace(/#.*/, '').trim()])
    .filter(([, value]) => value !== '')
}

function ofJson(name: string, content: string): Entry[] {
  try {
    return (parseJson(content) as unknown[]).map((value, index): Entry => [`item ${index}`, value])
  } catch (error) {
    const why = (error as Error).message.replace('it is not JSON', 'the file is not JSON')
    throw new DiscoveryError(name, 'malformed', why, error)
  }
}
