// Bundles the library, the command line and their workers into dist/entries. This is the code that ships.
// All entries share chunks, so a process has one instance of each module, through `import` and `require` alike.
import {
  chmodSync,
  copyFileSync,
  existsSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { basename, dirname, isAbsolute, join, relative, sep } from 'node:path'

const { exports } = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8'))

/** The exports of the package, as [name in dist/entries, module in src without its extension]. */
const EXPORTS = Object.entries(exports).flatMap(([path, { types }]) =>
  types === undefined ? [] : [[path.slice(2) || 'index', types.replace(/^\.\/dist\/types\/|\.d\.ts$/g, '')]],
)
/** The executable, relative to dist and without its extension. Its source is src/main.ts. */
export const COMMAND = 'cli/main'
/** Files that are copied into dist/entries unchanged. */
const RUNTIME = new URL('./runtime/', import.meta.url)
/** Never called. File tracers follow this path, and bundlers do not: see runtime/traced-files.js. */
const TRACER_HINT = `function tracedFiles() { return __dirname + "/traced-files.js"; }\n`

/** The exports whose module is among `sources`, which are paths relative to src. */
export function exportsAmong(sources) {
  return EXPORTS.filter(([, module]) => sources.includes(`${module}.ts`))
}

/** Replaces dist/entries and dist/cli/main.js. */
export async function buildEntries(dist, sources) {
  const entries = exportsAmong(sources)
  const inputs = [...entries, ['agent', 'cli/agent']]
    .map(([name, module]) => [`entries/${name}`, module])
    .concat([[COMMAND, 'main']])
    .filter(([, module]) => sources.includes(`${module}.ts`))
  const chunks = await bundle(dist, inputs)
  chmodSync(join(dist, `${COMMAND}.js`), 0o755)

  const written = new Set(chunks.map(({ fileName }) => fileName))
  for (const [name] of entries) {
    const { exports } = chunks.find(({ fileName }) => fileName === `entries/${name}.js`)
    writeFileSync(join(dist, `entries/${name}.cjs`), commonJsEntry(`./${name}.js`, exports))
    written.add(`entries/${name}.cjs`)
  }
  for (const name of readdirSync(RUNTIME)) {
    copyFileSync(new URL(name, RUNTIME), join(dist, 'entries', name))
    written.add(`entries/${name}`)
  }
  for (const name of readdirSync(join(dist, 'entries'))) {
    if (!written.has(`entries/${name}`)) rmSync(join(dist, 'entries', name))
  }
}

async function bundle(dist, inputs) {
  // Imported here because it is slow to load, and an up-to-date build does not need it.
  const { rolldown } = await import('rolldown')
  const src = join(dist, '../src')
  const netTransport = join(src, 'transport/net/net-transport.ts')
  const core = new Set()
  const base = new Set()
  const transport = new Set()
  const net = new Set()
  const built = await rolldown({
    input: Object.fromEntries(inputs.map(([name, module]) => [name, join(src, `${module}.ts`)])),
    platform: 'node',
    tsconfig: join(dist, '../tsconfig.build.json'),
    transform: { target: 'es2023' },
    external: (id, importer) => !id.startsWith('.') && !isAbsolute(id) && !isWireRuntime(id, importer, src),
    resolve: { mainFields: ['module'] },
    // No chunk may import from a worker's entry: that would deadlock on the worker's top-level await.
    preserveEntrySignatures: 'strict',
    checks: { pluginTimings: false },
    plugins: [
      KEEP_VERSION_CHECK,
      relocateUrls(src),
      collectImports((id) => id === join(src, 'node/index.ts'), core),
      collectImports((id) => id.startsWith(join(src, 'cli/operate')), base),
      collectImports((id) => id === join(src, 'node/subpaths/transport.ts'), transport),
      collectImports((id) => id === netTransport, net),
      FINISH,
    ],
  })
  const { output } = await built.write({
    dir: dist,
    format: 'esm',
    // Each file costs about 0.5 ms at startup, so `import 'skein'` loads few chunks. They are split only so
    // that `skein/transport`, and commands such as `skein members`, start without parsing the whole library.
    // A module belongs to the first group that matches it.
    codeSplitting: {
      groups: [
        { name: 'node-version', test: VERSION_CHECK },
        { name: 'common', test: (id) => transport.has(id) && base.has(id) },
        { name: 'transport', test: (id) => transport.has(id) },
        // A group also takes what its modules import, so without this one `base` would import `net`.
        { name: 'net-and-base', test: (id) => net.has(id) && base.has(id) },
        { name: 'net', test: (id) => id === netTransport || net.has(id) },
        { name: 'base', test: (id) => core.has(id) && base.has(id) },
        { name: 'core', test: (id) => core.has(id) },
      ],
    },
    chunkFileNames: 'entries/shared-[name].js',
    comments: { legal: false, annotation: true, jsdoc: false },
  })
  await built.close()
  return output
}

/**
 * The wire format gets its own copy of FlatBuffers' reader and builder, because importing that CommonJS
 * package would take an eighth of the time of `import 'skein/transport'`. Applications' codecs use the
 * installed package, as their generated code does.
 */
function isWireRuntime(id, importer, src) {
  return id === 'flatbuffers' && importer.startsWith(join(src, 'wire', sep))
}

const VERSION_CHECK = /node-version\.ts$/
/** The module that finds the addon and the package's other files. */
const PACKAGE_FILES = /package-files\.ts$/

/** The version check is the only module that is imported for its side effect. */
const KEEP_VERSION_CHECK = {
  name: 'keep-version-check',
  transform: { filter: { id: VERSION_CHECK }, handler: () => ({ moduleSideEffects: true }) },
}

/**
 * Keeps URLs that are relative to a module valid after bundling. `new URL('./worker.js', import.meta.url)`
 * makes that module an entry of its own. Any other `import.meta.url` becomes the module's unbundled URL.
 */
function relocateUrls(src) {
  const moduleOf = (file) => relative(src, file).replaceAll(sep, '/').replace(/\.ts$/, '')
  const workers = new Set()
  function handler(code, id) {
    const ownUrl = `new URL('../${moduleOf(id)}.js', import.meta.url).href`
    return code.replace(/(?:'(\.[^']*)\.js',\s*)?import\.meta\.url/g, (match, path) => {
      const file = path === undefined ? undefined : join(dirname(id), `${path}.ts`)
      if (file === undefined || !existsSync(file)) return match.replace('import.meta.url', ownUrl)
      const name = `${moduleOf(file).replaceAll('/', '-')}.js`
      if (!workers.has(name)) this.emitFile({ type: 'chunk', id: file, fileName: `entries/${name}` })
      workers.add(name)
      return `'./${name}', import.meta.url`
    })
  }
  // package-files.ts needs its real location, also inside an application's bundle.
  const filter = { code: 'import.meta.url', id: { exclude: PACKAGE_FILES } }
  return { name: 'relocate-urls', transform: { filter, handler } }
}

