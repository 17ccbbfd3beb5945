/** The modules that a user brings: a program, and settings. They are loaded only in processes of their own. */
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import type { ProgramNode, ProgramStep } from '../../../subpaths/load.js'
import { checkFlows, type Flow, flowOfProgram, readFlow } from '../work/flows.js'
import type { NodeSetup } from './node-setup.js'

export type Options = Readonly<Record<string, unknown>>

export interface Brought {
  /** Before the node joins, and awaited. */
  readonly setup: ProgramStep | undefined
  /** When it has joined, for as long as it likes. */
  readonly run: ProgramStep | undefined
  readonly flows: readonly Flow[]
  /** Of the flows that are functions of the program, by their names. */
  readonly calls: ReadonlyMap<string, ProgramStep>
  /** Those of the program, then the settings. */
  optionsOf(node: ProgramNode): readonly Options[]
  readonly digest: string
}

/** Rejects with an `Error` that names the file, and what is wrong with it. */
export async function loadBrought(given: NodeSetup, nodes: number): Promise<Brought> {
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
    throw new Error(`${path} cannot be loaded: ${String(cause)}`, { cause })
  }
}

function checkProgram(path: string, { setup, default: run, traffic }: Options): void {
  if (setup === undefined && run === undefined && traffic === undefined)
    throw new Error(`${path} exports no setup, no traffic and no default function: it would do nothing`)
  for (const [name, step] of Object.entries({ setup, default: run }))
    if (step !== undefined && typeof step !== 'function')
      throw new Error(`the export '${name}' of ${path} must be a function of (cluster, context)`)
}

async function settingsIn(path: string): Promise<unknown> {
  const { default: given, options = given } = await load(path)
  if (options === undefined) throw new Error(`${path} has no default export, and none called options`)
  return options
}

function optionsFor(node: ProgramNode, given: unknown = {}): Options {
  const options: unknown = typeof given === 'function' ? given(node) : given
  if (isRecord(options) && !(options instanceof Promise)) return options
  throw new Error('options must be those of joinCluster, or a function that returns them at once')
}

function isRecord(value: unknown): value is Options {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
