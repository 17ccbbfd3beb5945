// Where the addon lies: as built here, and as shipped. The loader (src/transport/native/load.ts) looks in the same places.
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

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

/** The parts of native/io that need neither libuv nor OpenSSL. */
const TESTED_IO = ['io/event_record.cc', 'io/event_ring.cc', 'io/js_loop.cc']

/**
 * Each folder of sources as one file, whose paths are returned. Most of the compiler's time goes into headers, so that this is a quarter of
 * the work. Names in anonymous namespaces must differ within a folder.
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
    // make goes by the time of a file.
    if (!existsSync(path) || readFileSync(path, 'utf8') !== text) writeFileSync(path, text)
    return path
  })
}