/** Adds to `found` every module that the root modules import statically, directly or not. */
function collectImports(isRoot, found) {
  return {
    name: 'collect-imports',
    buildEnd() {
      const importsOf = (id) => this.getModuleInfo(id)?.importedIds ?? []
      for (const id of [...this.getModuleIds()].filter(isRoot).flatMap(importsOf)) found.add(id)
      for (const id of found) for (const next of importsOf(id)) found.add(next)
    },
  }
}

/**
 * An `import` of a built-in module passes through the module loader, and runs all its lazy getters, which load
 * WebCrypto, file streams and more. That took a fifth of the time of `import 'skein/transport'`. The replacement
 * needs a supported Node.js, so the version check must run first.
 */
const SLOW_IMPORT = /^import (\{[^}]*\}) from ("node:[^"]+");$/gm
const withoutSlowImports = (code, versionCheck) =>
  `import "./${basename(versionCheck.fileName)}";\n` +
  code.replace(
    SLOW_IMPORT,
    (_, names, id) => `const ${names.replaceAll(' as ', ': ')} = process.getBuiltinModule(${id});`,
  )

const FINISH = {
  name: 'finish',
  generateBundle(_, chunks) {
    const escaped = (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`
    const versionCheck = Object.values(chunks).find((chunk) =>
      chunk.moduleIds.some((id) => VERSION_CHECK.test(id)),
    )
    for (const chunk of Object.values(chunks)) {
      const isOfTransport = ['common', 'transport'].includes(chunk.name)
      const code = isOfTransport ? withoutSlowImports(chunk.code, versionCheck) : chunk.code
      // One character outside Latin-1 makes V8 store the whole source with two bytes per character.
      const ascii = code.replace(/[\u0080-\uffff]/g, escaped)
      chunk.code = chunk.moduleIds.some((id) => PACKAGE_FILES.test(id)) ? ascii + TRACER_HINT : ascii
    }
  },
}

/** The last line never runs. Node.js parses it to learn the export names when this file is imported. */
function commonJsEntry(module, names) {
  return `'use strict'
try {
  module.exports = require('${module}')
} catch (error) {
  module.exports = require('./require-fallback.cjs')('${module}', error)
}
0 && (module.exports = { ${names.join(', ')} })
`
}
