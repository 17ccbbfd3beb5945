import { existsSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { dirname, join, relative, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { configDefaults, defineConfig, type Plugin } from 'vitest/config'
import { BaseSequencer, type TestSpecification } from 'vitest/node'

const ROOT = dirname(fileURLToPath(import.meta.url))

/** Package managers, bundlers and type checkers: they compute, and CI runs them beside the real nodes that leave a core idle. */
const INSTALLS = ['git-without-compiler', 'managers', 'bundlers', 'types'].map(
  (name) => `test/package/install/${name}.test.ts`,
)

/**
 * Half of the time, for checks that hardly ever fail where all others pass: other package managers and bundlers, long swarms, planted bugs,
 * the transports once more with TLS, whole clusters for a minute. `npm test` leaves them out; `npm run test:all` has them, and so has CI.
 */
const THOROUGH = [
  ...['pack/git', 'sim/planted', 'sim/swarm'],
  ...['contract/net-tls', 'contract/native-tls', 'contract/interop-tls'],
  ...['integration/partition', 'integration/load', 'integration/load-program', 'native/churn'],
]
  .map((name) => `test/${name}.test.ts`)
  .concat(INSTALLS)

/** Looks for a `binding.gyp`, which lies there while a test of `pack` rebuilds a stale addon: it must not run beside those. */
const MANIFEST = ['test/repo/source/package.test.ts']

/** Computes: without clocks, sockets and state of its own outside a test. */
const PURE = ['core', 'detectors', 'sim', 'wire'].map((folder) => `test/${folder}/**/*.test.ts`)

/** The longest of these, and one test after the other: CI begins it first, or it would end alone. */
const PLANTED = ['test/sim/planted.test.ts']

/** In CI they get only the time that others leave, and no clock decides what comes of them. */
const COMPUTING = {
  maxWorkers: '100%',
  testTimeout: 1_200_000,
  hookTimeout: 1_200_000,
  sequence: { groupOrder: 0 },
}

/** Those that mostly wait: whoever shares the processor with them makes them slower, and nothing else. */
const PATIENT = [
  ...[
    'contract',
    'control-socket',
    'directory',
    'discovery',
    'messaging',
    'operating',
    'sessions',
    'snapshots',
  ],
  ...[
    'storage',
    'tools',
    'transport',
    'work',
    'locks',
    'client',
    'zones',
    'accuracy/protocols',
    'bench',
    'bootstrap',
    'management',
    'metrics',
  ],
  ...['frameworks', 'otel', 'pack', 'tidy'],
].map((folder) => `test/${folder}/**/*.test.ts`)

/** Real nodes that mostly wait for each other's timers: three of these files share two cores without being late. */
const IDLE = [
  ...['cli', 'cluster', 'contract/net-tls', 'contract/native-tls', 'contract/interop-tls'],
  ...[
    'examples',
    'integration/partition',
    'native/exit',
    'accuracy/report',
    'readme',
    'released',
    'scenarios',
  ],
].map((path) => (path.includes('/') ? `test/${path}.test.ts` : `test/${path}/**/*.test.ts`))

/** An installation has a time limit that users were promised: no other test takes the processor from its compiler. */
const COMPILES = ['test/package/install/git.test.ts']

/** Needs a process of its own: a variable of its environment decides how a package loads, once for each process. */
const ALONE = ['test/operate/management/options.test.ts']

/** Small files that take long. In a fresh checkout vitest goes by size: they would begin last, and end alone. */
const LONG = [
  'contract/net',
  'contract/native',
  'contract/net-tls',
  'contract/native-tls',
  'sim/plans',
  'sim/swarm',
  'sim/units',
].map((name) => join(ROOT, `test/${name}.test.ts`))

class LongOnesFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files)
    const projects = [...new Set(sorted.map(({ project }) => project))]
    const rankOf = ({ project, moduleId }: TestSpecification) =>
      2 * projects.indexOf(project) + (LONG.includes(resolve(moduleId)) ? 0 : 1)
    return sorted.toSorted((a, b) => rankOf(a) - rankOf(b))
  }
}

