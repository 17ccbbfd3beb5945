/**
 * Random programs against `Model`. Handlers change, send, wait, save and throw in parallel branches, beside `run` and
 * timers. The test resumes one waiting branch at a time, or crashes the node. `SKEIN_PROGRAM_SEEDS` sets their number.
 */
import { expect, test } from 'vitest'
import { createRandom } from '../../../../src/base/time/random.js'
import {
  type Cluster,
  dispatch,
  json,
  message,
  on,
  type Unit,
  type UnitContext,
} from '../../../../src/node/index.js'
import type { TestCluster } from '../../../../src/node/subpaths/testing.js'
import { Choices } from '../../../application/world.js'
import { TEST_SEED } from '../../../support/seed.js'
import { testCluster } from '../../../support/test-cluster.js'
import { type Message, Model, type Traits } from './model.js'

const KINDS = {
  entity: { hasHooks: false },
  'entity with timers': { hasHooks: true, background: 'start' },
  'hand-written entity': { hasHooks: true },
  singleton: { hasHooks: false },
  'singleton with run': { hasHooks: true, background: 'run' },
  'hand-written job with run': { hasHooks: true, background: 'run' },
} satisfies Record<string, Traits>
type Kind = keyof typeof KINDS

const COUNT = Number(process.env['SKEIN_PROGRAM_SEEDS'] ?? 6)
const STEPS = 120
const ACTIONS = ['change', 'change', 'send', 'send', 'wait', 'wait', 'request', 'save', 'throw'] as const
type Step = (typeof ACTIONS)[number] | { readonly all: Step[][] } | { readonly timer: Step[] }
type State = { items: number[] }

/** The code that runs for one message, or in the background of one instance. */
interface Actor {
  readonly node: Cluster
  readonly state: State
  readonly context: UnitContext
  readonly instance: number
  readonly message?: Message
}

const [perform, read] = [message<Step[], void>('perform'), message<void, number[]>('read')]
const [note, ping] = [message<number, void>('note'), message<void, void>('ping')]

function drawSteps(choices: Choices, depth = 0): Step[] {
  const branch = () => drawSteps(choices, depth + 1)
  return Array.from({ length: choices.between(1, 5) }, () => {
    if (depth === 2 || choices.chance(0.8)) return choices.oneOf(ACTIONS)
    return choices.chance(0.7) ? { all: [branch(), branch()] } : { timer: branch() }
  })
}

class Program {
  readonly heard: number[] = []
  /** Each function resumes a branch. */
  readonly waiting: (() => void)[] = []
  readonly violations: string[] = []
  /** The code of a crashed node still runs in this process for a moment. It must not reach the model. */
  node: Cluster | undefined
  readonly #instances = new WeakMap<State, number>()
  #last = 0

  constructor(
    private readonly kind: Kind,
    private readonly model: Model,
    private readonly choices: Choices,
  ) {}

  declare(node: Cluster): Unit {
    const { kind } = this
    this.node = node
    node.handle(note, (value) => void this.heard.push(value))
    node.handle(ping, () => {})
    const handle = dispatch<[State, Uint8Array, UnitContext]>(
      on(perform, (steps, state, context) => this.#handle(steps, this.#actor(node, state, context))),
      on(read, (_, { items }) => items, { readOnly: true }),
    )
    const run = (state: State, context: UnitContext) => this.#work(this.#actor(node, state, context))
    const typed = { state: { items: [] } as State, handle, intervalMs: 86_400_000 }
    const { intervalMs } = typed
    const restore = (bytes?: Uint8Array) => (bytes === undefined ? { items: [] } : (json(bytes) as State))
    const snapshot = (state: State) => Buffer.from(JSON.stringify(state))
    if (kind === 'singleton') return node.singleton('unit', typed)
    if (kind === 'singleton with run') return node.singleton('unit', { ...typed, run })
    if (kind === 'hand-written job with run') {
      node.host('unit', { create: () => restore(), restore, snapshot, handle, run, intervalMs })
      return node.unit('unit')
    }
    if (kind === 'entity') return node.sharded('unit', { ...typed, shards: 1 }).entity('one')
    const start = (state: State, context: UnitContext) => void run(state, context).catch(() => {})
    if (kind === 'entity with timers')
      return node.sharded('unit', { ...typed, shards: 1, start }).entity('one')
    const factory = (_: string, context: UnitContext, kept: Uint8Array | undefined) => {
      const state = restore(kept)
      return { handle: (bytes: Uint8Array) => handle(state, bytes, context), snapshot: () => snapshot(state) }
    }
    return node.sharded('unit', { shards: 1, intervalMs, factory }).entity('one')
  }

  #actor(node: Cluster, state: State, context: UnitContext): Actor {
    if (node !== this.node) throw new Error('the node has crashed')
    const instance = this.#instances.get(state) ?? this.model.instance
    this.#instances.set(state, instance)
    return { node, state, context, instance }
  }

