/** pnpm and yarn install the tarball without a compiler. */
import { copyFileSync, existsSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import {
  bareEnvironment,
  COMMAND_TIMEOUT_MS,
  makeProject,
  makeScratch,
  pack,
  run,
  WHICH_TRANSPORT,
  withNative,
} from './support.js'
import { getTools, type Tools } from './tools.js'

let scratch: string
let tools: Tools
let environment: NodeJS.ProcessEnv

beforeAll(() => {
  scratch = makeScratch()
  tools = getTools(scratch, 'pnpm', 'yarn', '@yarnpkg/cli-dist')
  copyFileSync(join(scratch, pack(scratch).filename), join(scratch, 'skein.tgz'))
  // Keep their caches in the scratch folder.
  environment = {
    ...process.env,
    ...bareEnvironment(scratch),
    YARN_CACHE_FOLDER: join(scratch, 'yarn-cache'),
    YARN_GLOBAL_FOLDER: join(scratch, 'yarn-global'),
    YARN_ENABLE_TELEMETRY: '0',
  }
}, COMMAND_TIMEOUT_MS)

afterAll(() => rmSync(scratch, { recursive: true, force: true }))

/** Runs a package manager in the project. */
function manager(project: string, program: string, ...args: string[]): string {
  return run('node', [join(tools.folder, 'node_modules', program), ...args], project, environment)
}

/** Returns the transport that a node uses in the project, and whether the installation compiled anything. */
function outcomeIn(project: string, node: (file: string) => string): object {
  writeFileSync(join(project, 'which.mjs'), WHICH_TRANSPORT)
  const transport = node('which.mjs').trim()
  return { transport, compiled: existsSync(join(project, 'node_modules/skein/build')) }
}

const EXPECTED = {
  transport: withNative ? 'native' : expect.stringContaining('no native binary'),
  compiled: false,
}

describe('installed without a compiler by', () => {
  test('pnpm', ({ skip }) => {
    skip(tools.missing !== undefined, tools.missing)
    const project = makeProject(scratch, 'pnpm')
    // pnpm requires a decision on each install script. classic-level ships binaries and does not need its
    // script.
    writeFileSync(join(project, 'pnpm-workspace.yaml'), 'allowBuilds:\n  classic-level: false\n')
    manager(project, 'pnpm/bin/pnpm.mjs', 'add', '--store-dir', join(scratch, 'pnpm-store'), '../skein.tgz')
    expect(outcomeIn(project, (file) => run('node', [file], project, environment))).toEqual(EXPECTED)
  })

  test('yarn 1', ({ skip }) => {
    skip(tools.missing !== undefined, tools.missing)
    const project = makeProject(scratch, 'yarn1')
    manager(project, 'yarn/bin/yarn.js', 'add', '--non-interactive', join(scratch, 'skein.tgz'))
    expect(outcomeIn(project, (file) => run('node', [file], project, environment))).toEqual(EXPECTED)
  })

  test("yarn 4, with its Plug'n'Play", ({ skip }) => {
    skip(tools.missing !== undefined, tools.missing)
    const project = makeProject(scratch, 'yarn4')
    writeFileSync(join(project, 'yarn.lock'), '')
    const yarn = '@yarnpkg/cli-dist/bin/yarn.js'
    manager(project, yarn, 'add', `skein@file:${join(scratch, 'skein.tgz')}`)
    expect(outcomeIn(project, (file) => manager(project, yarn, 'node', file))).toEqual(EXPECTED)
  })
})
