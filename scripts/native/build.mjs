// Builds the addon into build/Release if its sources, the Node.js version or the compiler flags have changed.
// Works in a checkout, and in an installed package with npm's node-gyp. Uses local Node.js headers if
// present.
//
//   --without-tests  skips the C++ unit tests, which a checkout otherwise builds too
//   --if-possible    succeeds without an addon if tools are missing, unless SKEIN_REQUIRE_NATIVE=1
//   SKEIN_WERROR=1   treats warnings as errors
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  accessSync,
  constants,
  existsSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { availableParallelism } from 'node:os'
import { delimiter, dirname, join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { binaryPath, prebuildPath, writeUnitySources } from './paths.mjs'

const root = join(dirname(fileURLToPath(import.meta.url)), '../..')
const stampFile = join(root, 'build/.skein-native')
const testBinary = join(root, 'build/Release/skein_native_test')
const withTests = existsSync(join(root, 'native/test')) && !process.argv.includes('--without-tests')
const werror = process.env.SKEIN_WERROR === '1'
const nodeGyp = [
  join(root, 'node_modules/node-gyp/bin/node-gyp.js'),
  process.env.npm_config_node_gyp ?? '',
].find((path) => existsSync(path))

const obstacle = findObstacle()
if (obstacle === undefined) {
  const stamp = stampOfInputs()
  const outputs = withTests ? [binaryPath(root), testBinary] : [binaryPath(root)]
  const fresh =
    outputs.every((path) => existsSync(path)) &&
    existsSync(stampFile) &&
    readFileSync(stampFile, 'utf8') === stamp
  if (!fresh && build()) writeFileSync(stampFile, stamp)
  if (process.exitCode !== 1) removeOlderPrebuild()
} else {
  const optional = process.argv.includes('--if-possible') && process.env.SKEIN_REQUIRE_NATIVE !== '1'
  const consequence = existsSync(prebuildPath(root))
    ? 'the prebuilt binary is used, without any changes under native/'
    : "transport 'auto' will use 'net': heartbeats are then sent from the JavaScript thread and stalls are not reported"
  console.error(
    `build: native addon ${optional ? 'skipped' : 'cannot be built'}, ${obstacle}; ${consequence}`,
  )
  process.exitCode = optional ? 0 : 1
}

function build() {
  if (withTests) writeUnitySources(root, ['test'])
  // An old test binary would otherwise look up to date.
  else rmSync(testBinary, { force: true })
  const given = { skein_tests: withTests, skein_werror: werror }
  const options = Object.entries(given).map(([name, isOn]) => `-D${name}=${isOn ? 1 : 0}`)
  // An installed package has no binding.gyp, and must not keep one: pnpm and yarn would compile it again.
  const gypFile = join(root, 'binding.gyp')
  const isTemporary = !existsSync(gypFile)
  if (isTemporary) writeFileSync(gypFile, "{'includes': ['native/skein.gypi']}\n")
  try {
    // make recompiles only the folders that changed.
    runGyp('configure', [...nodedir(), '--', ...options])
    runGyp('build', ['--jobs', String(availableParallelism()), ...nodedir()])
  } catch (error) {
    console.error(`build: ${error.message}`)
    process.exitCode = 1
    return false
  } finally {
    if (isTemporary) rmSync(gypFile, { force: true })
  }
  return true
}

function nodedir() {
  const prefix = dirname(dirname(process.execPath))
  return existsSync(join(prefix, 'include/node/node_api.h')) ? [`--nodedir=${prefix}`] : []
}

function runGyp(command, args) {
  const loud = process.env.SKEIN_VERBOSE === '1' ? [] : ['--loglevel=error']
  const { status, error } = spawnSync(process.execPath, [nodeGyp, command, ...loud, ...args], {
    cwd: root,
    stdio: ['ignore', process.env.SKEIN_VERBOSE === '1' ? 'inherit' : 'ignore', 'inherit'],
  })
  if (error !== undefined) throw error
  if (status !== 0) {
    throw new Error(`node-gyp ${command} failed; SKEIN_VERBOSE=1 shows its whole output`)
  }
}

/** The loader prefers a prebuilt binary, so remove one that would shadow a newer build. */
function removeOlderPrebuild() {
  const shipped = prebuildPath(root)
  if (existsSync(shipped) && statSync(shipped).mtimeMs < statSync(binaryPath(root)).mtimeMs) rmSync(shipped)
}

function findObstacle() {
  if (process.platform === 'win32') return 'Windows is not supported'
  const missing = missingTools()
  return missing.length === 0 ? undefined : `not found: ${missing.join(', ')}`
}

/** Lists the tools that node-gyp needs and cannot find. CXX, MAKE and PYTHON may name them. */
function missingTools() {
  const wanted = [
    ['a C++ compiler (g++)', [process.env.CXX, 'g++', 'c++', 'clang++']],
    ['make', [process.env.MAKE, 'make', 'gmake']],
    ['python3', [process.env.PYTHON, 'python3', 'python']],
  ]
  const tools = wanted.filter(([, names]) => !names.some(isExecutable)).map(([label]) => label)
  return nodeGyp === undefined ? [...tools, 'node-gyp (`npm run build:native` provides it)'] : tools
}

function isExecutable(name) {
  if (name === undefined || name === '') return false
  const candidates = name.includes('/')
    ? [name]
    : (process.env.PATH ?? '').split(delimiter).map((dir) => join(dir, name))
  return candidates.some((path) => {
    try {
      accessSync(path, constants.X_OK)
      return true
    } catch {
      return false
    }
  })
}

/** A hash of the sources' names, sizes and modification times, and of the build settings. */
function stampOfInputs() {
  const hash = createHash('sha256')
  for (const path of filesBelow(join(root, 'native'))) {
    const { size, mtimeMs } = statSync(path)
    hash.update(`${relative(root, path)} ${size} ${mtimeMs}\n`)
  }
  const { CC = '', CXX = '', CFLAGS = '', CXXFLAGS = '', LDFLAGS = '' } = process.env
  const { version, arch, platform, execPath } = process
  hash.update(
    JSON.stringify({ version, arch, platform, execPath, CC, CXX, CFLAGS, CXXFLAGS, LDFLAGS, werror }),
  )
  return hash.digest('hex')
}

function filesBelow(dir) {
  return readdirSync(dir, { recursive: true })
    .map((name) => join(dir, name))
    .filter((path) => statSync(path).isFile())
    .sort()
}
