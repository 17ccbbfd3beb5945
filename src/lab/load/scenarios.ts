/** Defines the load scenarios and parses their command-line syntax. */
import { LOAD_BOUNDS } from './bounds.js'

export type Scenario = Action & {
  /** Only nodes with this role are stopped. */
  readonly role?: string
}

type Action =
  /** All nodes start at once and join through three seeds. Always first. */
  | { readonly kind: 'form' }
  | { readonly kind: 'quiet'; readonly forMs: number }
  /** `count` more nodes join at once. */
  | { readonly kind: 'add'; readonly count: number }
  /** The victims' process is killed, which closes its sockets. It restarts after `forMs` at the earliest. */
  | { readonly kind: 'crash'; readonly count: number; readonly forMs: number }
  /** Like `crash`, but the process is stopped, so its sockets stay open. */
  | { readonly kind: 'silent'; readonly count: number; readonly forMs: number }
  /** The victims' process is paused for `forMs`. */
  | { readonly kind: 'pause'; readonly count: number; readonly forMs: number }
  /** Each victim alternates between 3 to 8 s paused and 0.5 s running. */
  | { readonly kind: 'flap'; readonly count: number; readonly forMs: number }
  /** Every packet between the two sides is dropped. */
  | { readonly kind: 'partition'; readonly sides: readonly [number, number]; readonly forMs: number }
  /** A share of all packets between two halves of the cluster is dropped. */
  | { readonly kind: 'loss'; readonly share: number; readonly forMs: number }
  /** `count` busy processes compete with the nodes. */
  | { readonly kind: 'hogs'; readonly count: number; readonly forMs: number }
  /** The nodes are limited to `share` of their idle CPU use. */
  | { readonly kind: 'quota'; readonly share: number; readonly forMs: number }
  /** Nodes leave one at a time and rejoin as new incarnations. */
  | { readonly kind: 'rolling-restart'; readonly count: number }
  /** Nodes continuously leave or crash, and are replaced. */
  | { readonly kind: 'churn'; readonly sharePerMinute: number; readonly forMs: number }
  /** From here on each node sends application messages to up to four others. */
  | { readonly kind: 'traffic'; readonly perSecond: number; readonly forMs: number }
  | { readonly kind: 'leave'; readonly count: number }

export type Of<K extends Scenario['kind']> = Extract<Scenario, { kind: K }>

export interface NamedScenario {
  /** The scenario as written on the command line. */
  readonly name: string
  readonly scenario: Scenario
}

interface Syntax {
  /** An example for help and error messages. */
  readonly usage: string
  readonly pattern: RegExp
  make(...words: readonly string[]): Scenario
}

const SYNTAXES: Readonly<Record<Scenario['kind'], Syntax>> = {
  form: { usage: 'form', pattern: /^form$/, make: () => ({ kind: 'form' }) },
  quiet: timed('quiet', 'quiet', '', 10, (_, forMs) => ({ kind: 'quiet', forMs })),
  add: countSyntax('add'),
  crash: crashSyntax('crash'),
  silent: crashSyntax('silent'),
  pause: timed('pause:10', 'pause', ':(\\d+)', 5, (count, forMs) => ({ kind: 'pause', count, forMs })),
  flap: timed('flap:10', 'flap', ':(\\d+)', 60, (count, forMs) => ({ kind: 'flap', count, forMs })),
  partition: {
    usage: 'partition:500|500:20s',
    pattern: /^partition:(\d+)\|(\d+)(?::(\d+)s)?$/,
    make: (left, right, seconds) => ({
      kind: 'partition',
      sides: [Number(left), Number(right)],
      forMs: 1000 * Number(seconds ?? 20),
    }),
  },
  loss: timed('loss:1%', 'loss', ':(\\d+(?:\\.\\d+)?)%', 30, (percent, forMs) => ({
    kind: 'loss',
    share: percent / 100,
    forMs,
  })),
  hogs: timed('hogs:16', 'hogs', ':([1-9]\\d*)', 60, (count, forMs) => ({ kind: 'hogs', count, forMs })),
  quota: timed('quota:50%', 'quota', ':(\\d+(?:\\.\\d+)?)%', 60, (percent, forMs) => ({
    kind: 'quota',
    share: percent / 100,
    forMs,
  })),
  'rolling-restart': countSyntax('rolling-restart'),
  churn: timed('churn:10%/min', 'churn', ':(\\d+(?:\\.\\d+)?)%/min', 60, (percent, forMs) => ({
    kind: 'churn',
    sharePerMinute: percent / 100,
    forMs,
  })),
  traffic: timed('traffic:100000/s', 'traffic', ':(\\d+)/s', 10, (perSecond, forMs) => ({
    kind: 'traffic',
    perSecond,
    forMs,
  })),
  leave: countSyntax('leave'),
}

