/** Builds of the simulator with a bug planted into them: production source knows nothing of it. */
import { spawn } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, extname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import ts from 'typescript'
import type { Plan } from '../../../src/lab/sim/plan/plan.js'

const ROOT = join(dirname(fileURLToPath(import.meta.url)), '../../..')
const RUNNER = join(dirname(fileURLToPath(import.meta.url)), 'run-plans.mjs')

/** One exact replacement in one file of `src`. */
export interface Edit {
  readonly file: string
  readonly find: string
  readonly replace: string
}

export interface Caught {
  readonly seed: number
  readonly rule: string
  readonly detail: string
}

export class PlantedBuild {
  /** Below the project, so that packages resolve. */
  private readonly dir: string

  constructor() {
    mkdirSync(join(ROOT, 'build'), { recursive: true })
    this.dir = mkdtempSync(join(ROOT, 'build/planted-'))
    const isCode = (path: string): boolean => extname(path) === '' || path.endsWith('.js')
    cpSync(join(ROOT, 'dist'), this.dir, { recursive: true, filter: isCode })
  }

  /** Plants the bug, runs the plans until a rule is violated, and takes the bug out again. */
  async run(plans: readonly Plan[], bug?: Edit): Promise<Caught | undefined> {
    const path = join(this.dir, (bug?.file ?? 'core/machine.ts').replace(/\.ts$/, '.js'))
    const clean = readFileSync(path)
    if (bug !== undefined) writeFileSync(path, transpile(sourceWith(bug)))
    try {
      return await firstCaught(this.dir, plans)
    } finally {
      writeFileSync(path, clean)
    }
  }

  remove(): void {
    rmSync(this.dir, { recursive: true, force: true })
  }
}

/** Throws where the source has moved on, and the edit has no place any more. */
export function sourceWith({ file, find, replace }: Edit): string {
  const parts = readFileSync(join(ROOT, 'src', file), 'utf8').split(find)
  if (parts.length !== 2)
    throw new Error(`src/${file} has this text ${parts.length - 1} times, not once: ${find}`)
  return parts.join(replace)
}

function transpile(source: string): string {
  const compilerOptions = {
    target: ts.ScriptTarget.ES2023,
    module: ts.ModuleKind.ESNext,
    verbatimModuleSyntax: true,
  }
  return ts.transpileModule(source, { compilerOptions }).outputText
}

async function firstCaught(dir: string, plans: readonly Plan[]): Promise<Caught | undefined> {
  const child = spawn(process.execPath, [RUNNER, dir], { stdio: ['pipe', 'pipe', 'inherit'] })
  // It ends at the first violation, whatever is left to read.
  child.stdin.on('error', () => {})
  child.stdin.end(plans.map((plan) => `${JSON.stringify(plan)}\n`).join(''))
  let out = ''
  for await (const chunk of child.stdout.setEncoding('utf8')) out += chunk
  const results = out
    .split('\n')
    .filter((line) => line !== '')
    .map(
      (line) =>
        JSON.parse(line) as { readonly seed: number; readonly rule?: string; readonly detail: string },
    )
  const last = results.at(-1)
  if (last?.rule !== undefined) return { seed: last.seed, rule: last.rule, detail: last.detail }
  if (results.length !== plans.length)
    throw new Error(`the build ended after ${results.length} of ${plans.length} plans`)
  return undefined
}
