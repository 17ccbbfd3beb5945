// Copies the up-to-date cross-compiled binaries into prebuilds/, which ships. By default all platforms are
// required, as for publishing. With --if-built, a stripped local build stands in for this machine's platform.
import { spawnSync } from 'node:child_process'
import { copyFileSync, existsSync, mkdirSync, renameSync, rmSync, statSync } from 'node:fs'
import { basename, dirname, join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { crossBinary, currentTargets, TARGETS } from './cross/targets.mjs'
import { binaryPath, dilationBeside, prebuildPath } from './paths.mjs'

/** The newest glibc that a local build may require: that of RHEL 9. */
const GLIBC_MAX = [2, 34]
/** Libraries that are always available, because Node.js itself links them. */
const LIBRARIES_ALLOWED = new Set([
  'libc.so.6',
  'libgcc_s.so.1',
  'libm.so.6',
  'libpthread.so.0',
  'libdl.so.2',
  'ld-linux-x86-64.so.2',
  'ld-linux-aarch64.so.1',
])

const root = join(dirname(fileURLToPath(import.meta.url)), '../..')
const built = binaryPath(root)
const shipped = prebuildPath(root)

const current = currentTargets()
const missing = TARGETS.filter((target) => !current.includes(target))
if (missing.length > 0 && !process.argv.includes('--if-built')) {
  const names = missing.map(({ name }) => name).join(', ')
  console.error(`stage-binary: no up-to-date binary for ${names}; run: npm run cross -- build`)
  process.exit(1)
}
for (const target of current) ship(target)
// Remove stale binaries of earlier runs.
for (const path of missing.map(stagedPath))
  if (path !== shipped) rmSync(dirname(path), { recursive: true, force: true })
if (current.length > 0) console.log(`stage-binary: ${current.map(({ name }) => name).join(', ')}`)
if (!current.map(stagedPath).includes(shipped)) shipOwnBuild()

function stagedPath({ name }) {
  return join(root, 'prebuilds', name, 'skein.node')
}

function ship(target) {
  copyAtomically(crossBinary(target), stagedPath(target))
  shipDilation(crossBinary(target), stagedPath(target))
}

function shipDilation(builtAddon, shippedAddon) {
  const library = dilationBeside(builtAddon)
  if (existsSync(library)) copyAtomically(library, dilationBeside(shippedAddon))
}

function copyAtomically(from, to) {
  const fresh = `${from}.${process.pid}`
  copyFileSync(from, fresh)
  mkdirSync(dirname(to), { recursive: true })
  renameSync(fresh, to)
}

function shipOwnBuild() {
  const optional = process.env.SKEIN_REQUIRE_NATIVE !== '1'
  if (optional && !existsSync(built)) {
    console.log('stage-binary: no native binary was built, so the package will use the net transport')
    return
  }
  shipDilation(built, shipped)
  try {
    stripAndStage()
  } catch (error) {
    console.error(`stage-binary: ${error.message}`)
    if (optional) keepForThisMachine()
    else process.exitCode = 1
  }
}

function keepForThisMachine() {
  mkdirSync(dirname(shipped), { recursive: true })
  copyFileSync(built, shipped)
  console.error(`stage-binary: ${relative(root, shipped)} may not be portable; do not publish it`)
}

function stripAndStage() {
  if (!existsSync(built)) throw new Error(`${relative(root, built)} is missing; run: npm run build:native`)
  // System requirements are only checked on Linux with glibc.
  if (!basename(dirname(shipped)).startsWith('linux-')) return keepForThisMachine()
  mkdirSync(dirname(shipped), { recursive: true })
  // Replace the binary atomically, since a process may be loading it. The temporary file stays outside
  // prebuilds/, which `npm pack` may be reading.
  const fresh = `${built}.${process.pid}`
  try {
    output('strip', ['--strip-unneeded', '-o', fresh, built])
    const report = inspect(fresh)
    renameSync(fresh, shipped)
    console.log(
      `stage-binary: ${relative(root, shipped)}, ${(statSync(shipped).size / 1024).toFixed(0)} KiB, ${report}`,
    )
  } finally {
    rmSync(fresh, { force: true })
  }
}

/** Describes the binary's system requirements. Throws if it would not be portable. */
function inspect(binary) {
  const libraries = [...output('readelf', ['-d', binary]).matchAll(/\(NEEDED\).*\[(.+)\]/g)].map(
    ([, name]) => name,
  )
  const foreign = libraries.filter((name) => !LIBRARIES_ALLOWED.has(name))
  if (foreign.length > 0) throw new Error(`needs ${foreign.join(', ')}, which must be linked statically`)
  const glibc = highestGlibc(output('objdump', ['-T', binary]))
  if (compareVersions(glibc, GLIBC_MAX) > 0) {
    throw new Error(`needs glibc ${glibc.join('.')}, at most ${GLIBC_MAX.join('.')} is allowed`)
  }
  return `needs glibc ${glibc.join('.')} or later, links ${libraries.join(', ')}`
}

/** The highest GLIBC_x.y among the versions of dynamic symbols. */
function highestGlibc(symbols) {
  const versions = [...symbols.matchAll(/GLIBC_(\d+)\.(\d+)/g)].map(([, major, minor]) => [
    Number(major),
    Number(minor),
  ])
  if (versions.length === 0) throw new Error('names no glibc version: not a glibc binary')
  return versions.sort(compareVersions).at(-1)
}

function compareVersions(a, b) {
  return a[0] - b[0] || a[1] - b[1]
}

function output(command, args) {
  const { status, stdout, stderr, error } = spawnSync(command, args, { encoding: 'utf8' })
  if (error !== undefined) throw new Error(`${command} cannot be run (${error.message}); install binutils`)
  if (status !== 0) throw new Error(`${command} ${args.join(' ')}: ${stderr.trim()}`)
  return stdout
}
