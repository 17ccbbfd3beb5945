// The dashboard of the management server, by Vite: src/operate/management/dashboard/ becomes a page with one script and one style sheet, which
// need nothing else. Built only when a file that went into it has changed.
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join, normalize, relative } from 'node:path'
import { gzipSync } from 'node:zlib'

const FOLDER = 'operate/management/dashboard'
/** What the last build was made of: names, sizes and times. */
export const DASHBOARD_STAMP = '.dashboard'
/** Names stay the same from build to build, so that stale ones are known. */
const FILES = ['index.html', 'assets/dashboard.js', 'assets/dashboard.css', 'assets/dashboard.svg']
/** Relative to dist: each file, and the same compressed, which the server hands to whoever takes it. */
const OUTPUTS = FILES.flatMap((name) => [`${FOLDER}/${name}`, `${FOLDER}/${name}.gz`])

/** Whether a path below src/ is one of its own sources. */
export function isOfDashboard(path) {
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
  // Not needed for anything else, and slow to load.
  const { build } = await import('vite')
  // Vite names the modules; the page itself and what a style sheet imports are none.
  const sources = new Set(
    [`src/${FOLDER}/index.html`, 'src/lab/report/page/shell.css', 'scripts/build/dashboard.mjs']
      .map((path) => join(root, path))
      .filter(existsSync),
  )
  await build({
    configFile: false,
    root: join(root, 'src', FOLDER),
    // Found also behind a proxy that serves it below some path.
    base: './',
    logLevel: 'warn',
    build: {
      outDir: join(dist, FOLDER),
      emptyOutDir: false,
      target: 'es2023',
      modulePreload: false,
      reportCompressedSize: false,
      rolldownOptions: {
        output: { entryFileNames: 'assets/dashboard.js', assetFileNames: 'assets/dashboard[extname]' },
      },
    },
    plugins: [
      {
        name: 'sources',
        buildEnd() {
          for (const id of this.getModuleIds()) {
            // Vite writes slashes, on Windows too.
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
