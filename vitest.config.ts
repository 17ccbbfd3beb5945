/**
 * The name of a test file selects its project:
 *
 * - `x.test.ts` (unit) depends on no real clock.
 * - `x.io.test.ts` uses sockets, files or real timers, and tolerates other tests beside it.
 * - `x.live.test.ts` runs alone, in a process of its own.
 * - `test/package/install` (package) runs package managers, bundlers and compilers.
 *
 * `.slow` before these suffixes marks a file that takes more than about 1 s. `npm test` leaves such files out.
 * With `SKEIN_TEST_BUILT=1`, imports of `src` load `dist` instead.
 */
import { existsSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { dirname, join, relative, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { defineConfig, type Plugin, type TestUserConfig } from 'vitest/config'
import { WAIT_MS } from './test/support/wait.js'

const ROOT = dirname(fileURLToPath(import.meta.url))
const INSTALL = 'test/package/install'
const isBuilt = process.env['SKEIN_TEST_BUILT'] === '1'

// Node.js 20 parses extra certificates at every start, which slows down each process that a test spawns.
// Only package managers need them: `test/package/install/support.ts` passes them on.
if (process.env['NODE_EXTRA_CA_CERTS'] !== undefined) {
  process.env['SKEIN_DOWNLOAD_CA_CERTS'] = process.env['NODE_EXTRA_CA_CERTS']
  delete process.env['NODE_EXTRA_CA_CERTS']
}

/** Redirects imports of `src` to `dist`, so that no worker has to transform the library. */
const useBuild: Plugin = {
  name: 'use-build',
  enforce: 'pre',
  resolveId(id, importer) {
    if (importer === undefined || !id.startsWith('.') || !id.endsWith('.js')) return undefined
    const path = relative(join(ROOT, 'src'), resolve(dirname(importer), id))
    const built = join(ROOT, 'dist', path)
    // Browser code is bundled into pages, and has no module of its own in `dist`.
    return path.startsWith('..') || !existsSync(built) ? undefined : built
  },
}

/** In the order in which they run. The timeouts only catch hangs: CI runs some projects at low priority. */
const PROJECTS: (TestUserConfig & { testTimeout: number })[] = [
  {
    name: 'unit',
    // Negated patterns, because a project's `exclude` would override `--exclude`.
    include: ['test/**/*.test.ts', '!**/*.{io,live}.test.ts', `!${INSTALL}/**`],
    maxWorkers: '100%',
    testTimeout: 2_400_000,
  },
  {
    name: 'io',
    include: ['test/**/*.io.test.ts'],
    // These tests mostly wait.
    maxWorkers: Math.ceil(availableParallelism() * 1.5),
    testTimeout: 300_000,
  },
  { name: 'live', include: ['test/**/*.live.test.ts'], maxWorkers: 1, isolate: true, testTimeout: 180_000 },
  { name: 'package', include: [`${INSTALL}/*.test.ts`], maxWorkers: 1, testTimeout: 900_000 },
]

export default defineConfig({
  plugins: isBuilt ? [useBuild] : [],
  test: {
    server: { deps: { external: isBuilt ? [/\/dist\/.+\.js$/] : [] } },
    pool: 'forks',
    expect: { poll: { timeout: WAIT_MS } },
    setupFiles: ['test/support/setup.ts'],
    // A worker loads the library once and runs many files, so tests must clean up global state.
    isolate: false,
    projects: PROJECTS.map((project, groupOrder) => ({
      extends: true,
      test: { ...project, hookTimeout: project.testTimeout, sequence: { groupOrder } },
    })),
  },
})
