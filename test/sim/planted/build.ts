/** Builds of the simulator with a bug planted into them: production source knows nothing of it. */
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, extname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import ts from 'typescript'
import type { Plan } from '../../../src/lab/sim/plan/plan.js'
import { isSwitchable, type Mutant, sourceWith, sourceWithSwitches } from './edit.js'
import { type Caught, PlanRunner } from './plan-runner.js'

const ROOT = join(dirname(fileURLToPath(import.meta.url)), '../../..')

export class PlantedBuild {
  /** Below the project, so that packages resolve. */
  private readonly dir: string
  /** The mutants that are behind switches, by their numbers. */
  private readonly switched: readonly string[]
  /** One for all of these, and for none: most of the time of a short plan goes into warming a process up. */
  private warm: PlanRunner | undefined

  constructor(mutants: readonly Mutant[]) {
    mkdirSync(join(ROOT, 'build'), { recursive: true })
    this.dir = mkdtempSync(join(ROOT, 'build/planted-'))
    const isCode = (path: string): boolean => extname(path) === '' || path.endsWith('.js')
    cpSync(join(ROOT, 'dist'), this.dir, { recursive: true, filter: isCode })
    const switchable = mutants.filter(isSwitchable)
    for (const file of new Set(switchable.flat().map((edit) => edit.file)))
      writeFileSync(this.pathOf(file), transpile(sourceWithSwitches(file, switchable)))
    this.switched = switchable.map(keyOf)
  }

  /** Runs the plans until a rule is violated. */
  runWith(mutant: Mutant, plans: readonly Plan[]): Promise<Caught | undefined> {
    const number = this.switched.indexOf(keyOf(mutant))
    return number === -1 ? this.runApart(mutant, plans) : this.runWarm(plans, number)
  }

  private runWarm(plans: readonly Plan[], mutant?: number): Promise<Caught | undefined> {
    this.warm ??= new PlanRunner(this.dir)
    return this.warm.firstCaught(plans, mutant)
  }

  private pathOf(file: string): string {
    return join(this.dir, file.replace(/\.ts$/, '.js'))
  }

  /** Makes the edits for a process of their own, and takes them back. */
  private async runApart(edits: Mutant, plans: readonly Plan[]): Promise<Caught | undefined> {
    const sources = new Map<string, string>()
    for (const edit of edits) {
      const path = this.pathOf(edit.file)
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
    return this.runWarm(plans)
  }

  remove(): void {
    this.warm?.end()
    rmSync(this.dir, { recursive: true, force: true })
  }
}

function keyOf(mutant: Mutant): string {
  return JSON.stringify(mutant, ['file', 'find', 'replace'])
}

function transpile(source: string): string {
  const compilerOptions = {
    target: ts.ScriptTarget.ES2023,
    module: ts.ModuleKind.ESNext,
    verbatimModuleSyntax: true,
  }
  return ts.transpileModule(source, { compilerOptions }).outputText
}
