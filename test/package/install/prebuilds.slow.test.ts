/** Tests which binaries `scripts/native/stage-binary.mjs` ships, using text files in place of binaries. */
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { attempt, makeScratch, ROOT, run } from './support.js'

const PLATFORMS = ['darwin', 'linux', 'linuxmusl'].flatMap((system) => [`${system}-arm64`, `${system}-x64`])

let tree: string

beforeEach(() => {
  tree = makeScratch()
  cpSync(join(ROOT, 'scripts'), join(tree, 'scripts'), { recursive: true })
  symlinkSync(join(ROOT, 'node_modules'), join(tree, 'node_modules'))
  for (const folder of ['core', 'io', 'binding', 'dilate'])
    mkdirSync(join(tree, 'native', folder), { recursive: true })
  writeFileSync(join(tree, 'native/io/a.cc'), 'first')
})

afterEach(() => rmSync(tree, { recursive: true, force: true }))

function crossBuild(names: readonly string[]): void {
  const script = "console.log((await import('./scripts/native/cross/targets.mjs')).sourcesDigest())"
  const digest = run(process.execPath, ['--input-type=module', '--eval', script], tree).trim()
  for (const name of names) {
    mkdirSync(join(tree, 'build/cross', name), { recursive: true })
    writeFileSync(join(tree, 'build/cross', name, 'skein.node'), name)
    writeFileSync(join(tree, 'build/cross', name, 'sources.sha256'), digest)
  }
}

function prebuild(...args: string[]) {
  return attempt(process.execPath, ['scripts/native/stage-binary.mjs', ...args], tree, {})
}

function shipped(): string[] {
  return readdirSync(join(tree, 'prebuilds'), { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('skein.node'))
    .map((path) => readFileSync(join(tree, 'prebuilds', path), 'utf8'))
    .sort()
}

test('publishing requires all six binaries, and packing does not replace one with the local build', () => {
  crossBuild(PLATFORMS.slice(1))
  const refused = prebuild()
  expect(refused.status).toBe(1)
  expect(refused.stderr).toContain('no up-to-date binary for darwin-arm64; run: npm run cross -- build')

  crossBuild(PLATFORMS)
  expect(prebuild().status).toBe(0)
  mkdirSync(join(tree, 'build/Release'))
  writeFileSync(join(tree, 'build/Release/skein.node'), 'of this machine')
  expect(prebuild('--if-built').status).toBe(0)
  expect(shipped()).toEqual(PLATFORMS)
})

test('stale binaries are not packed', () => {
  crossBuild(PLATFORMS)
  prebuild()
  writeFileSync(join(tree, 'native/io/a.cc'), 'second')
  expect(prebuild().status).toBe(1)
  mkdirSync(join(tree, 'build/Release'))
  writeFileSync(join(tree, 'build/Release/skein.node'), 'of this machine')
  expect(prebuild('--if-built').status).toBe(0)
  expect(shipped()).toEqual(['of this machine'])
})
