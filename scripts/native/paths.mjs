// The addon's paths and unity sources. The paths must match the loader in src/transport/native/load.ts.
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

/** glibc and musl binaries are not interchangeable; only glibc names itself in the report. */
function isMusl() {
  return process.platform === 'linux' && process.report.getReport().header.glibcVersionRuntime === undefined
}

export function binaryPath(root) {
  return join(root, 'build/Release/skein.node')
}

export function prebuildPath(root) {
  return join(root, 'prebuilds', `${process.platform}${isMusl() ? 'musl' : ''}-${process.arch}`, 'skein.node')
}

/** The library of `skein load --dilate` lies beside the addon. Only Linux has one. */
export function dilationBeside(addon) {
  return join(dirname(addon), 'skein-dilate.so')
}

/** The parts of native/io that need neither libuv nor OpenSSL. */
const TESTED_IO = ['io/event_record.cc', 'io/event_ring.cc', 'io/js_loop.cc']

/**
 * Writes one unity source per folder, and returns their paths. Headers dominate compile time, so this is
 * about four times faster. Names in anonymous namespaces must be unique within a folder.
 */
export function writeUnitySources(root, folders = ['core', 'io', 'binding']) {
  const whole = join(root, 'build/unity')
  mkdirSync(whole, { recursive: true })
  return folders.map((folder) => {
    const names = readdirSync(join(root, 'native', folder)).filter((name) => name.endsWith('.cc'))
    const sources = [
      ...names.sort().map((name) => `${folder}/${name}`),
      ...(folder === 'test' ? TESTED_IO : []),
    ]
    const text = sources.map((source) => `#include "../../native/${source}"\n`).join('')
    const path = join(whole, `${folder}.cc`)
    // Keep the modification time of an unchanged file, so that make skips it.
    if (!existsSync(path) || readFileSync(path, 'utf8') !== text) writeFileSync(path, text)
    return path
  })
}
