// Zig as a C and C++ compiler for one target, with the flags of native/skein.gypi.
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { ROOT, workFolder } from './targets.mjs'
import { TOOLS } from './tool-paths.mjs'

const ZIG = process.env.ZIG ?? join(TOOLS, 'zig/bin/zig')

/** Shared by all programs, because Zig rebuilds its C++ library for each combination of these flags. */
const CODE = ['-O2', '-fPIC', '-s']

const LANGUAGE = [
  ...['-std=c++20', '-fno-exceptions', '-fno-rtti', '-fvisibility=hidden', '-fvisibility-inlines-hidden'],
  ...['-ffunction-sections', '-fdata-sections', '-Wall', '-Wextra', '-Wconversion', '-Werror'],
  // Bind calls at load time. For Mach-O, this replaces `-z now`.
  ...['-Xclang', '-fno-plt'],
  ...['-DNAPI_VERSION=9', '-DNAPI_DISABLE_CPP_EXCEPTIONS', '-DNODE_ADDON_API_DISABLE_DEPRECATED'],
  ...['-DNODE_API_SWALLOW_UNTHROWABLE_EXCEPTIONS', '-D_FILE_OFFSET_BITS=64'],
]

/** Returns the object file. Zig's cache knows whether the source or a header has changed. */
export function compile(target, source, flags = []) {
  const object = join(workFolder(target), `${basename(source, '.cc')}.o`)
  const includes = [nodeHeaders(), join(ROOT, 'node_modules/node-addon-api')].flatMap((path) => [
    '-isystem',
    path,
  ])
  const eager = target.name === 'darwin-arm64' ? ['-mllvm', '-aarch64-macho-enable-nonlazybind'] : []
  zig('c++', target, [...LANGUAGE, ...eager, ...includes, ...flags, '-c', source, '-o', object])
  return object
}

export function link(target, output, args, driver = 'c++') {
  zig(driver, target, [...args, '-o', output])
}

/** The headers of an official Node.js build cover every platform. */
function nodeHeaders() {
  const folder = join(dirname(dirname(process.execPath)), 'include/node')
  if (!existsSync(join(folder, 'openssl/archs/darwin64-arm64-cc'))) {
    throw new Error(`${folder} lacks the headers of other platforms; run this with a build of nodejs.org`)
  }
  return folder
}

function zig(driver, { name, arch, triple }, args) {
  // A few ARMv8.0 CPUs lack the CRC instructions. native/binding/host_checks.cc rejects them.
  const cpu = arch === 'arm64' && triple.includes('linux') ? ['-mcpu=generic+crc'] : []
  const { status, stderr, error } = spawnSync(ZIG, [driver, '-target', triple, ...cpu, ...CODE, ...args], {
    cwd: ROOT,
    encoding: 'utf8',
    maxBuffer: 256 * 1024 * 1024,
  })
  if (error !== undefined)
    throw new Error(`${ZIG} cannot be run (${error.code}); run: npm run cross -- tools`)
  // On success, stderr has only warnings about Zig's own library.
  if (status !== 0) throw new Error(`${name} does not build:\n${stderr}`)
}
