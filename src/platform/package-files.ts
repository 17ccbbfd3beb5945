/**
 * What a bundler must leave alone. Files of this package that are no modules, binaries and pages, lie beside the modules, unless a bundler
 * has moved those away; then the package is looked for from where the bundle is.
 */
import { readFileSync } from 'node:fs'
import module from 'node:module'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** In a bundle for CommonJS there is no `import.meta.url`. */
const THIS_FILE = import.meta.url === undefined ? __filename : fileURLToPath(import.meta.url)
/** Loads what lies at a path, and looks packages up as this file would. */
export const requireHere = module.createRequire(THIS_FILE)

/**
 * A package that need not be installed, or that has a binary of its own. Its name must not stand in the `import`: a bundler would look
 * for it, and take it in or give up.
 */
export function importPackage(name: string): Promise<unknown> {
  return import(/* webpackIgnore: true */ /* @vite-ignore */ name)
}

let found: string | undefined

/** `src` of a checkout or `dist` of a package; undefined in a bundle that has no package beside it. */
export function ownFolder(): string | undefined {
  found ??= findFolder()
  return found
}

/** What an error says where `ownFolder` finds nothing. */
export const NOT_FOUND = `skein is part of the bundle ${THIS_FILE}, and its package cannot be found from there: install it beside the bundle, or leave it out of it (--external:skein)`

function findFolder(): string | undefined {
  // In dist/entries it is one folder further down.
  const beside = dirname(THIS_FILE)
  const folder = [beside, dirname(beside)].find((path) => isSkein(join(path, '../package.json')))
  if (folder !== undefined) return folder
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
