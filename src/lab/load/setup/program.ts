/** Loads and validates the user's program and settings modules. Runs only in child processes. */
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import type { ProgramNode, ProgramStep } from '../index.js'
import { checkFlows, type Flow, flowOfProgram, readFlow } from '../work/flows.js'
import type { NodeSetup } from './node-setup.js'

const TYPESCRIPT_FILE = /\.[cm]?tsx?$/

export type Options = Readonly<Record<string, unknown>>

export interface UserModules {
  /** Awaited before the node joins. */
  readonly setup: ProgramStep | undefined
  /** Started after the node has joined. May run indefinitely. */
  readonly run: ProgramStep | undefined
  readonly flows: readonly Flow[]
  /** The program's call functions, by flow name. */
  readonly calls: ReadonlyMap<string, ProgramStep>
  /** Returns the program's options, followed by those from `--settings`. */
  optionsOf(node: ProgramNode): readonly Options[]
  /** A hash of both files. The load test refuses a host whose copies differ. */
  readonly digest: string
}

/** Rejects with an `Error` that names the invalid file and the cause. */
export async function loadUserModules(given: NodeSetup, nodes: number): Promise<UserModules> {
  const { program: path, settings, lateMs } = given
  const program = path === undefined ? {} : await load(path)
  const { setup, default: run, traffic = {}, options } = program
  if (path !== undefined) checkProgram(path, program)
  const chosen = typeof settings === 'string' ? await settingsIn(settings) : settings
  const described: unknown =
    typeof traffic === 'function' ? traffic({ nodes, options: given.programOptions ?? {} }) : traffic
  if (!isRecord(described) || described instanceof Promise)
    throw new Error(
      `the export 'traffic' of ${path} must be an object with a flow for each name, or a function that returns one`,
    )
  const entries = Object.entries(described)
  const flows = [
    ...entries.map(([name, flow]) => flowOfProgram(name, flow, lateMs)),
    ...given.traffic.map((text) => readFlow(text, lateMs)),
  ]
  checkFlows(flows, nodes)
  const hash = createHash('sha256')
  for (const file of [path, settings]) if (typeof file === 'string') hash.update(readFileSync(file))
  return {
    setup: setup as ProgramStep | undefined,
    run: run as ProgramStep | undefined,
    flows,
    calls: new Map(entries.map(([name, flow]) => [name, (flow as { call: ProgramStep }).call])),
    optionsOf: (node) => [options, chosen].map((some) => optionsFor(node, some)),
    digest: hash.digest('hex'),
  }
}

async function load(path: string): Promise<Options> {
  try {
    return await import(pathToFileURL(path).href)
  } catch (cause) {
    throw new Error(`${path} cannot be loaded: ${String(cause)}${typeScriptRemedy(path, cause)}`, { cause })
  }
}

/** Returns an empty string if TypeScript is not the likely cause. */
function typeScriptRemedy(path: string, cause: unknown): string {
  const code = String((cause as NodeJS.ErrnoException | null)?.code)
  const remedy = 'Compile it and pass the JavaScript file, or install tsx and set NODE_OPTIONS="--import tsx"'
  if (code === 'ERR_UNKNOWN_FILE_EXTENSION' && TYPESCRIPT_FILE.test(String(cause)))
    return `. Node.js ${process.versions.node} does not load this TypeScript file. ${remedy}`
  // Node.js only strips types. It compiles no enums or decorators, and does not resolve `./a.js` to `./a.ts`.
  const mayNeedCompiler = cause instanceof SyntaxError || /MODULE_NOT_FOUND|DIR_IMPORT/.test(code)
  if (/TYPESCRIPT|TYPE_STRIPPING/.test(code) || (mayNeedCompiler && TYPESCRIPT_FILE.test(path)))
    return `. Node.js loads only a subset of TypeScript. ${remedy}`
  return ''
}

function checkProgram(path: string, { setup, default: run, traffic }: Options): void {
  if (setup === undefined && run === undefined && traffic === undefined)
    throw new Error(`${path} would do nothing. Export setup, traffic or a default function`)
  for (const [name, step] of Object.entries({ setup, default: run }))
    if (step !== undefined && typeof step !== 'function')
      throw new Error(`the export '${name}' of ${path} must be a function of (cluster, context)`)
}

async function settingsIn(path: string): Promise<unknown> {
  const { default: given, options = given } = await load(path)
  if (options === undefined) throw new Error(`${path} must have a default export or an export named options`)
  return options
}

function optionsFor(node: ProgramNode, given: unknown = {}): Options {
  const options: unknown = typeof given === 'function' ? given(node) : given
  if (isRecord(options) && !(options instanceof Promise)) return options
  throw new Error(
    'options must be an object of joinCluster options, or a synchronous function that returns one',
  )
}

function isRecord(value: unknown): value is Options {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
