// The platforms that get a binary, and where the work on them lies.
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

export const ROOT = fileURLToPath(new URL('../../..', import.meta.url))

/** The oldest systems are those of Node.js 20 itself: glibc 2.28 (RHEL 8, Debian 10), and macOS 11, the first on arm64. */
export const GLIBC_OLDEST = '2.28'
export const MACOS_OLDEST = '11.0'

/** `name` is the folder in `prebuilds` that the loader looks into, `triple` is Zig's word for it. */
export const TARGETS = [
  { name: 'linux-x64', system: 'glibc', arch: 'x64', triple: `x86_64-linux-gnu.${GLIBC_OLDEST}` },
  { name: 'linux-arm64', system: 'glibc', arch: 'arm64', triple: `aarch64-linux-gnu.${GLIBC_OLDEST}` },
  { name: 'linuxmusl-x64', system: 'musl', arch: 'x64', triple: 'x86_64-linux-musl' },
  { name: 'linuxmusl-arm64', system: 'musl', arch: 'arm64', triple: 'aarch64-linux-musl' },
  { name: 'darwin-x64', system: 'macos', arch: 'x64', triple: `x86_64-macos.${MACOS_OLDEST}` },
  { name: 'darwin-arm64', system: 'macos', arch: 'arm64', triple: `aarch64-macos.${MACOS_OLDEST}` },
]

/** Those that a command line names, or all. */
export function chosenTargets(names) {
  const unknown = names.find((name) => !TARGETS.some((target) => target.name === name))
  if (unknown !== undefined) {
    throw new Error(`there is no platform "${unknown}", but ${TARGETS.map(({ name }) => name).join(', ')}`)
  }
  return TARGETS.filter(({ name }) => names.length === 0 || names.includes(name))
}

export function workFolder({ name }) {
  return join(ROOT, 'build/cross', name)
}

export function crossBinary(target) {
  return join(workFolder(target), 'skein.node')
}

/** Holds `sourcesDigest()` of the moment at which the binary beside it was begun. */
export function stampFile(target) {
  return join(workFolder(target), 'sources.sha256')
}

/** Of all that goes into a binary, by content: a checkout of another branch and back changes nothing. */
export function sourcesDigest() {
  const sources = ['core', 'io', 'binding'].flatMap((folder) =>
    readdirSync(join(ROOT, 'native', folder)).map((name) => `native/${folder}/${name}`),
  )
  const others = [
    ...['build', 'targets', 'zig'].map((name) => `scripts/native/cross/${name}.mjs`),
    'node_modules/node-addon-api/package.json',
  ]
  const hash = createHash('sha256')
  for (const path of [...sources.sort(), ...others])
    hash.update(`${path}\0`).update(readFileSync(join(ROOT, path)))
  return hash.digest('hex')
}

/** Those whose binary was built from the sources as they are. */
export function currentTargets() {
  const built = TARGETS.filter((target) => existsSync(stampFile(target)) && existsSync(crossBinary(target)))
  if (built.length === 0) return []
  const digest = sourcesDigest()
  return built.filter((target) => readFileSync(stampFile(target), 'utf8') === digest)
}
