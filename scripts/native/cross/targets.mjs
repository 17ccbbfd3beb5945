// The platforms that get a prebuilt binary, and their build folders.
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

export const ROOT = fileURLToPath(new URL('../../..', import.meta.url))

/** The oldest systems are those of Node.js 20 itself: glibc 2.28 (RHEL 8, Debian 10), and macOS 11, the first on arm64. */
export const GLIBC_OLDEST = '2.28'
export const MACOS_OLDEST = '11.0'

/** `name` is the folder in `prebuilds`, and `triple` is Zig's target. */
export const TARGETS = [
  { name: 'linux-x64', system: 'glibc', arch: 'x64', triple: `x86_64-linux-gnu.${GLIBC_OLDEST}` },
  { name: 'linux-arm64', system: 'glibc', arch: 'arm64', triple: `aarch64-linux-gnu.${GLIBC_OLDEST}` },
  { name: 'linuxmusl-x64', system: 'musl', arch: 'x64', triple: 'x86_64-linux-musl' },
  { name: 'linuxmusl-arm64', system: 'musl', arch: 'arm64', triple: 'aarch64-linux-musl' },
  { name: 'darwin-x64', system: 'macos', arch: 'x64', triple: `x86_64-macos.${MACOS_OLDEST}` },
  { name: 'darwin-arm64', system: 'macos', arch: 'arm64', triple: `aarch64-macos.${MACOS_OLDEST}` },
]

/** The named targets, or all if `names` is empty. */
export function chosenTargets(names) {
  const unknown = names.find((name) => !TARGETS.some((target) => target.name === name))
  if (unknown !== undefined) {
    throw new Error(
      `unknown platform "${unknown}"; use one of: ${TARGETS.map(({ name }) => name).join(', ')}`,
    )
  }
  return TARGETS.filter(({ name }) => names.length === 0 || names.includes(name))
}

export function workFolder({ name }) {
  return join(ROOT, 'build/cross', name)
}

export function crossBinary(target) {
  return join(workFolder(target), 'skein.node')
}

/** The file that stores `sourcesDigest()` from the start of the binary's build. */
export function stampFile(target) {
  return join(workFolder(target), 'sources.sha256')
}

/** Hashes the contents of all inputs, so that switching branches and back causes no rebuild. */
export function sourcesDigest() {
  const sources = ['core', 'io', 'binding', 'dilate'].flatMap((folder) =>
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

/** The targets whose binary is up to date. */
export function currentTargets() {
  const built = TARGETS.filter((target) => existsSync(stampFile(target)) && existsSync(crossBinary(target)))
  if (built.length === 0) return []
  const digest = sourcesDigest()
  return built.filter((target) => readFileSync(stampFile(target), 'utf8') === digest)
}