/** Who mostly waits leaves a core to somebody else. */
const WAITING_WORKERS = Math.ceil(availableParallelism() * 1.5)

// Node.js 20 reads these certificates at each start, which takes it several times as long as all else, and the tests start processes all the time.
// Only package managers need them (`test/package/install/support.ts`).
if (process.env['NODE_EXTRA_CA_CERTS'] !== undefined) {
  process.env['SKEIN_DOWNLOAD_CA_CERTS'] = process.env['NODE_EXTRA_CA_CERTS']
  delete process.env['NODE_EXTRA_CA_CERTS']
}

/** npm says which script it runs. */
const script = process.env['npm_lifecycle_event']

/** Whoever names a file gets it. */
const leftOut = script === 'test' ? THOROUGH : []

/**
 * These scripts run after a build, and their tests get the build where they import the source: it is what users run, and no worker has to
 * transform it. `npx vitest` runs the source as it is saved.
 */
const isBuilt = ['test', 'test:all', 'test:built'].includes(script ?? '')

const buildForSource: Plugin = {
  name: 'build-for-source',
  enforce: 'pre',
  resolveId(id, importer) {
    if (importer === undefined || !id.startsWith('.') || !id.endsWith('.js')) return undefined
    const path = relative(join(ROOT, 'src'), resolve(dirname(importer), id))
    const built = join(ROOT, 'dist', path)
    // The source of pages is bundled, and has no module of its own there.
    return path.startsWith('..') || !existsSync(built) ? undefined : built
  },
}

export default defineConfig({
  plugins: isBuilt ? [buildForSource] : [],
  test: {
    server: { deps: { external: isBuilt ? [/\/dist\/.+\.js$/] : [] } },
    pool: 'forks',
    sequence: { sequencer: LongOnesFirst },
    exclude: [...configDefaults.exclude, ...leftOut],
    testTimeout: 60_000,
    hookTimeout: 60_000,
    // A process serves one file after the other, and loads the source once: whatever a test leaves behind, the next one meets.
    isolate: false,
    projects: [
      {
        extends: true,
        test: {
          name: 'pure',
          include: [...PURE, ...MANIFEST],
          exclude: [...configDefaults.exclude, ...leftOut, ...PLANTED],
          ...COMPUTING,
        },
      },
      { extends: true, test: { name: 'planted', include: PLANTED, ...COMPUTING } },
      {
        extends: true,
        test: {
          name: 'patient',
          include: PATIENT,
          exclude: [
            ...configDefaults.exclude,
            ...leftOut,
            ...ALONE,
            ...IDLE,
            ...COMPILES,
            ...INSTALLS,
            ...MANIFEST,
          ],
          maxWorkers: WAITING_WORKERS,
          // Against hanging only. Compilers and package managers among these take 40 s where they get a third of a core.
          testTimeout: 180_000,
          hookTimeout: 180_000,
          sequence: { groupOrder: 1 },
        },
      },
      {
        extends: true,
        test: {
          name: 'alone',
          include: ALONE,
          isolate: true,
          maxWorkers: WAITING_WORKERS,
          sequence: { groupOrder: 1 },
        },
      },
      {
        extends: true,
        test: { name: 'idle', include: IDLE, maxWorkers: WAITING_WORKERS, sequence: { groupOrder: 2 } },
      },
      { extends: true, test: { name: 'compiles', include: COMPILES, sequence: { groupOrder: 4 } } },
      {
        extends: true,
        test: {
          name: 'installs',
          include: INSTALLS,
          testTimeout: 180_000,
          hookTimeout: 180_000,
          sequence: { groupOrder: 3 },
        },
      },
      // Real nodes, one file at a time on two cores: clocks run on while others compute.
      {
        extends: true,
        test: {
          name: 'live',
          include: ['test/**/*.test.ts'],
          exclude: [...PURE, ...PATIENT, ...IDLE, ...leftOut],
          sequence: { groupOrder: 3 },
        },
      },
    ],
  },
})
