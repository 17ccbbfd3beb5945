// Runs the models in models/. Each is a C++ file, or a folder with a main.mjs.
// Usage: npm run models -- [MODEL [-v] [ROW]]
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync } from 'node:fs'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('../..', import.meta.url))
const output = join(root, 'build', 'models')
const all = readdirSync(join(root, 'models')).map((file) => basename(file, '.cc'))
const [chosen, ...flags] = process.argv.slice(2)

if (chosen !== undefined && !all.includes(chosen)) {
  console.error(`there is no model ${chosen}; choose one of ${all.join(', ')}`)
  process.exit(2)
}

function run(program, args) {
  const { status, error } = spawnSync(program, args, { stdio: 'inherit' })
  if (error !== undefined) console.error(`cannot run ${program}: ${error.message}`)
  if (status !== 0) process.exit(status ?? 1)
}

mkdirSync(output, { recursive: true })
for (const model of chosen === undefined ? all : [chosen]) {
  console.log(`models/${model}`)
  const script = join(root, 'models', model, 'main.mjs')
  if (existsSync(script)) {
    run(process.execPath, [script, ...flags])
    continue
  }
  const [source, program] = [join(root, 'models', `${model}.cc`), join(output, model)]
  run('g++', ['-O2', '-std=c++20', source, '-o', program])
  run(program, flags)
}