/** The scenarios that stop nodes. They accept a role, as in `crash:1@worker`. */
export const STOPPING_KINDS: readonly string[] = [
  'crash',
  'silent',
  'pause',
  'flap',
  'leave',
  'rolling-restart',
  'churn',
]

/** An example of each scenario. */
export const SCENARIO_USAGES = Object.values(SYNTAXES).map(({ usage }) => usage)

/** Parses a comma-separated list and prepends `form` if it is missing. Throws on the first invalid entry. */
export function readScenarios(text: string): readonly NamedScenario[] {
  const words = text
    .split(',')
    .map((word) => word.trim())
    .filter((word, i) => i > 0 || word !== 'form')
  if (words.includes('form')) throw new Error("'form' can only be the first scenario: a cluster forms once")
  return ['form', ...words].map((name) => ({ name, scenario: readScenario(name) }))
}

function readScenario(word: string): Scenario {
  const [, action, role] = /^([^@]+)@(.+)$/.exec(word) ?? []
  if (role === undefined) return readAction(word)
  const scenario = readAction(action!)
  if (STOPPING_KINDS.includes(scenario.kind)) return { ...scenario, role }
  throw new Error(`Invalid scenario '${word}': only ${STOPPING_KINDS.join(', ')} can target a role`)
}

function readAction(word: string): Action {
  for (const { pattern, make } of Object.values(SYNTAXES)) {
    const found = pattern.exec(word)
    if (found === null) continue
    const scenario = make(...found.slice(1))
    const wrong = whyOutOfRange(scenario)
    if (wrong === undefined) return scenario
    throw new Error(`Invalid scenario '${word}': ${wrong}`)
  }
  const kind = kindIn(word)
  const known = Object.hasOwn(SYNTAXES, kind) ? SYNTAXES[kind as Scenario['kind']] : undefined
  const hint =
    known === undefined ? `choose from ${SCENARIO_USAGES.join(', ')}` : `write it as ${known.usage}`
  throw new Error(`Invalid scenario '${word}': ${hint}`)
}

/** The kind with which the name of a scenario begins. */
export function kindIn(name: string): string {
  return /^[a-z-]+/.exec(name)?.[0] ?? ''
}

function whyOutOfRange(scenario: Scenario): string | undefined {
  const { secondsMax, hogsMax } = LOAD_BOUNDS
  if ('forMs' in scenario && scenario.forMs > 1000 * secondsMax)
    return `the maximum duration is ${secondsMax} s`
  if ('count' in scenario && scenario.count === 0) return 'it requires at least one node'
  if ('forMs' in scenario && scenario.forMs === 0 && !['crash', 'silent', 'quiet'].includes(scenario.kind))
    return 'it would do nothing in 0 s'
  if (
    (scenario.kind === 'loss' && scenario.share === 0) ||
    (scenario.kind === 'traffic' && scenario.perSecond === 0)
  )
    return 'it would do nothing at a rate of 0'
  if (scenario.kind === 'quota' && scenario.share === 0)
    return 'a CPU quota must be above 0%; use pause to stop nodes'
  if (scenario.kind === 'hogs' && scenario.count > hogsMax) return `the maximum is ${hogsMax} processes`
  if (scenario.kind === 'loss' && scenario.share > 1) return 'the maximum loss is 100%'
  return undefined
}

/** The syntax `kind:count`. */
function countSyntax(kind: 'add' | 'rolling-restart' | 'leave'): Syntax {
  return {
    usage: `${kind}:10`,
    pattern: new RegExp(`^${kind}:([1-9]\\d*)$`),
    make: (count) => ({ kind, count: Number(count) }),
  }
}

/** The syntax `kind:count`, with an optional minimum downtime such as `:30s`. */
function crashSyntax(kind: 'crash' | 'silent'): Syntax {
  const form = timed(`${kind}:10`, kind, ':([1-9]\\d*)', 0, (count, forMs) => ({ kind, count, forMs }))
  return { ...form, usage: `${kind}:10` }
}

/**
 * A syntax with an optional duration such as `:20s`. `amount` is empty or a pattern with one capture group.
 */
function timed(
  usage: string,
  kind: string,
  amount: string,
  defaultSeconds: number,
  make: (amount: number, forMs: number) => Scenario,
): Syntax {
  return {
    usage: `${usage}:${defaultSeconds}s`,
    pattern: new RegExp(`^${kind}${amount === '' ? '()' : amount}(?::(\\d+)s)?$`),
    make: (number, seconds) => make(Number(number), 1000 * Number(seconds ?? defaultSeconds)),
  }
}

export function dropsPackets({ kind }: Scenario): boolean {
  return kind === 'partition' || kind === 'loss'
}
