/**
 * Locates what a bundler must not inline: the addon, the dashboard and optional packages. Inside an
 * application's bundle, it resolves the installed package from the bundle's location. Anything that is loaded
 * this way must also be listed in `scripts/build/runtime/traced-files.js`.
 */
import { readFileSync } from 'node:fs'
import module from 'node:module'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** A CommonJS bundle has no `import.meta.url`. */
const THIS_FILE = import.meta.url === undefined ? __filename : fileURLToPath(import.meta.url)
/** A `require` that resolves relative to this file. */
export const requireHere = module.createRequire(THIS_FILE)

/**
 * Imports an optional or native package. The name is a variable, so bundlers neither inline the package nor
 * fail when it is missing.
 */
export function importPackage(name: string): Promise<unknown> {
  return import(/* webpackIgnore: true */ /* @vite-ignore */ name)
}

/** Looks for an optional package without loading it. */
export function isInstalled(name: string): boolean {
  try {
    requireHere.resolve(name)
    return true
  } catch {
    return false
  }
}

let cachedFolder: string | undefined

/** Returns the package's `src` or `dist` folder, or undefined in a bundle that cannot resolve the package. */
export function ownFolder(): string | undefined {
  cachedFolder ??= findFolder()
  return cachedFolder
}

/** The error message for when `ownFolder` returns undefined. */
export const NOT_FOUND = `skein is part of the bundle ${THIS_FILE}, and its package cannot be found from there: install it beside the bundle, or exclude it from the bundle (--external:skein)`

function findFolder(): string | undefined {
  // This code is in `src/base`, `dist/base` or `dist/entries`, unless an application has bundled it.
  const folder = dirname(dirname(THIS_FILE))
  if (isSkein(join(folder, '../package.json'))) return folder
  try {
    return join(dirname(requireHere.resolve('skein/package.json')), 'dist')
  } catch {
    return undefined
  }
}

function isSkein(manifest: string): boolean {
  try {
    return (JSON.parse(readFileSync(manifest, 'utf8')) as { name?: unknown }).name === 'skein'
  } catch {
    return false
  }
}
