/**
 * Checks the tarball's contents, installs it without scripts or a compiler, and runs it on both transports.
 */
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import manifest from '../../../package.json' with { type: 'json' }
import {
  bareEnvironment,
  COMMAND_TIMEOUT_MS,
  GUIDE_EXAMPLE_OUTPUT,
  guideExample,
  INSTALL_FLAGS,
  makeProject,
  makeScratch,
  NO_BINARY,
  type Packed,
  pack,
  run,
  withNative,
} from './support.js'

/** Excludes binaries. `npm run cross -- check` limits the size with all six. */
const TARBALL_BYTES_MAX = 2.5 * 1024 * 1024

let scratch: string
let project: string
let packed: Packed
let bare: NodeJS.ProcessEnv

function script(name: string, text: string): string {
  writeFileSync(join(project, name), text)
  return run('node', [name], project, bare)
}

beforeAll(() => {
  scratch = makeScratch()
  project = makeProject(scratch)
  packed = pack(scratch)
  bare = bareEnvironment(scratch)
  run('npm', ['install', ...INSTALL_FLAGS, join(scratch, packed.filename)], project, bare)
}, 2 * COMMAND_TIMEOUT_MS)

afterAll(() => rmSync(scratch, { recursive: true, force: true }))

describe('the tarball', () => {
  test('contains the runtime files and no development files, within its size limit', () => {
    const paths = packed.files.map(({ path }) => path)
    for (const path of [
      'dist/entries/index.js',
      'dist/types/node/index.d.ts',
      'dist/cli/main.js',
      'README.md',
      'docs/reference/api/README.md',
      'package.json',
      'scripts/native/build.mjs',
    ]) {
      expect(paths).toContain(path)
    }
    expect(
      paths.filter((path) =>
        /^(src|test|bench|scripts\/(?!native\/(build|paths))|\.)|\/\.|native\/test|\.test\./.test(path),
      ),
    ).toEqual([])
    const binaryBytes = paths
      .filter((path) => path.startsWith('prebuilds/'))
      .reduce(
        (sum, path) => sum + gzipSync(readFileSync(join(project, 'node_modules/skein', path))).length,
        0,
      )
    expect(packed.size - binaryBytes).toBeLessThan(TARBALL_BYTES_MAX)
  })

  test('contains the library only as a bundle', () => {
    const modules = packed.files.map(({ path }) => path).filter((path) => /^dist\/.*\.js$/.test(path))
    expect(modules.filter((path) => !/\/(entries|page|dashboard)\//.test(path))).toEqual(['dist/cli/main.js'])
  })

  test('has no binding.gyp, which would make pnpm and yarn compile it', () => {
    expect(packed.files.map(({ path }) => path)).not.toContain('binding.gyp')
  })

  test('has only names that Windows and macOS can unpack', () => {
    const paths = packed.files.map(({ path }) => path.toLowerCase())
    expect(
      paths.filter((path) => /[:*?"<>|\\]|[. ](\/|$)|(^|\/)(con|prn|aux|nul|com\d|lpt\d)([./]|$)/.test(path)),
    ).toEqual([])
    expect(new Set(paths).size).toBe(paths.length)
  })

  test('has the binary for this platform', ({ skip }) => {
    skip(!withNative, NO_BINARY)
    expect(packed.files.map(({ path }) => path)).toContain(
      `prebuilds/${process.platform}-${process.arch}/skein.node`,
    )
  })
})

describe('installed with scripts off and no compiler', () => {
  /** Two nodes in one process: the second joins through the first, both leave. */
  const joinTwo = (transport: string): string => `
    import { joinCluster } from 'skein'
    const common = { name: 'pack', listen: '127.0.0.1:0', transport: '${transport}', joinTimeoutMs: 20_000 }
    const a = await joinCluster({ ...common, nodeId: 'a' })
    const b = await joinCluster({ ...common, nodeId: 'b', seeds: [a.self.address] })
    console.log(b.state.members.map((m) => m.nodeId).sort().join(), b.state.members.every((m) => m.status === 'up'))
    await b.leave()
    await a.leave()
    console.log((await b.closed).reason, (await a.closed).reason)
  `

  test('two nodes join and leave over node:net', () => {
    expect(script('net.mjs', joinTwo('net'))).toBe('a,b true\nleft left\n')
  })

  test('two nodes join and leave over the native transport', ({ skip }) => {
    skip(!withNative, NO_BINARY)
    expect(script('native.mjs', joinTwo('native'))).toBe('a,b true\nleft left\n')
  })

  test('a load test runs in dilated time', ({ skip }) => {
    skip(!withNative || process.platform !== 'linux', NO_BINARY)
    const load = ['node_modules/skein/dist/cli/main.js', 'load', '--nodes', '2', '--dilate', '2', '--json']
    expect(JSON.parse(run('node', load, project, bare))).toMatchObject({ ok: true, dilation: 2 })
  })

  test('the three-node example runs', () => {
    expect(script('three-nodes.mjs', guideExample(27_360))).toMatch(GUIDE_EXAMPLE_OUTPUT)
  })

  test("require('skein') works from CommonJS", () => {
    const text = `const { joinCluster, isSkeinError } = require('skein')\nconsole.log(typeof joinCluster, isSkeinError({}))\n`
    expect(script('required.cjs', text)).toBe('function false\n')
    const both = `import { createRequire } from 'node:module'
      import { SkeinError } from 'skein'
      const path = createRequire(import.meta.url).resolve('skein')
      console.log((await import(path)).SkeinError === SkeinError)`
    expect(script('both.mjs', both)).toBe('true\n')
  })

  test('every sub-path can be imported, or names the optional package that it needs', () => {
    const text = `
      import { readFileSync } from 'node:fs'
      const { exports, peerDependencies } = JSON.parse(readFileSync('node_modules/skein/package.json', 'utf8'))
      for (const path of Object.keys(exports).filter((path) => !path.endsWith('.json'))) {
        await import('skein' + path.slice(1)).catch(({ code, message }) => {
          const needs = Object.keys(peerDependencies).some((name) => message.includes("'" + name + "'"))
          if (code !== 'ERR_MODULE_NOT_FOUND' || !needs) console.log(path, message)
        })
      }`
    expect(script('sub-paths.mjs', text)).toBe('')
  })

  test.each([
    'simulate --seeds 2 --nodes 3 --duration 10s',
    'load --nodes 3 --scenario form --report load.html',
  ])('`skein %s` finds its workers and pages', (command) => {
    expect(run('npx', ['--no-install', 'skein', ...command.split(' ')], project, bare)).not.toBe('')
  })

  test('the command prints its version', () => {
    expect(run('npx', ['--no-install', 'skein', '--version'], project, bare)).toBe(`${manifest.version}\n`)
  })
})
