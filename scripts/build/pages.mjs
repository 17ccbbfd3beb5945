// Builds the browser code of HTML reports, from the folders named `page` in src. The reports share most
// dependencies, so all `main.ts` files become one script, which runs the one that `PAGE` names. Licence texts
// are written next to it. HTML and CSS are copied.
import { copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, dirname, join, sep } from 'node:path'

const SCRIPT = ['lab/report/page/main.js', 'lab/report/page/main.licenses.txt']
const ENTRY = 'skein:pages'
const LICENSE = /^licen[cs]e/i

/** Whether a path relative to src is browser-only code. Node.js also imports the shared text formatting. */
export function isPageFile(path) {
  return basename(dirname(path)) === 'page' && path !== 'operate/page/format.ts'
}

/** The outputs for one source file, relative to dist. */
export function pageOutputsOf(path) {
  if (basename(path) === 'main.ts') return SCRIPT
  return /\.(html|css)$/.test(path) ? [path] : []
}

/** `paths` lists all page files, relative to src. */
export async function buildPages(root, paths) {
  const mains = paths.filter((path) => basename(path) === 'main.ts')
  for (const path of paths.filter((other) => !mains.includes(other)).flatMap(pageOutputsOf)) {
    mkdirSync(dirname(join(root, 'dist', path)), { recursive: true })
    copyFileSync(join(root, 'src', path), join(root, 'dist', path))
  }
  if (mains.length > 0) await bundle(root, mains)
}

async function bundle(root, mains) {
  const [file, licenses] = SCRIPT.map((path) => join(root, 'dist', path))
  const lines = mains.map((path, i) => {
    const name = JSON.stringify(path.split('/')[1])
    return `import { main as main${i} } from ${JSON.stringify(join(root, 'src', path))}\nif (PAGE === ${name}) main${i}()\n`
  })
  const entry = {
    name: 'pages',
    resolveId: (id) => (id === ENTRY ? id : null),
    load: (id) => (id === ENTRY ? lines.join('') : null),
  }
  // Imported here because it is slow to load, and an up-to-date build does not need it.
  const { rolldown } = await import('rolldown')
  const bundle = await rolldown({ input: ENTRY, platform: 'browser', plugins: [entry] })
  const { output } = await bundle.write({
    file,
    format: 'iife',
    minify: true,
    comments: { legal: false, annotation: false, jsdoc: false },
  })
  await bundle.close()
  writeFileSync(licenses, licenseText(output[0].moduleIds))
}

/** The full licence text of every bundled package. */
function licenseText(modules) {
  const folders = modules.flatMap(
    (path) => path.replaceAll(sep, '/').match(/^.*\/node_modules\/(?:@[^/]+\/)?[^/]+(?=\/)/)?.[0] ?? [],
  )
  return [...new Set(folders)]
    .sort()
    .map((folder) => {
      const { name, version } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
      const license = readdirSync(folder).find((file) => LICENSE.test(file))
      if (license === undefined || !existsSync(join(folder, license)))
        throw new Error(`${name} ${version} has no licence to pass on`)
      return `${name} ${version}\n\n${readFileSync(join(folder, license), 'utf8').trim()}\n`
    })
    .join(`\n${'-'.repeat(80)}\n\n`)
}
