// Loads the bundle where `require` cannot load ES modules, as in Jest's sandbox. Plain Node.js does not use it.
//
// It converts each chunk to CommonJS in memory, so the package needs no second copy of the library. This is
// not a general converter. It relies on the bundler's output: one import or export statement per line, no
// cycles between chunks, no reassigned exports and no top-level await.
const { readFileSync } = require('node:fs')
const { createRequire } = require('node:module')
const { resolve } = require('node:path')
const { pathToFileURL } = require('node:url')

const chunks = new Map()

/** Returns the exports of `entry`, for which `require` threw `error`. Rethrows unrelated errors. */
module.exports = function requireFallback(entry, error) {
  // Jest 29 parses an ES module as a script.
  if (error.code !== 'ERR_REQUIRE_ESM' && error.name !== 'SyntaxError') throw error
  if (!('require_module' in process.features)) throw unsupportedVersion()
  return load(entry)
}

function unsupportedVersion() {
  const { engines } = require('../../package.json')
  const error = new Error(
    `skein needs Node.js ${engines.node}, and this is ${process.version}: nothing was loaded`,
  )
  error.stack = `Error: ${error.message}`
  return error
}

/** Returns the module namespace of a chunk, a package or a built-in module. */
function load(specifier) {
  if (!specifier.startsWith('.')) {
    const exported = createRequire(__filename)(specifier)
    return Object.create(exported, { default: { value: exported } })
  }
  if (!chunks.has(specifier)) {
    const file = resolve(module.path, specifier)
    const body = toFunctionBody(readFileSync(file, 'utf8'))
    // biome-ignore lint/security/noGlobalEval: unlike node:vm, it uses the sandbox's globals and fake timers
    const run = globalThis.eval(`(__load, __import, __meta) => { 'use strict'; const __exports = {}; ${body}
return __exports }\n//# sourceURL=${pathToFileURL(file)}`)
    chunks.set(
      specifier,
      run(load, async (name) => load(name), { url: pathToFileURL(file).href }),
    )
  }
  return chunks.get(specifier)
}

/** Line numbers stay the same, so stack traces match the file. */
function toFunctionBody(source) {
  return source
    .replace(/^import (?:(.+) from )?(".+");$/gm, (_, clause = '{}', specifier) => {
      const bindings = clause.match(/\{.*\}|\* as [\w$]+|[\w$]+/g).map(toBinding)
      return bindings.map((binding) => `const ${binding} = __load(${specifier});`).join(' ')
    })
    .replace(/^export \{(.*)\}(?: from (".+"))?;$/gm, (_, names, specifier) => {
      const scope = specifier === undefined ? '' : `__load(${specifier}).`
      return names.replace(/([\w$]+)(?: as ([\w$]+))?,?/g, (_, local, exported = local) => {
        return `__exports.${exported} = ${scope}${local};`
      })
    })
    .replace(/(?<![\w$.])import\(/g, '__import(')
    .replaceAll('import.meta', '__meta')
}

function toBinding(clause) {
  if (clause.startsWith('{')) return clause.replace(/([\w$]+) as ([\w$]+)/g, '$1: $2')
  return clause.startsWith('* as ') ? clause.slice('* as '.length) : `{ default: ${clause} }`
}
