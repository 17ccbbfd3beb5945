/** Installs from a git URL without a compiler, then builds the addon with the command that skein suggests. */
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { FLAGS, makeRepository } from './repository.js'
import {
  attempt,
  bareEnvironment,
  COMMAND_TIMEOUT_MS,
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

test('without a compiler it falls back to `net`, and names the command that builds the addon', {
  timeout: 2 * COMMAND_TIMEOUT_MS,
}, ({ skip }) => {
  const bare = bareEnvironment(scratch)
  const project = makeProject(scratch, 'without compiler')
  run('npm', ['install', ...FLAGS, url], project, bare)
  writeFileSync(join(project, 'which.mjs'), WHICH_TRANSPORT)
  const reason = run('node', ['which.mjs'], project, bare)
  const command = /`(npm .*?)`/.exec(reason)?.[1]
  expect(command, reason).toBeDefined()

  const refused = attempt('sh', ['-c', command!], scratch, bare)
  expect(refused.status).toBe(1)
  expect(refused.stderr).toContain('not found: a C++ compiler (g++), make, python3')

  skip(!withNative, NO_BINARY)
  // Skip optimization for speed. `git.slow.test.ts` covers the real flags.
  run('sh', ['-c', command!], scratch, { ...process.env, CXXFLAGS: '-O0' })
  expect(run('node', ['which.mjs'], project, bare)).toBe('native\n')
})
