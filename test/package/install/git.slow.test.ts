/** Installs from a git URL, which compiles the addon. */
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { FLAGS, makeRepository } from './repository.js'
import {
  COMMAND_TIMEOUT_MS,
  GUIDE_EXAMPLE_OUTPUT,
  guideExample,
  makeProject,
  makeScratch,
  NO_BINARY,
  run,
  WHICH_TRANSPORT,
  withNative,
} from './support.js'

let scratch: string
let url: string

beforeAll(() => {
  scratch = makeScratch()
  url = makeRepository(scratch)
})

afterAll(() => rmSync(scratch, { recursive: true, force: true }))

test('with a compiler, the three-node example runs on the native transport', {
  timeout: 2 * COMMAND_TIMEOUT_MS,
}, ({ skip }) => {
  skip(!withNative, NO_BINARY)
  const project = makeProject(scratch, 'compiled')
  run('npm', ['install', ...FLAGS, url], project)
  writeFileSync(join(project, 'which.mjs'), WHICH_TRANSPORT)
  expect(run('node', ['which.mjs'], project)).toBe('native\n')
  writeFileSync(join(project, 'three-nodes.mjs'), guideExample(27_350))
  expect(run('node', ['three-nodes.mjs'], project)).toMatch(GUIDE_EXAMPLE_OUTPUT)
})
