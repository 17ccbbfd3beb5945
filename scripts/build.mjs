// Builds whatever is out of date: `node scripts/build.mjs [native|ts] [--no-check] [--with-tests] [--stage]`.
//
//   native        the addon, into build/Release. Skipped if it cannot be built, unless SKEIN_REQUIRE_NATIVE=1.
//   ts            the bundle, declarations and browser pages that ship, and one file per module for tests
//   --no-check    skips the type check, which takes half of the time
//   --with-tests  also compiles the C++ unit tests
//   --stage       also copies the addon into prebuilds/, from where it is packed
import { spawnSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { buildDashboard, DASHBOARD_STAMP, dashboardOutputs, isDashboardFile } from './build/dashboard.mjs'
import { buildDeclarations } from './build/declarations.mjs'
import { buildEntries, COMMAND, exportsAmong } from './build/entries.mjs'
import { buildPages, isPageFile, pageOutputsOf } from './build/pages.mjs'

const root = join(dirname(fileURLToPath(import.meta.url)), '..')
const srcDir = join(root, 'src')
const distDir = join(root, 'dist')
const buildInfo = join(distDir, '.tsbuildinfo')
/** The names, sizes and modification times of the last successful build's inputs. */
const stampFile = join(distDir, '.built')

/** The source from which openapi.json is generated. */
const API_TYPES = 'operate/management/api-types.ts'

const part = process.argv.slice(2).find((arg) => !arg.startsWith('--'))
if (part !== undefined && part !== 'native' && part !== 'ts') {
  console.error(`build: unknown part "${part}"; use native, ts or nothing for both`)
  process.exit(2)
}
if (part !== 'ts') {
  const tests = process.argv.includes('--with-tests') ? [] : ['--without-tests']
  run(process.execPath, [join(root, 'scripts/native/build.mjs'), '--if-possible', ...tests])
  if (process.argv.includes('--stage'))
    run(process.execPath, [join(root, 'scripts/native/stage-binary.mjs'), '--if-built'])
}
if (part !== 'native') await buildTypeScript()

async function buildTypeScript() {
  const files = listFiles(srcDir)
  const sources = files.filter((path) => !isDashboardFile(path) && (path.endsWith('.ts') || isPageFile(path)))
  const entries = exportsAmong(sources)
  const outputs = new Set([
    `${COMMAND}.js`,
    ...sources.flatMap(outputsOf),
    ...entries.flatMap(([name, module]) => [
      `entries/${name}.js`,
      `entries/${name}.cjs`,
      `types/${module}.d.cts`,
    ]),
  ])
  const hasDashboard = files.some(isDashboardFile)
  removeStale(new Set([...outputs, ...(hasDashboard ? dashboardOutputs() : [])]))
  if (hasDashboard) await buildDashboard(root)
  const stamp = stampOf(sources)
  const complete = [...outputs].every((path) => existsSync(join(distDir, path)))
  if (complete && existsSync(stampFile) && readFileSync(stampFile, 'utf8') === stamp) return
  // tsc trusts its incremental state, and would not emit a deleted output again.
  if (!complete) rmSync(buildInfo, { force: true })
  run(process.execPath, [
    join(root, 'node_modules/typescript-7/bin/tsc'),
    '-p',
    join(root, 'tsconfig.build.json'),
    ...(process.argv.includes('--no-check') ? ['--noCheck'] : []),
  ])
  buildDeclarations(
    distDir,
    entries.map(([, module]) => module),
  )
  await buildEntries(distDir, sources)
  await buildPages(root, sources.filter(isPageFile))
  if (sources.includes(API_TYPES)) {
    // Imported here because the compiler's API is slow to load.
    const { buildOpenApi } = await import('./build/openapi/document.mjs')
    buildOpenApi(join(distDir, dirname(API_TYPES)))
  }
  writeFileSync(stampFile, stamp)
}

function stampOf(sources) {
  const inputs = [
    ...sources.map((path) => join('src', path)),
    'tsconfig.json',
    'tsconfig.build.json',
    'package.json',
    ...listFiles(join(root, 'scripts/build')).map((path) => join('scripts/build', path)),
    'node_modules/typescript-7/package.json',
  ]
  return inputs
    .map((path) => `${path} ${modifiedMs(join(root, path))} ${statSync(join(root, path)).size}\n`)
    .join('')
}

/** The outputs for one source file, relative to dist. */
function outputsOf(source) {
  if (isPageFile(source)) return pageOutputsOf(source)
  const stem = source.replace(/\.ts$/, '')
  const generated = source === API_TYPES ? [`${dirname(source)}/openapi.json`] : []
  return [`${stem}.js`, `${stem}.js.map`, `${stem}.d.ts`, ...generated]
}

/** Deletes outputs whose source is gone, so that they cannot be packed or imported. */
function removeStale(outputs) {
  if (!existsSync(distDir)) return
  const kept = new Set([...outputs, '.tsbuildinfo', '.built', DASHBOARD_STAMP])
  for (const path of listFiles(distDir)) {
    // The steps that write these two folders clean them up.
    if (!kept.has(path) && !/^(entries|types)\//.test(path)) rmSync(join(distDir, path))
  }
}

function modifiedMs(path) {
  return existsSync(path) ? statSync(path).mtimeMs : undefined
}

/** The sorted relative paths of all files below `dir`, with forward slashes. */
function listFiles(dir) {
  return readdirSync(dir, { recursive: true })
    .filter((path) => statSync(join(dir, path)).isFile())
    .map((path) => path.replaceAll(sep, '/'))
    .sort()
}

function run(command, args) {
  const { status, error } = spawnSync(command, args, { cwd: root, stdio: 'inherit' })
  if (error !== undefined) throw error
  if (status !== 0) process.exit(status ?? 1)
}
