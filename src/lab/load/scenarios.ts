/** What can happen to the cluster of a load test, and how it is written on the command line. */
import { LOAD_BOUNDS } from './bounds.js'

export type Scenario =
  /** All nodes start at once and join by three seeds. Always first. */
  | { readonly kind: 'form' }
  | { readonly kind: 'quiet'; readonly forMs: number }
  /** So many more join at once. */
  | { readonly kind: 'add'; readonly count: number }
  /** Their process is killed: the kernel closes their sockets. They stay away for `forMs` at least. */
  | { readonly kind: 'crash'; readonly count: number; readonly forMs: number }
  /** Their process is stopped for good: nothing comes from them any more, no end of a connection either. */
  | { readonly kind: 'silent'; readonly count: number; readonly forMs: number }
  /** Their process is stopped, and goes on after a while. */
  | { readonly kind: 'pause'; readonly count: number; readonly forMs: number }
  /** Each is stopped again and again: 3 to 8 s still, half a second awake. */
  | { readonly kind: 'flap'; readonly count: number; readonly forMs: number }
  /** Every packet between the two sides is dropped. */
  | { readonly kind: 'partition'; readonly sides: readonly [number, number]; readonly forMs: number }
  /** A share of all packets between two halves of the cluster is dropped. */
  | { readonly kind: 'loss'; readonly share: number; readonly forMs: number }
  /** So many busy processes run beside the nodes. */
  | { readonly kind: 'hogs'; readonly count: number; readonly forMs: number }
  /** The nodes get this share of the processor time that they need while nothing happens, and no more. */
  | { readonly kind: 'quota'; readonly share: number; readonly forMs: number }
  /** One after the other leaves, and joins again as a new incarnation. */
  | { readonly kind: 'rolling-restart'; readonly count: number }
  /** All the time some nodes leave or die, and others take their names. */
  | { readonly kind: 'churn'; readonly sharePerMinute: number; readonly forMs: number }
  /** From here on each node sends application messages to four others. */
  | { readonly kind: 'traffic'; readonly perSecond: number; readonly forMs: number }
  | { readonly kind: 'leave'; readonly count: number }

export interface NamedScenario {
  /** As it was written. */
  readonly name: string
  readonly scenario: Scenario
}

interface Form {
  /** What is expected, for whoever wrote something else. */
  readonly usage: string
  readonly pattern: RegExp
  make(...words: readonly string[]): Scenario
}

const FORMS: Readonly<Record<Scenario['kind'], Form>> = {
  form: { usage: 'form', pattern: /^form$/, make: () => ({ kind: 'form' }) },
  quiet: timed('quiet', 'quiet', '', 10, (_, forMs) => ({ kind: 'quiet', forMs })),
  add: counted('add'),
  crash: fatal('crash'),
  silent: fatal('silent'),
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
  'rolling-restart': counted('rolling-restart'),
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
  leave: counted('leave'),
}

/** Each as it may be written. */
export const SCENARIO_USAGES = Object.values(FORMS).map(({ usage }) => usage)

/** Words with commas between them. Throws an `Error` that says what is wrong with the first bad one. `form` comes first, written or not. */
export function readScenarios(text: string): readonly NamedScenario[] {
  const words = text
    .split(',')
    .map((word) => word.trim())
    .filter((word) => word !== 'form')
  return ['form', ...words].map((name) => ({ name, scenario: readScenario(name) }))
}

function readScenario(word: string): Scenario {
  for (const { pattern, make } of Object.values(FORMS)) {
    const found = pattern.exec(word)
    if (found === null) continue
    const scenario = make(...found.slice(1))
    const wrong = wrongAmount(scenario)
    if (wrong === undefined) return scenario
    throw new Error(`no scenario '${word}': ${wrong}`)
  }
  const kind = /^[a-z-]+/.exec(word)?.[0] ?? ''
  const known = Object.hasOwn(FORMS, kind) ? FORMS[kind as Scenario['kind']] : undefined
  const hint = known === undefined ? `there are ${SCENARIO_USAGES.join(', ')}` : `write it as ${known.usage}`
  throw new Error(`no scenario '${word}': ${hint}`)
}

function wrongAmount(scenario: Scenario): string | undefined {
  const { secondsMax, hogsMax } = LOAD_BOUNDS
  if ('forMs' in scenario && scenario.forMs > 1000 * secondsMax) return `it may last ${secondsMax} s`
  if ('count' in scenario && scenario.count === 0) return 'it takes one node at least'
  if (scenario.kind === 'hogs' && scenario.count > hogsMax) return `there may be ${hogsMax} of them`
  if (scenario.kind === 'loss' && scenario.share > 1) return 'no more than 100 % can be lost'
  return undefined
}

/** How many nodes it is done to. */
function counted(kind: 'add' | 'rolling-restart' | 'leave'): Form {
  return {
    usage: `${kind}:10`,
    pattern: new RegExp(`^${kind}:([1-9]\\d*)$`),
    make: (count) => ({ kind, count: Number(count) }),
  }
}

/** `:30s` may follow: so long they are not started again. */
function fatal(kind: 'crash' | 'silent'): Form {
  const form = timed(`${kind}:10`, kind, ':([1-9]\\d*)', 0, (count, forMs) => ({ kind, count, forMs }))
  return { ...form, usage: `${kind}:10` }
}

/** `:20s` may follow. `amount` is a pattern with a group for its number, or empty. */
function timed(
  usage: string,
  kind: string,
  amount: string,
  defaultSeconds: number,
  make: (amount: number, forMs: number) => Scenario,
): Form {
  return {
    usage: `${usage}:${defaultSeconds}s`,
    pattern: new RegExp(`^${kind}${amount === '' ? '()' : amount}(?::(\\d+)s)?$`),
    make: (number, seconds) => make(Number(number), 1000 * Number(seconds ?? defaultSeconds)),
  }
}

export function dropsPackets({ kind }: Scenario): boolean {
  return kind === 'partition' || kind === 'loss'
}
