/** Runs `scripts/build.mjs` on a small tree: incremental builds, their outputs, and missing compilers. */
import { spawnSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { beforeEach, expect, test } from 'vitest'
import { folderForTest } from '../../support/folders.js'
import { ROOT } from './tree.js'

let tree: string

beforeEach(() => {
  tree = folderForTest()
  for (const path of ['scripts', 'tsconfig.json', 'tsconfig.build.json', 'package.json']) {
    cpSync(join(ROOT, path), join(tree, path), { recursive: true })
  }
  symlinkSync(join(ROOT, 'node_modules'), join(tree, 'node_modules'))
  mkdirSync(join(tree, 'src/node'), { recursive: true })
  writeFileSync(join(tree, 'src/node/index.ts'), `export { a } from '../a.js'\n`)
  writeFileSync(join(tree, 'src/a.ts'), 'export const a = 1\n')
  writeFileSync(join(tree, 'src/main.ts'), '#!/usr/bin/env node\nexport const main = 1\n')
})

function build(part: string | undefined, environment: NodeJS.ProcessEnv = {}) {
  const args = ['scripts/build.mjs', ...(part === undefined ? [] : [part])]
  return spawnSync(process.execPath, args, {
    cwd: tree,
    encoding: 'utf8',
    env: { ...process.env, ...environment },
  })
}

function dist(path: string): string {
  return join(tree, 'dist', path)
}

test('TypeScript: builds, does nothing when nothing is stale, and follows the sources', () => {
  expect(build('ts').status).toBe(0)
  expect(statSync(dist('cli/main.js')).mode & 0o111).toBe(0o111)
  const before = statSync(dist('.built')).mtimeMs
  expect(build('ts').status).toBe(0)
  expect(statSync(dist('.built')).mtimeMs).toBe(before)
  expect(
    spawnSync(process.execPath, ['-p', `require('./dist/entries/index.cjs').a`], {
      cwd: tree,
    }).stdout.toString(),
  ).toBe('1\n')

  rmSync(dist('node/index.js'))
  expect(build('ts').status).toBe(0)
  expect(existsSync(dist('node/index.js'))).toBe(true)

  writeFileSync(join(tree, 'src/node/index.ts'), 'export const b = 2\n')
  rmSync(join(tree, 'src/a.ts'))
  expect(build('ts').status).toBe(0)
  expect(['a.js', 'a.js.map', 'a.d.ts'].filter((path) => existsSync(dist(path)))).toEqual([])
})

test('comments: declarations keep TSDoc, and the bundle keeps only hints for bundlers', () => {
  const source = [
    '/**',
    ' * What a hover shows, é 😀.',
    ' */',
    'export function a(name: string) {',
    '  // Why it is so.',
    '  const text = `',
    '  // no comment',
    '  `',
    '  return import(',
    '    /* webpackIgnore: true */',
    '    /* @vite-ignore */',
    '    name + text',
    '  )',
    '}',
  ]
  writeFileSync(join(tree, 'src/a.ts'), source.join('\n'))
  expect(build('ts').status).toBe(0)
  expect(readFileSync(dist('types/a.d.ts'), 'utf8')).toContain('What a hover shows')
  const module = readFileSync(dist('entries/shared-core.js'), 'utf8')
  expect(module).not.toMatch(/What a hover shows|Why it is so/)
  for (const kept of ['// no comment', 'webpackIgnore', '@vite-ignore']) expect(module).toContain(kept)
  expect(readFileSync(dist('cli/main.js'), 'utf8')).toMatch(/^#!\/usr\/bin\/env node\n/)
})

test('declarations: only those that an export reaches are shipped', () => {
  expect(build('ts').status).toBe(0)
  expect(readdirSync(dist('types'), { recursive: true }).sort()).toEqual([
    'a.d.ts',
    'node',
    'node/index.d.cts',
    'node/index.d.ts',
  ])
})

test('pages: bundles one script, lists its licences and copies the styles', () => {
  const page = join(tree, 'src/lab/report/page')
  mkdirSync(page, { recursive: true })
  writeFileSync(
    join(page, 'main.ts'),
    `import { Builder } from 'flatbuffers'\nimport { shown } from './shown.js'\nexport const main = () => shown(Builder)\n`,
  )
  writeFileSync(
    join(page, 'shown.ts'),
    'export const shown = (what: unknown) => document.title.concat(String(what))\n',
  )
  writeFileSync(join(page, 'page.css'), 'p { margin: 0 }\n')
  expect(build('ts').status).toBe(0)
  expect(readdirSync(dist('lab/report/page')).sort()).toEqual(['main.js', 'main.licenses.txt', 'page.css'])
  const script = readFileSync(dist('lab/report/page/main.js'), 'utf8')
  expect(script).toContain('document.title')
  expect(script).not.toMatch(/\b(import|export|require)\b/)
  expect(readFileSync(dist('lab/report/page/main.licenses.txt'), 'utf8')).toMatch(
    /^flatbuffers \d.*Apache License/s,
  )
})

test('dashboard: a page with its script and styles, built again when one of its files has changed', () => {
  const folder = join(tree, 'src/operate/management/dashboard')
  mkdirSync(folder, { recursive: true })
  writeFileSync(
    join(folder, 'index.html'),
    `<link rel="icon" href="./icon.svg"><link rel="stylesheet" href="./some.css"><script type="module" src="./main.ts"></script>`,
  )
  writeFileSync(join(folder, 'icon.svg'), '<svg xmlns="http://www.w3.org/2000/svg" />\n')
  writeFileSync(join(folder, 'some.css'), 'p { margin: 0 }\n')
  writeFileSync(join(folder, 'main.ts'), `import { title } from './title.js'\ndocument.title = title\n`)
  writeFileSync(join(folder, 'title.ts'), `export const title = 'first'\n`)
  mkdirSync(dist('operate/management/dashboard/assets'), { recursive: true })
  writeFileSync(dist('operate/management/dashboard/assets/stale.js'), '')
  expect(build('ts').status).toBe(0)
  const script = dist('operate/management/dashboard/assets/dashboard.js')
  const assets = ['css', 'css.gz', 'js', 'js.gz', 'svg', 'svg.gz'].map((end) => `dashboard.${end}`)
  expect(readdirSync(dist('operate/management/dashboard/assets')).sort()).toEqual(assets)
  expect(readFileSync(dist('operate/management/dashboard/index.html'), 'utf8')).toContain(
    '"./assets/dashboard.js"',
  )

  const before = statSync(script).mtimeMs
  expect(build('ts').status).toBe(0)
  expect(statSync(script).mtimeMs).toBe(before)
  writeFileSync(join(folder, 'title.ts'), `export const title = 'another'\n`)
  expect(build('ts').status).toBe(0)
  expect(readFileSync(script, 'utf8')).toContain('another')
})

test('TypeScript: an error fails the build, and the next one too', () => {
  writeFileSync(join(tree, 'src/a.ts'), `export const a: number = 'text'\n`)
  expect(build('ts').status).not.toBe(0)
  expect(build('ts').status).not.toBe(0)
})

test('native: without a compiler it is skipped, with a message about the fallback', () => {
  const { status, stderr } = build('native', {
    PATH: '',
    CXX: '',
    MAKE: '',
    PYTHON: '',
    SKEIN_REQUIRE_NATIVE: '',
  })
  expect(status).toBe(0)
  expect(stderr).toMatch(
    /skipped, not found: a C\+\+ compiler \(g\+\+\), make, python3; transport 'auto' will use 'net'/,
  )
})

test('native: without a compiler it is an error if SKEIN_REQUIRE_NATIVE is set', () => {
  const { status, stderr } = build('native', {
    PATH: '',
    CXX: '',
    MAKE: '',
    PYTHON: '',
    SKEIN_REQUIRE_NATIVE: '1',
  })
  expect(status).toBe(1)
  expect(stderr).toMatch(/cannot be built, not found: a C\+\+ compiler/)
})

test('native: on Windows it is skipped, even with a compiler', () => {
  const preload = join(tree, 'windows.cjs')
  writeFileSync(
    preload,
    `require('node:child_process')\nObject.defineProperty(process, 'platform', { value: 'win32' })`,
  )
  const { status, stderr } = build('native', {
    NODE_OPTIONS: `--require ${preload}`,
    SKEIN_REQUIRE_NATIVE: '',
  })
  expect(status).toBe(0)
  expect(stderr).toMatch(/skipped, Windows is not supported; transport 'auto' will use 'net'/)
})

test('an unknown part is refused', () => {
  expect(build('rust').status).toBe(2)
})
