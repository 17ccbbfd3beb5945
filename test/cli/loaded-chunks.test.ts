/** A command that only talks to a running node does not parse the library. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'

const ENTRIES = new URL('../../dist/entries/', import.meta.url)

test.for(['members', 'explain', 'down'])(
  '`skein %s` imports neither a transport nor the cluster',
  (command) => {
    const chunks = new Set([`shared-${command}-command.js`])
    for (const chunk of chunks) {
      const code = readFileSync(new URL(chunk, ENTRIES), 'utf8')
      for (const [, name] of code.matchAll(/^import .*"\.\/(.+)";$/gm)) chunks.add(name!)
    }
    expect(chunks).toContain('shared-common.js')
    expect([...chunks].filter((chunk) => /^shared-(transport|net|core)\.js$/.test(chunk))).toEqual([])
  },
)
