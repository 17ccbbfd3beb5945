// Builds the management dashboard with Vite, as a self-contained page with one script and one style sheet.
// Does nothing if no input has changed.
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join, normalize, relative } from 'node:path'
import { gzipSync } from 'node:zlib'

const FOLDER = 'operate/management/dashboard'
/** Records the names, sizes and modification times of the last build's inputs. */
export const DASHBOARD_STAMP = '.dashboard'
/** The names contain no hash, so that stale files can be recognized. */
const FILES = ['index.html', 'assets/dashboard.js', 'assets/dashboard.css', 'assets/dashboard.svg']
/** Each file and its gzip version, relative to dist. */
const OUTPUTS = FILES.flatMap((name) => [`${FOLDER}/${name}`, `${FOLDER}/${name}.gz`])

/** Whether a path relative to src belongs to the dashboard. */
export function isDashboardFile(path) {
  return path.startsWith(`${FOLDER}/`)
}

export function dashboardOutputs() {
  return OUTPUTS
}

export async function buildDashboard(root) {
  const dist = join(root, 'dist')
  const stampFile = join(dist, DASHBOARD_STAMP)
  const complete = OUTPUTS.every((path) => existsSync(join(dist, path)))
  if (complete && existsSync(stampFile) && isFresh(root, JSON.parse(readFileSync(stampFile, 'utf8')))) return
  // Imported here because it is slow to load, and an up-to-date build does not need it.
  const { build } = await import('vite')
  // The inputs that Vite does not list as modules.
  const sources = new Set(
    [`src/${FOLDER}/index.html`, 'src/lab/report/page/shell.css', 'scripts/build/dashboard.mjs']
      .map((path) => join(root, path))
      .filter(existsSync),
  )
  await build({
    configFile: false,
    root: join(root, 'src', FOLDER),
    // Relative URLs also work behind a proxy that adds a path prefix.
    base: './',
    logLevel: 'warn',
    build: {
      outDir: join(dist, FOLDER),
      emptyOutDir: false,
      target: 'es2023',
      modulePreload: false,
      reportCompressedSize: false,
      rolldownOptions: {
        checks: { pluginTimings: false },
        output: { entryFileNames: 'assets/dashboard.js', assetFileNames: 'assets/dashboard[extname]' },
      },
    },
    plugins: [
      {
        name: 'sources',
        buildEnd() {
          for (const id of this.getModuleIds()) {
            // Vite uses forward slashes on Windows too.
            const path = normalize(id.split('?')[0])
            if (path.startsWith(root) && existsSync(path)) sources.add(path)
          }
        },
      },
    ],
  })
  for (const name of FILES) {
    const path = join(dist, FOLDER, name)
    writeFileSync(`${path}.gz`, gzipSync(readFileSync(path), { level: 9 }))
  }
  writeFileSync(stampFile, JSON.stringify([...sources].map((path) => stampOf(root, relative(root, path)))))
}

function isFresh(root, stamps) {
  return stamps.every(([path, ...stamp]) => {
    return existsSync(join(root, path)) && String(stampOf(root, path)) === String([path, ...stamp])
  })
}

function stampOf(root, path) {
  const { mtimeMs, size } = statSync(join(root, path))
  return [path, mtimeMs, size]
}
