/**
 * skein installed from a git URL: npm clones it, installs what building takes, and runs `prepare`. With a compiler the result has the
 * native transport; without one it says what to run, and that command makes it.
 */
import { cpSync, existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import {
  attempt,
  bareEnvironment,
  COMMAND_TIMEOUT_MS,
  FIFTEEN_LINES_PRINT,
  fifteenLines,
  makeProject,
  makeScratch,
  NO_BINARY,
  ROOT,
  run,
  WHICH_TRANSPORT,
  withNative,
} from './support.js'

const FLAGS = ['--prefer-offline', '--no-audit', '--no-fund']

let scratch: string
let url: string
let bare: NodeJS.ProcessEnv

/** This work tree as a repository with one commit, so that what is not committed yet is tried too. */
function makeRepository(): string {
  const repository = join(scratch, 'skein')
  const listed = run('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard'], ROOT)
  for (const path of listed.split('\0')) {
    if (path === '' || !existsSync(join(ROOT, path))) continue
    mkdirSync(dirname(join(repository, path)), { recursive: true })
    cpSync(join(ROOT, path), join(repository, path), { preserveTimestamps: true })
  }
  const git = (...args: string[]) => run('git', args, repository)
  git('init', '--quiet')
  git('add', '--all')
  git('-c', 'user.name=test', '-c', 'user.email=test@localhost', 'commit', '--quiet', '--message=all')
  return `git+file://${repository}`
}

beforeAll(() => {
  scratch = makeScratch()
  url = makeRepository()
  bare = bareEnvironment(scratch)
})

afterAll(() => rmSync(scratch, { recursive: true, force: true }))

describe('installed from a git URL', () => {
  test('with a compiler, the fifteen lines of the README run on the native transport', {
    timeout: 2 * COMMAND_TIMEOUT_MS,
  }, ({ skip }) => {
    skip(!withNative, NO_BINARY)
    const project = makeProject(scratch, 'compiled')
    run('npm', ['install', ...FLAGS, url], project)
    writeFileSync(join(project, 'which.mjs'), WHICH_TRANSPORT)
    expect(run('node', ['which.mjs'], project)).toBe('native\n')
    writeFileSync(join(project, 'three-nodes.mjs'), fifteenLines(27_350))
    expect(run('node', ['three-nodes.mjs'], project)).toMatch(FIFTEEN_LINES_PRINT)
  })

  test('without one it takes `net`, and names the command that brings the native transport', {
    timeout: 2 * COMMAND_TIMEOUT_MS,
  }, ({ skip }) => {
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
    // The same sources were compiled as for users above; this is about the command.
    run('sh', ['-c', command!], scratch, { ...process.env, CXXFLAGS: '-O0' })
    expect(run('node', ['which.mjs'], project, bare)).toBe('native\n')
  })
})
