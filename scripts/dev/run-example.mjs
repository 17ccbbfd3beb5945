// Runs `examples/NAME.ts` or `examples/NAME/NAME.ts` against the built package.
//   npm run example -- NAME [ARGUMENT...]
import { spawn } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import ts from 'typescript'

const root = fileURLToPath(new URL('../..', import.meta.url))
const [name = '', ...args] = process.argv.slice(2)
const main = [`${name}.ts`, `${name}/${name}.ts`].find((path) => existsSync(join(root, 'examples', path)))
if (!/^[a-z0-9-]+$/.test(name) || main === undefined) {
  console.error(`run-example: unknown example "${name}". Name one from examples/, such as long-job.`)
  process.exit(2)
}
const source = join(root, 'examples', dirname(main))
const files = main.includes('/') ? readdirSync(source).filter((file) => file.endsWith('.ts')) : [main]
// Inside the package, so that `import 'skein'` finds it.
const folder = join(root, 'dist', 'examples', dirname(main))
mkdirSync(folder, { recursive: true })
for (const file of files) {
  const { outputText } = ts.transpileModule(readFileSync(join(source, file), 'utf8'), {
    compilerOptions: {
      target: ts.ScriptTarget.ES2023,
      module: ts.ModuleKind.ESNext,
      experimentalDecorators: true,
    },
  })
  writeFileSync(join(folder, file.replace(/\.ts$/, '.js')), outputText)
}
const child = spawn(process.execPath, [join(folder, `${name}.js`), ...args], { stdio: 'inherit' })
// The example decides what a signal means.
for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => child.kill(signal))
child.on('exit', (status) => process.exit(status ?? 1))
