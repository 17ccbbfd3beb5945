// Where the addon lies: as built here, and as shipped. The loader (src/transport/native/load.ts) looks in the same places.
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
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

/** Each folder of sources as one file, whose paths are returned: whoever compiles once does not wait for the same headers forty times. */
export function writeWhole(root) {
  const whole = join(root, 'build/whole')
  mkdirSync(whole, { recursive: true })
  return ['core', 'io', 'binding'].map((folder) => {
    const sources = readdirSync(join(root, 'native', folder)).filter((name) => name.endsWith('.cc'))
    const lines = sources.sort().map((name) => `#include "../../native/${folder}/${name}"\n`)
    const path = join(whole, `${folder}.cc`)
    writeFileSync(path, lines.join(''))
    return path
  })
}
