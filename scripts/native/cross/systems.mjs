// The systems that Debian on x64 can emulate: other C libraries through their loaders, arm64 through
// qemu-user.
import { join } from 'node:path'
import { GLIBC_OLDEST, ROOT, workFolder } from './targets.mjs'
import { nodeProgram, TOOLS } from './tool-paths.mjs'
import { link } from './zig.mjs'

const MACHINE = { x64: 'x86_64', arm64: 'aarch64' }
const GLIBC_LOADER = { x64: 'ld-linux-x86-64.so.2', arm64: 'ld-linux-aarch64.so.1' }

/** Returns `{title, command}` for each system. The commands cover different Node.js versions. */
export function systemsOf(target) {
  const { name, system, arch } = target
  const on = (title, launcher, major) => ({
    title: `${title}, Node.js ${major}${arch === 'x64' ? '' : ', qemu'}`,
    command: [...launcher, nodeProgram(`linux-${arch}`, major)],
  })
  if (system === 'macos') return []
  if (system === 'musl') return [on('musl', onMusl(target), 22)]
  const oldest = `glibc ${GLIBC_OLDEST}`
  if (name === 'linux-arm64') return [on(oldest, onOldestGlibc(arch), 20)]
  return [on(oldest, onOldestGlibc(arch), 20), on('Debian 11', onDebian11(), 22), on('this machine', [], 24)]
}

/** A command prefix that runs a program on the glibc of RHEL 8. */
export function onOldestGlibc(arch) {
  const root = join(TOOLS, `glibc-${arch}/${MACHINE[arch]}-conda-linux-gnu/sysroot`)
  const libraries = `${join(root, 'lib64')}:${cxxLibraries(arch)}`
  return [...emulator(arch), join(root, 'lib64', GLIBC_LOADER[arch]), '--library-path', libraries]
}

function onDebian11() {
  const libraries = ['lib', 'usr/lib'].map((folder) => join(TOOLS, 'debian-11', folder, 'x86_64-linux-gnu'))
  return [join(libraries[0], GLIBC_LOADER.x64), '--library-path', libraries.join(':')]
}

/** The loader of musl is its C library. */
export function muslLoader(arch) {
  return [...emulator(arch), join(TOOLS, `musl-${arch}/lib/${MACHINE[arch]}-linux-musl/libc.so`)]
}

/** Runs a glibc build of Node.js on musl with a shim, because Debian and conda-forge have no musl build. */
function onMusl(target) {
  return [...muslLoader(target.arch), '--library-path', `${workFolder(target)}:${cxxLibraries(target.arch)}`]
}

/** Builds the shim under the name of glibc's loader, which Node.js links as a library. */
export function buildShim(target) {
  const shim = join(workFolder(target), GLIBC_LOADER[target.arch])
  link(target, shim, ['-shared', join(ROOT, 'scripts/native/cross/node-on-musl.c')], 'cc')
}

/** Node.js needs these libraries. The addon does not. */
function cxxLibraries(arch) {
  return join(TOOLS, `glibc-${arch}/lib`)
}

function emulator(arch) {
  return arch === 'x64' ? [] : ['qemu-aarch64', '-cpu', 'cortex-a72']
}
