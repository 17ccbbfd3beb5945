// Runs the C++ unit tests and the native transport's tests under sanitizers. Exits with 1 on any report or
// failure. The argument `address` finds memory errors and undefined behaviour, and `thread` finds data races.
// The default is both. SKEIN_FUZZ_INPUTS=N runs only the fuzzer, seeded by SKEIN_FUZZ_SEED. `--quick`, which
// CI uses for every change, builds only the addon, and runs its contract and the tests with malformed input.
//
// Needs Linux, python3, make, and g++ with libasan, libubsan and libtsan. If vm.mmap_rnd_bits is above 28,
// libtsan before GCC 14 needs `setarch -R`.
//
// Builds in a copy of the tree under build/sanitize. Node.js is not instrumented, so the sanitizer is
// preloaded. Only the unit tests are checked for leaks, because Node.js does not free its memory on exit.
import { spawnSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
} from 'node:fs'
import { availableParallelism } from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { binaryPath } from './paths.mjs'

const root = join(dirname(fileURLToPath(import.meta.url)), '../..')
const COPIED = [
  ...['dist', 'native', 'scripts', 'src', 'test'],
  ...['package.json', 'tsconfig.json', 'vitest.config.ts'],
]
const ALL_SUITES = [
  ...['native', 'interop', 'memory'].map((name) => `test/transport/contract/${name}`),
  'test/transport/native',
  'test/messaging/straight/busy-poll',
]
const QUICK_SUITES = [
  'test/transport/contract/native.slow',
  'test/messaging/straight/busy-poll',
  ...['bursts', 'fuzz-seeded', 'inbox', 'straight'].map((name) => `test/transport/native/${name}`),
]
const isQuick = process.argv.includes('--quick')
const isFuzzing = process.env.SKEIN_FUZZ_INPUTS !== undefined
const SUITES = isFuzzing ? ['test/transport/native/fuzz-seeded'] : isQuick ? QUICK_SUITES : ALL_SUITES
const BOUND_MS = (isFuzzing ? 240 : 45) * 60 * 1000

const KINDS = {
  address: {
    flags: '-fsanitize=address,undefined -fno-sanitize-recover=all',
    library: 'libasan.so',
    symbol: '__asan_init',
    // A small quarantine keeps the tests that bound process memory meaningful.
    options: (reports, isNode) => ({
      ASAN_OPTIONS: `detect_leaks=${isNode ? 0 : 1}:quarantine_size_mb=4:detect_stack_use_after_return=1:strict_string_checks=1:log_path=${reports}/address`,
      UBSAN_OPTIONS: `print_stacktrace=1:log_path=${reports}/undefined`,
    }),
  },
  thread: {
    flags: '-fsanitize=thread',
    library: 'libtsan.so',
    symbol: '__tsan_init',
    // Node.js and V8 synchronize with uninstrumented atomics, which would cause false reports.
    options: (reports, isNode) => ({
      TSAN_OPTIONS: `ignore_noninstrumented_modules=${isNode ? 1 : 0}:second_deadlock_stack=1:log_path=${reports}/thread`,
    }),
  },
}

const wanted = process.argv.slice(2).filter((word) => word !== '--quick')
const unknown = wanted.filter((name) => !Object.hasOwn(KINDS, name))
if (unknown.length > 0) {
  console.error(
    `sanitize: unknown kind "${unknown[0]}"; use ${Object.keys(KINDS).join(', ')} or nothing for both`,
  )
  process.exit(2)
}
if (!existsSync(join(root, 'dist'))) {
  console.error('sanitize: the tests need dist. Run npm run build first')
  process.exit(2)
}
const outcomes = (wanted.length === 0 ? Object.keys(KINDS) : wanted).map((name) => sanitize(name))
for (const { line } of outcomes) console.log(line)
const isClean = outcomes.every((outcome) => outcome.isClean)
console.log(isClean ? 'sanitize: clean' : 'sanitize: FAILED')
process.exit(isClean ? 0 : 1)

