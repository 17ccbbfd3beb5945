// Builds what is stale: `node scripts/build.mjs [native|ts]`, both halves without an argument.
// TypeScript goes to dist/, pages of reports and the dashboard included, the addon to build/Release/skein.node. Without a compiler the native half is skipped, since
// the `net` transport serves without it; SKEIN_REQUIRE_NATIVE=1 makes that an error.
import { spawnSync } from 'node:child_process'
import {
  chmodSync,
  copyFileSync,
  existsSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { buildDashboard, DASHBOARD_STAMP, dashboardOutputs, isOfDashboard } from './build/dashboard.mjs'
import { buildEntries, ENTRIES_FOLDER, entryOutputs } from './build/entries.mjs'
import { buildPages, isOfPage, pageOutputsOf } from './build/pages.mjs'
import { dropComments } from './drop-comments.mjs'

const root = join(dirname(fileURLToPath(import.meta.url)), '..')
const srcDir = join(root, 'src')
const distDir = join(root, 'dist')
const buildInfo = join(distDir, '.tsbuildinfo')
/** What the last successful build compiled: a digest of names, sizes and times is enough to see that nothing is stale. */
const stampFile = join(distDir, '.built')

/** Read at run time as it is. */
const isData = (path) => path.endsWith('openapi.json')

const half = process.argv[2]
if (half !== undefined && half !== 'native' && half !== 'ts') {
  console.error(`build: unknown half "${half}"; use native, ts or nothing for both`)
  process.exit(2)
}
if (half !== 'ts') run(process.execPath, [join(root, 'scripts/native/build.mjs'), '--if-possible'])
if (half !== 'native') await buildTypeScript()

async function buildTypeScript() {
  const files = listFiles(srcDir)
  const sources = files.filter(
    (path) => !isOfDashboard(path) && (path.endsWith('.ts') || isOfPage(path) || isData(path)),
  )
  const outputs = new Set([...sources.flatMap(outputsOf), ...entryOutputs(sources)])
  const hasDashboard = files.some(isOfDashboard)
  removeStale(new Set([...outputs, ...(hasDashboard ? dashboardOutputs() : [])]))
  if (hasDashboard) await buildDashboard(root)
  const stamp = stampOf(sources)
  const complete = [...outputs].every((path) => existsSync(join(distDir, path)))
  if (complete && existsSync(stampFile) && readFileSync(stampFile, 'utf8') === stamp) return
  // tsc trusts its own record: with an output gone it would emit nothing.
  if (!complete) rmSync(buildInfo, { force: true })
  run(process.execPath, [
    join(root, 'node_modules/typescript-7/bin/tsc'),
    '-p',
    join(root, 'tsconfig.build.json'),
    // Half of the time, for whoever installs a commit, or checks the types by themselves.
    ...(process.argv.includes('--no-check') ? ['--noCheck'] : []),
  ])
  const modules = sources.filter((path) => !isOfPage(path) && !isData(path))
  await dropComments(modules.map((path) => join(distDir, path.replace(/\.ts$/, '.js'))))
  await buildEntries(distDir, sources)
  await buildPages(root, sources.filter(isOfPage))
  for (const path of sources.filter(isData)) copyFileSync(join(srcDir, path), join(distDir, path))
  const cli = join(distDir, 'cli/main.js')
  if (existsSync(cli)) chmodSync(cli, 0o755)
  writeFileSync(stampFile, stamp)
}

function stampOf(sources) {
  const inputs = [
    ...sources.map((path) => join('src', path)),
    'tsconfig.json',
    'tsconfig.build.json',
    'package.json',
    'scripts/build/entries.mjs',
    'scripts/drop-comments.mjs',
    'node_modules/typescript-7/package.json',
  ]
  return inputs
    .map((path) => `${path} ${modifiedMs(join(root, path))} ${statSync(join(root, path)).size}\n`)
    .join('')
}

/** What the build writes for one source, relative to dist. */
function outputsOf(source) {
  if (isOfPage(source)) return pageOutputsOf(source)
  if (isData(source)) return [source]
  const stem = source.replace(/\.ts$/, '')
  return [`${stem}.js`, `${stem}.js.map`, `${stem}.d.ts`]
}

/** Outputs whose source is gone would still be packed and imported. */
function removeStale(outputs) {
  if (!existsSync(distDir)) return
  const kept = new Set([...outputs, '.tsbuildinfo', '.built', DASHBOARD_STAMP])
  for (const path of listFiles(distDir)) {
    // Which files the entries share is known only when they are built.
    if (!kept.has(path) && !path.startsWith(ENTRIES_FOLDER)) rmSync(join(distDir, path))
  }
}

function modifiedMs(path) {
  return existsSync(path) ? statSync(path).mtimeMs : undefined
}

/** Files below `dir`, relative to it, sorted; with slashes, on Windows too. */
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