  #handle(steps: Step[], given: Actor): void | Promise<void> {
    const { model } = this
    if (given.instance !== model.instance)
      this.violations.push('an instance handles a message after its undo')
    const actor = { ...given, message: model.begin() }
    const end = () => void (model.running === actor.message && model.end())
    const undo = (isAsync: boolean) => (error: unknown) => {
      if (model.running === actor.message) model.undo(isAsync)
      throw error
    }
    try {
      const result = this.#perform(steps, actor)
      return result === undefined ? end() : result.then(end, undo(true))
    } catch (error) {
      return undo(false)(error)
    }
  }

  async #work(actor: Actor): Promise<void> {
    for (let left = 12; left > 0 && !actor.context.signal.aborted; left--)
      await this.#perform(['wait', this.choices.oneOf(['change', 'change', 'send', 'save'] as const)], actor)
  }

  /** It is synchronous unless a step waits. */
  #perform(steps: Step[], actor: Actor): undefined | Promise<void> {
    const { model } = this
    const { node, state, instance, message: from } = actor
    for (const [at, step] of node === this.node ? steps.entries() : []) {
      if (instance === model.instance && `${state.items}` !== `${model.live}`)
        this.violations.push(`the state is [${state.items}] instead of [${model.live}]`)
      const rest = () => this.#perform(steps.slice(at + 1), actor)
      const wait = () => new Promise<void>((resume) => this.waiting.push(resume))
      if (step === 'throw') throw new Error('declined')
      if (step === 'wait') return wait().then(rest)
      if (step === 'save') return this.#save(actor).then(wait).then(rest)
      if (step === 'request') {
        model.request(from)
        return node.request(node.self, ping).then(wait).then(rest)
      }
      if (step === 'change') {
        state.items.push(++this.#last)
        model.change(instance, this.#last)
      } else if (step === 'send') {
        node.send(node.self, note, ++this.#last)
        model.send(from, this.#last)
      } else if ('timer' in step) this.#perform(['wait', ...step.timer], actor)?.catch(() => {})
      else
        return Promise.all(step.all.map(async (branch) => this.#perform(branch, actor)))
          .then(wait)
          .then(rest)
    }
    return undefined
  }

  /** A save fails exactly if its instance is gone. */
  async #save({ context, instance, message: from }: Actor): Promise<void> {
    const { model } = this
    const wasCurrent = instance === model.instance
    model.save(instance, from)
    try {
      await context.save()
    } catch (error) {
      if (instance === model.instance) this.violations.push(`a save has failed: ${error}`)
      throw error
    }
    if (!wasCurrent) this.violations.push('an instance has saved after its undo')
  }
}

async function crash(cluster: TestCluster<1>, program: Program, model: Model): Promise<Cluster> {
  const [node] = cluster.running as [Cluster]
  model.crash()
  program.node = undefined
  cluster.crash(node)
  // A write that hangs must not reach the disk afterwards.
  cluster.failDisk(node, 'full')
  await cluster.advance(1)
  cluster.repairDisk(node)
  program.waiting.length = 0
  return cluster.restart(node)
}

async function check(seed: number): Promise<void> {
  const choices = new Choices(createRandom(seed))
  const kind = Object.keys(KINDS)[seed % Object.keys(KINDS).length] as Kind
  const model = new Model(KINDS[kind])
  const program = new Program(kind, model, choices)
  const logger = { debug() {}, info() {}, warn() {}, error() {} }
  await using cluster = await testCluster({ nodes: 1, seed, logger, snapshots: 'replicated' })
  let unit = program.declare(cluster.nodes[0])
  await cluster.advanceUntil(unit.request(perform, ['change']))
  const sorted = (values: readonly number[]) => values.toSorted((a, b) => a - b)
  for (let step = 1; step <= STEPS; step++) {
    const crashes = step === STEPS || choices.chance(0.02)
    model.isDiskHung = crashes && choices.chance(0.5)
    if (model.isDiskHung) cluster.failDisk(cluster.running[0]!, 'hung')
    const { waiting } = program
    if (waiting.length === 0 || choices.chance(model.running === undefined ? 0.5 : 0.1))
      unit.request(perform, drawSteps(choices)).catch(() => {})
    else waiting.splice(choices.between(0, waiting.length - 1), 1)[0]!()
    // A write and a delivery each take several turns of the event loop.
    for (let turn = 0; turn < 12; turn++) await cluster.advance(1)
    const where = `${kind}, step ${step}`
    // A commit that needs no write may still share the hanging one of a later commit.
    if (model.isDiskHung) model.delivered = model.delivered.filter((value) => program.heard.includes(value))
    expect([[...program.violations], sorted(program.heard)], where).toEqual([[], sorted(model.delivered)])
    if (!crashes) continue
    unit = program.declare(await crash(cluster, program, model))
    expect(await cluster.advanceUntil(unit.request(read)), where).toEqual(model.stored)
  }
}

const SEEDS = Array.from({ length: COUNT }, (_, index) => (TEST_SEED - 1) * COUNT + index + 1)

test.each(SEEDS)('a program stores and delivers what the model does with seed %i', check)
