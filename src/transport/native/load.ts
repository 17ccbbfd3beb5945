/**
 * Loads the addon, trying the platform's prebuilt binary and then a local build. Only success is cached, so a
 * process can build the addon and try again.
 */
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { SkeinError } from '../../base/errors.js'
import { NOT_FOUND, ownFolder, requireHere } from '../../base/package-files.js'
import { ADDON_LAYOUT, type Addon } from './addon.js'

let loaded: Addon | undefined
let loadedFrom = ''

/** Returns the addon, or throws `ERR_SKEIN_ADDON_LOAD` with the paths tried and the build command. */
export function loadAddon(): Addon {
  loaded ??= findAddon()
  return loaded
}

/** Whether `loadAddon` would succeed. */
export function nativeAvailable(): boolean {
  try {
    loadAddon()
    return true
  } catch {
    return false
  }
}

/** Returns the folder of the addon that `loadAddon` loads. */
export function addonFolder(): string {
  loadAddon()
  return loadedFrom
}

function findAddon(): Addon {
  const unsupported = whyUnsupported(process)
  if (unsupported !== undefined) throw new SkeinError('ERR_SKEIN_ADDON_LOAD', unsupported)
  const folder = ownFolder()
  if (folder === undefined) throw new SkeinError('ERR_SKEIN_ADDON_LOAD', NOT_FOUND)
  const root = join(folder, '..')
  const platform = platformName()
  const tried: string[] = []
  let cause: unknown
  for (const path of [`prebuilds/${platform}/skein.node`, 'build/Release/skein.node']) {
    const binary = join(root, path)
    if (!existsSync(binary)) {
      tried.push(`${path} (not found)`)
      continue
    }
    try {
      const addon = requireHere(binary) as Partial<Addon>
      loadedFrom = dirname(binary)
      if (addon.layout === ADDON_LAYOUT) return addon as Addon
      tried.push(`${path} (built for another version: layout ${addon.layout}, expected ${ADDON_LAYOUT})`)
    } catch (error) {
      cause ??= error
      tried.push(`${path} (${error instanceof Error ? error.message : String(error)})`)
    }
  }
  throw new SkeinError(
    'ERR_SKEIN_ADDON_LOAD',
    `no native binary for ${platform} with Node ${process.version} in ${root}: tried ${tried.join(', ')}. ` +
      `To build one: \`npm run build:native --prefix ${quoted(root)}\` (it needs a C++20 compiler, make and python3)`,
    cause === undefined ? {} : { cause },
  )
}

/** Node-compatible runtimes, by their key in `process.versions`. */
const OTHER_RUNTIMES = { bun: 'Bun', deno: 'Deno', electron: 'Electron' } as const

/** Returns why this runtime is unsupported. Trying the binary could crash it on a missing symbol. */
function whyUnsupported({ platform, versions }: NodeJS.Process): string | undefined {
  for (const [key, name] of Object.entries(OTHER_RUNTIMES)) {
    if (versions[key] === undefined) continue
    return `the native binary requires the libuv and OpenSSL of Node.js, which ${name} ${versions[key]} does not provide`
  }
  return platform === 'win32' ? 'there is no native binary for Windows' : undefined
}

/** Quotes a path for the shell if necessary. */
function quoted(path: string): string {
  return /[^\w@%+=:,./\\-]/.test(path) ? JSON.stringify(path) : path
}

/** As in `scripts/native/paths.mjs`: glibc and musl binaries are not interchangeable. */
function platformName(): string {
  const { platform, arch } = process
  return `${platform}${platform === 'linux' && !usesGlibc() ? 'musl' : ''}-${arch}`
}

/** Looks for glibc, or Alpine's substitute for it, among the loaded libraries. */
function usesGlibc(): boolean {
  try {
    return /\/(libc\.so\.6|libc-2\.|libgcompat\.)/.test(readFileSync('/proc/self/maps', 'latin1'))
  } catch {
    return reportsGlibc()
  }
}

/** The last resort without access to /proc, because a report waits for every busy worker thread. */
function reportsGlibc(): boolean {
  const { report } = process
  // Without this the report looks every local address up in the DNS.
  const former = Reflect.get(report, 'excludeNetwork')
  Reflect.set(report, 'excludeNetwork', true)
  const { header } = report.getReport() as { header: { glibcVersionRuntime?: string } }
  Reflect.set(report, 'excludeNetwork', former)
  return header.glibcVersionRuntime !== undefined
}
