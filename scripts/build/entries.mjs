// The entries of the package, each with what it uses: whoever imports skein would else wait for four hundred files. What they share lies
// in files of its own, so there is one instance of everything, whoever imports and whoever requires. The modules that they are made of
// stay beside them for the command line, which loads what a command needs.
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { isAbsolute, join } from 'node:path'

/** Relative to dist. */
export const ENTRIES_FOLDER = 'entries/'

const { exports, engines } = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8'))
/** By the name of its file: the module that it is made of, relative to dist and without the ending. */
const ENTRIES = Object.entries(exports).flatMap(([path, { types }]) => {
  return types === undefined ? [] : [[path.slice(2) || 'index', types.replace(/^\.\/dist\/|\.d\.ts$/g, '')]]
})

/** In the same form: what the command line runs nodes with. The package does not export them. */
const PROGRAMS = [['agent', 'cli/agent']]

/** For one character beyond Latin-1, V8 keeps a whole file at two bytes each. They stand in texts and patterns only. */
const ASCII = {
  name: 'ascii',
  generateBundle(_, files) {
    const escaped = (sign) => `\\u${sign.charCodeAt(0).toString(16).padStart(4, '0')}`
    for (const file of Object.values(files)) file.code = file.code.replace(/[\u0080-\uffff]/g, escaped)
  },
}

/** `sources` are paths relative to src; the outputs are relative to dist. */
export function entryOutputs(sources) {
  const programs = among(sources, PROGRAMS).map(([name]) => `${ENTRIES_FOLDER}${name}.js`)
  const entries = among(sources, ENTRIES).flatMap(([name, module]) => [
    `${ENTRIES_FOLDER}${name}.js`,
    `${ENTRIES_FOLDER}${name}.cjs`,
    `${module}.d.cts`,
  ])
  return [...entries, ...programs]
}

export async function buildEntries(dist, sources) {
  const entries = among(sources, ENTRIES)
  if (entries.length === 0) return
  const output = await bundle(dist, [...entries, ...among(sources, PROGRAMS)])
  const files = new Set(output.map(({ fileName }) => fileName))
  for (const [name, module] of entries) {
    files.add(`${name}.cjs`)
    const { exports } = output.find(({ fileName }) => fileName === `${name}.js`)
    writeFileSync(join(dist, ENTRIES_FOLDER, `${name}.cjs`), handOn(`../${name}.js`, exports))
    const types = `../${module.split('/').at(-1)}.js`
    // Under `node16` TypeScript objects to this line, and follows it all the same. Through `import type`, version 7 hands on no values.
    writeFileSync(join(dist, `${module}.d.cts`), `// @ts-ignore\nexport * from '${types}'\n`)
  }
  for (const name of readdirSync(join(dist, ENTRIES_FOLDER))) {
    if (!files.has(name)) rmSync(join(dist, ENTRIES_FOLDER, name))
  }
}

/** Packages stay imports. Returns what was written. */
async function bundle(dist, entries) {
  // Not needed for anything else, and slow to load.
  const { rolldown } = await import('rolldown')
  const core = new Set()
  const built = await rolldown({
    input: Object.fromEntries(entries.map(([name, module]) => [name, join(dist, `${module}.js`)])),
    platform: 'node',
    external: (id) => !id.startsWith('.') && !isAbsolute(id),
    plugins: [findCore(join(dist, 'index.js'), core), ASCII],
  })
  const { output } = await built.write({
    dir: join(dist, ENTRIES_FOLDER),
    format: 'esm',
    // Each further file takes half a millisecond, and each entry that shares a part would cut out another.
    codeSplitting: {
      groups: [
        { name: 'node-version', test: /node-version\.js$/ },
        { name: 'core', test: (id) => core.has(id) },
      ],
    },
    chunkFileNames: 'shared-[name].js',
    comments: { legal: false, annotation: true, jsdoc: false },
  })
  await built.close()
  return output
}

/** Fills `core` with all that the module `main` imports at once. */
function findCore(main, core) {
  return {
    name: 'find-core',
    buildEnd() {
      const next = [...(this.getModuleInfo(main)?.importedIds ?? [])]
      for (const id of next) {
        if (core.has(id)) continue
        core.add(id)
        next.push(...(this.getModuleInfo(id)?.importedIds ?? []))
      }
    },
  }
}

function among(sources, entries) {
  return entries.filter(([, module]) => sources.includes(`${module}.ts`))
}

/** Node.js does not run a file that is imported to know its names; the last line is there for it to read. */
function handOn(module, names) {
  return `'use strict'
try {
  module.exports = require('${module}')
} catch (error) {
  if (error.code !== 'ERR_REQUIRE_ESM') throw error
  const old = new Error(\`skein needs Node.js ${engines.node}, and this is \${process.version}: nothing was loaded\`)
  old.stack = \`Error: \${old.message}\`
  throw old
}
0 && (module.exports = { ${names.join(', ')} })
`
}
