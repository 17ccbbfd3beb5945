/** Builds of the simulator with a bug planted into them: production source knows nothing of it. */
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, extname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import ts from 'typescript'
import type { Plan } from '../../../src/lab/sim/plan/plan.js'
import { type Caught, PlanRunner } from './plan-runner.js'

const ROOT = join(dirname(fileURLToPath(import.meta.url)), '../../..')

/** One exact replacement in one file of `src`. */
export interface Edit {
  readonly file: string
  readonly find: string
  readonly replace: string
}

export class PlantedBuild {
  /** Below the project, so that packages resolve. */
  private readonly dir: string
  /** One for all bugs: most of the time of a short plan goes into warming a process up. */
  private readonly clean = new PlanRunner(join(ROOT, 'dist'))

  constructor() {
    mkdirSync(join(ROOT, 'build'), { recursive: true })
    this.dir = mkdtempSync(join(ROOT, 'build/planted-'))
    const isCode = (path: string): boolean => extname(path) === '' || path.endsWith('.js')
    cpSync(join(ROOT, 'dist'), this.dir, { recursive: true, filter: isCode })
  }

  /** Makes the edits, runs the plans until a rule is violated, and takes the edits back. */
  async runWith(edits: readonly Edit[], plans: readonly Plan[]): Promise<Caught | undefined> {
    const sources = new Map<string, string>()
    for (const edit of edits) {
      const path = join(this.dir, edit.file.replace(/\.ts$/, '.js'))
      sources.set(path, sourceWith(edit, sources.get(path)))
    }
    const before = [...sources.keys()].map((path) => [path, readFileSync(path)] as const)
    for (const [path, source] of sources) writeFileSync(path, transpile(source))
    const runner = new PlanRunner(this.dir)
    try {
      return await runner.firstCaught(plans)
    } finally {
      runner.end()
      for (const [path, bytes] of before) writeFileSync(path, bytes)
    }
  }

  runClean(plans: readonly Plan[]): Promise<Caught | undefined> {
    return this.clean.firstCaught(plans)
  }

  remove(): void {
    this.clean.end()
    rmSync(this.dir, { recursive: true, force: true })
  }
}

/** Throws where the source has moved on, and the edit has no place any more. */
export function sourceWith(
  { file, find, replace }: Edit,
  source = readFileSync(join(ROOT, 'src', file), 'utf8'),
): string {
  const parts = source.split(find)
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