function sanitize(name) {
  const kind = KINDS[name]
  const tree = join(root, 'build/sanitize', isQuick ? `${name}-quick` : name)
  const reports = join(tree, 'reports')
  const library = libraryOf(kind)
  if (library === undefined)
    return { isClean: false, line: `${name}: the C++ compiler has no ${kind.library}` }
  console.log(`== ${name}: build in ${tree}`)
  copyTree(tree)
  if (!build(tree, kind)) return { isClean: false, line: `${name}: not built` }

  const unit =
    isQuick || run(join(tree, 'build/Release/skein_native_test'), [], tree, kind.options(reports, false))
  console.log(`== ${name}: ${SUITES.join(' ')}`)
  const suites = runSuites(tree, {
    ...kind.options(reports, true),
    LD_PRELOAD: library,
    SKEIN_SANITIZER: name,
  })

  const found = readdirSync(reports)
  for (const file of found) console.error(readFileSync(join(reports, file), 'utf8'))
  return {
    isClean: unit && suites.isClean && found.length === 0,
    line: `${name}: unit tests ${isQuick ? 'skipped' : unit ? 'passed' : 'FAILED'}; ${suites.passed} tests passed, ${suites.failed} failed; ${found.length} reports`,
  }
}

/** Preserves modification times, so that the build is incremental. */
function copyTree(tree) {
  mkdirSync(tree, { recursive: true })
  for (const path of [...COPIED, 'reports']) rmSync(join(tree, path), { recursive: true, force: true })
  for (const path of COPIED)
    cpSync(join(root, path), join(tree, path), { recursive: true, preserveTimestamps: true })
  if (!existsSync(join(tree, 'node_modules')))
    symlinkSync(join(root, 'node_modules'), join(tree, 'node_modules'))
  mkdirSync(join(tree, 'reports'))
}

function build(tree, { flags, symbol }) {
  // Optimising takes longer than it saves in a quick run.
  const [level, ...options] = isQuick ? ['-g1 -O0', '--without-tests'] : ['-g -O1']
  const built = run(process.execPath, [join(tree, 'scripts/native/build.mjs'), ...options], tree, {
    CXXFLAGS: `${flags} -fno-omit-frame-pointer ${level}`,
    LDFLAGS: flags,
  })
  if (!built) return false
  // An uninstrumented build would pass without checking anything.
  const isInstrumented = readFileSync(binaryPath(tree)).includes(symbol)
  if (!isInstrumented) console.error(`sanitize: ${binaryPath(tree)} does not refer to ${symbol}`)
  return isInstrumented
}

/** The compiler answers with the bare name when it has no such library. */
function libraryOf({ library }) {
  const { stdout } = spawnSync(process.env.CXX ?? 'g++', [`-print-file-name=${library}`], {
    encoding: 'utf8',
  })
  const path = stdout?.trim() ?? ''
  return path.includes('/') ? realpathSync(path) : undefined
}

function runSuites(tree, environment) {
  const record = join(tree, 'build/record.json')
  rmSync(record, { force: true })
  const vitest = join(tree, 'node_modules/vitest/vitest.mjs')
  const reporters = ['--reporter=default', '--reporter=json', `--outputFile=${record}`]
  const ended = run(process.execPath, [vitest, 'run', ...reporters, ...SUITES], tree, {
    ...environment,
    SKEIN_REQUIRE_NATIVE: '1',
    SKEIN_TEST_BUILT: '1',
    // Instrumented TLS handshakes miss their timeouts if test files compete for the cores.
    VITEST_MAX_WORKERS: `${Math.ceil(availableParallelism() / 2)}`,
  })
  if (!existsSync(record)) return { isClean: false, passed: 0, failed: 0 }
  const { numPassedTests: passed, numFailedTests: failed } = JSON.parse(readFileSync(record, 'utf8'))
  return { isClean: ended && failed === 0 && passed > 0, passed, failed }
}

function run(command, args, cwd, environment) {
  const { status, signal, error } = spawnSync(command, args, {
    cwd,
    env: { ...process.env, ...environment },
    stdio: 'inherit',
    timeout: BOUND_MS,
  })
  if (status !== 0) console.error(`sanitize: ${command} ended with ${error?.message ?? signal ?? status}`)
  return status === 0
}
