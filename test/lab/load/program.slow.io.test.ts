/** Programs that Node.js cannot load. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { SkeinProcess } from '../../cli/process.js'
import { folderForFile } from '../../support/folders.js'

const root = folderForFile()

it.each([
  ['enum.mts', 'export enum Role { web }', true],
  ['import.mts', "import './enum.mjs'", true],
  ['import.mjs', "import './missing.mjs'", false],
])('advises a compiler only for TypeScript: %s', { timeout: 60_000 }, async (name, text, isAdvised) => {
  writeFileSync(join(root, name), text)
  const run = new SkeinProcess(['load', '--nodes', '3', '--program', join(root, name)])
  expect(await run.ended).toBe(2)
  expect(/Compile\s+it/.test(run.stderr.join(' ')), run.stderr.join('\n')).toBe(isAdvised)
})
