// Static checks of a binary. Each check returns a summary, or throws if the binary is unacceptable.
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { muslLoader } from './systems.mjs'
import { crossBinary, GLIBC_OLDEST, MACOS_OLDEST } from './targets.mjs'
import { NODE_MAJORS, nodeProgram } from './tool-paths.mjs'

/** A check could not run because a tool is missing. */
export class NotRun extends Error {}

const EXPORTED = ['napi_register_module_v1', 'node_api_module_get_api_version_v1']

/** Harmless Mach-O exports: the header, and weak `new` and `delete` that use `malloc` like the system's. */
const MACH_O_EXPORTS = /^(_mh_dylib_header$|__dso_handle$|_Z(nw|na|dl|da))/
/** Matches a Mach-O symbol that is bound to no particular library. */
const LOOKED_UP = /flat-namespace +_(\S+)/g

/** Libraries that are always available, because Node.js itself links them. */
const LIBRARIES = {
  glibc: /^(lib(c|m|pthread|dl)\.so\.\d|ld-linux-(x86-64|aarch64)\.so\.\d)$/,
  musl: /^libc\.so$/,
  macos: /^\/usr\/lib\/libSystem\.B\.dylib$/,
}

/** Checks the required libraries, the minimum system version, the exports and eager symbol binding. */
export function inspectHeaders(target) {
  const binary = crossBinary(target)
  const { libraries, oldest } =
    target.system === 'macos' ? machOHeaders(target, binary) : elfHeaders(target, binary)
  const foreign = libraries.filter((name) => !LIBRARIES[target.system].test(name))
  must(foreign.length === 0, `needs ${foreign.join(', ')}`)
  const exported = exportsOf(target, binary).filter((name) => !MACH_O_EXPORTS.test(name))
  must(exported.sort().join() === EXPORTED.join(), `exports ${exported.slice(0, 20).join(', ')}`)
  return [...oldest, `binds at load, links ${libraries.join(' ')}`].join(', ')
}

function elfHeaders({ system, arch }, binary) {
  const text = output(
    'llvm-readelf',
    '--file-header',
    '--dynamic',
    '--version-info',
    '--program-headers',
    binary,
  )
  must(text.includes(arch === 'x64' ? 'X86-64' : 'AArch64'), `is not for ${arch}`)
  must(/\(FLAGS\).*BIND_NOW/.test(text), 'is not linked with -z now')
  must(!/\((RPATH|RUNPATH|TEXTREL)\)/.test(text), 'has a search path or relocations in its code')
  must(/GNU_STACK.* RW /.test(text), 'asks for an executable stack')
  // Linux on arm64 may have pages of 64 KiB, as in RHEL 8.
  const alignments = all(text, /^ +LOAD .* (0x[0-9a-f]+)$/gm).map(Number)
  must(arch === 'x64' || Math.min(...alignments) >= 65_536, 'is aligned for small pages only')
  const libraries = all(text, /\(NEEDED\).*\[(.+)\]/g)
  const newest = all(text, /GLIBC_([\d.]+)/g)
    .sort(compareVersions)
    .at(-1)
  must((newest === undefined) === (system === 'musl'), `is not for ${system}`)
  if (newest === undefined) return { libraries, oldest: [] }
  must(
    compareVersions(newest, GLIBC_OLDEST) <= 0,
    `needs glibc ${newest}, at most ${GLIBC_OLDEST} is allowed`,
  )
  return { libraries, oldest: [`glibc ${newest} or later`] }
}

function machOHeaders({ arch }, binary) {
  const text = output('llvm-objdump', '--macho', '--private-headers', binary)
  must(
    new RegExp(`MH_MAGIC_64 +${arch === 'x64' ? 'X86_64' : 'ARM64'} .* DYLIB `).test(text),
    `is no library for ${arch}`,
  )
  const [oldest = 'of no version'] = all(text, /^ +minos ([\d.]+)$/gm)
  must(/platform macos/.test(text) && oldest === MACOS_OLDEST, `is for macOS ${oldest}, not ${MACOS_OLDEST}`)
  must(
    arch === 'x64' || text.includes('LC_CODE_SIGNATURE'),
    'is not signed, and macOS on arm64 would refuse it',
  )
  must(!text.includes('LC_RPATH'), 'has a search path')
  const lazy = all(output('llvm-objdump', '--macho', '--lazy-bind', binary), LOOKED_UP)
  must(lazy.length === 0, `binds ${lazy.slice(0, 20).join(', ')} only at the first call`)
  return {
    libraries: all(text, /cmd LC_LOAD_DYLIB\n.*\n +name (\S+)/g),
    oldest: [`macOS ${oldest} or later`],
  }
}

/** Checks that every supported Node.js version exports the symbols that the C library does not provide. */
export function inspectImports(target) {
  const wanted = importsFromNode(target)
  must(wanted.includes('uv_run'), 'its imports could not be read')
  const platform = target.name.replace('musl', '')
  for (const major of NODE_MAJORS) {
    const exported = new Set(exportsOf(target, existing(nodeProgram(platform, major))))
    const lacking = wanted.filter((name) => !exported.has(name))
    must(lacking.length === 0, `Node.js ${major} does not export ${lacking.join(', ')}`)
  }
  return `${wanted.length} symbols, all exported by Node.js ${NODE_MAJORS.join(', ')}`
}

/** The symbols that the loading process must provide. */
function importsFromNode(target) {
  const binary = crossBinary(target)
  if (target.system === 'macos') {
    return all(output('llvm-objdump', '--macho', '--bind', '--lazy-bind', binary), LOOKED_UP)
  }
  const strong = all(output('llvm-nm', '--dynamic', '--undefined-only', binary), / U (\S+)/g)
  if (target.system === 'glibc') return strong.filter((name) => !name.includes('@GLIBC_'))
  const ofMusl = new Set(exportsOf(target, existing(muslLoader(target.arch).at(-1))))
  return strong.filter((name) => !ofMusl.has(name))
}

function exportsOf({ system }, file) {
  if (system === 'macos')
    return all(output('llvm-nm', '--extern-only', '--defined-only', '--just-symbol-name', file), /^_(\S+)/gm)
  return all(output('llvm-nm', '--dynamic', '--defined-only', '--just-symbol-name', file), /^([^@\n]+)/gm)
}

export function existing(path) {
  if (!existsSync(path)) throw new NotRun(`${path} is missing; run: npm run cross -- tools`)
  return path
}

export function must(holds, fault) {
  if (!holds) throw new Error(fault)
}

function all(text, pattern) {
  return [...text.matchAll(pattern)].map(([, found]) => found)
}

function compareVersions(a, b) {
  return a.localeCompare(b, 'en', { numeric: true })
}

function output(command, ...args) {
  const { status, stdout, stderr, error } = spawnSync(command, args, { encoding: 'utf8', maxBuffer: 2 ** 28 })
  if (error?.code === 'ENOENT') throw new NotRun(`${command} is missing: apt-get install llvm`)
  must(status === 0, `${command} ${args.join(' ')}: ${error?.message ?? stderr.trim()}`)
  return stdout
}
