// Stores the API list, byte samples and doc snippets of a release in test/package/released, where tests compare later
// code with them. Usage: npm run release:store [-- BUILT_CHECKOUT]. The default is this checkout.
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join, resolve } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import ts from 'typescript'
import { recordSamples } from './samples.mjs'

const root = fileURLToPath(new URL('../..', import.meta.url))
const released = join(root, 'test/package/released')
const checkout = resolve(process.argv[2] ?? root)
const { version, exports } = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8'))
const load = (path) => import(pathToFileURL(resolve(checkout, path)).href)

if (!existsSync(join(checkout, exports['.'].types))) {
  console.error(`release: ${checkout} is not built. Run npm run build there first`)
  process.exit(2)
}
await store(`api-${version}.json`, listApi)
await store(`formats/${version}.json`, () => recordSamples(load))
await store(`snippets-${version}.md`, copySnippets)

async function store(name, produce) {
  const path = join(released, name)
  if (existsSync(path)) return console.log(`release: kept ${name}, because a stored release never changes`)
  const content = await produce()
  if (name.endsWith('.json')) {
    writeFileSync(path, JSON.stringify(content, undefined, 2))
    execFileSync(join(root, 'node_modules/.bin/biome'), ['format', '--write', path], { cwd: root })
  } else writeFileSync(path, content)
  console.log(`release: stored ${name}`)
}

async function listApi() {
  const { apiOf, entriesOf, programOf } = await loadTypeScript(join(released, 'api.ts'))
  const entries = entriesOf(checkout)
  const values = {}
  for (const path of entries.keys())
    values[path] = Object.keys(await load(exports[path.replace('skein', '.')].default))
  const declarations = apiOf(programOf(checkout, [...entries.values()]), entries, true)
  return { values: inLines(values), declarations: inLines(declarations) }
}

async function copySnippets() {
  const { snippetsOf } = await loadTypeScript(join(root, 'test/repo/docs/snippets.ts'))
  const manual = readdirSync(join(checkout, 'docs'), { recursive: true })
    .filter((path) => path.endsWith('.md') && !path.startsWith('reference/api/'))
    .map((path) => `docs/${path}`)
  const fenced = (info, text) => `\`\`\`${info}\n${text}\n\`\`\``
  const sections = ['README.md', ...manual.sort()].flatMap((page) => {
    const blocks = snippetsOf(readFileSync(join(checkout, page), 'utf8')).flatMap(
      ({ file, language, code, output }) => [
        fenced(language, code),
        ...(output.length > 0 ? [fenced(`text output=${file}`, output.join('\n'))] : []),
      ],
    )
    return blocks.length > 0 ? [`## ${page}`, ...blocks] : []
  })
  const note = 'Users have copied these programs, so they never change.'
  return `${[`# Runnable snippets of ${version}`, note, ...sections].join('\n\n')}\n`
}

/** Puts several words on each line, and omits empty lists. */
function inLines(lists) {
  const filled = Object.entries(lists).filter(([, words]) => words.length > 0)
  return Object.fromEntries(
    filled.map(([name, words]) => [name, words.join(' ').match(/\S.{0,99}(?= |$)|\S+/g)]),
  )
}

/** Node.js 20 cannot import TypeScript. */
function loadTypeScript(path) {
  const compiled = join(root, `build/release-${basename(path, '.ts')}.mjs`)
  mkdirSync(join(root, 'build'), { recursive: true })
  writeFileSync(compiled, ts.transpile(readFileSync(path, 'utf8'), { target: 'es2022', module: 'esnext' }))
  return load(compiled)
}
