/** Parses and validates flows. A flow is one kind of call at a fixed rate. */
import { LOAD_BOUNDS } from '../bounds.js'

/** `call` invokes a function of the user's program. The other kinds are built in. */
export type FlowKind = 'request' | 'send' | 'unit' | 'session' | 'publish' | 'call'

export interface Flow {
  readonly name: string
  readonly kind: FlowKind
  /** The total rate across the cluster. */
  readonly perSecond: number
  /** The range from which payload sizes are drawn uniformly. */
  readonly bytes: readonly [number, number]
  /** `partners`, `any`, `role:NAME` or a nodeId. */
  readonly to: string
  /** The topic of a program handler to use instead of the built-in one. */
  readonly topic?: string | undefined
  /** A call that takes longer is late. */
  readonly lateMs: number
  /** How long to wait for a call to complete. A program's call is not cancelled after it. */
  readonly timeoutMs: number
  readonly entities: number
  readonly shards: number
  readonly subscribers: number
}

/** The size of the due time, call number and sender in each payload. */
export const STAMP_BYTES = 24
export const LATE_DEFAULT_MS = 500
/** Matches skein's defaults: `plain` for requests, `patient` for messages to units. */
export const TIMEOUT_MS = { plain: 10_000, patient: 60_000 } as const
const HOUR_MS = 3_600_000

const KEYS: Readonly<Record<Exclude<FlowKind, 'call'>, readonly string[]>> = {
  request: ['to', 'topic'],
  send: ['to', 'topic'],
  unit: ['entities', 'shards'],
  session: ['to'],
  publish: ['subscribers'],
}
const COMMON_KEYS = ['bytes', 'name', 'lateMs', 'timeoutMs']
export const FLOW_USAGE = 'request:2000/s,bytes=100..4000,to=any'

/** True if a call completes on arrival rather than on reply. */
export function isOneWay({ kind }: Pick<Flow, 'kind'>): boolean {
  return kind === 'send' || kind === 'session' || kind === 'publish'
}

/** Parses a `--traffic` value. Throws an `Error` if it is invalid. */
export function readFlow(text: string, lateMs = LATE_DEFAULT_MS): Flow {
  const [head = '', ...pairs] = text.split(',').map((word) => word.trim())
  const [, word = '', rate] = /^([a-z]+):(\d+(?:\.\d+)?)\/s$/.exec(head) ?? []
  if (!Object.hasOwn(KEYS, word))
    throw new Error(
      `Invalid traffic '${head}': write it as ${FLOW_USAGE}; kinds are ${Object.keys(KEYS).join(', ')}`,
    )
  const kind = word as keyof typeof KEYS
  const known = [...KEYS[kind], ...COMMON_KEYS]
  const given = new Map(
    pairs.map((pair) => {
      const [, key = '', value = ''] = /^(\w+)=(.+)$/.exec(pair) ?? []
      if (!known.includes(key))
        throw new Error(
          `'${pair}' is not an option of ${kind}. Choose from ${known.map((k) => `${k}=`).join(', ')}`,
        )
      return [key, value]
    }),
  )
  if (given.size < pairs.length) throw new Error(`'${text}' sets the same option twice`)
  const integerOption = (key: string, fallback: number, max: number): number =>
    checkedInteger(key, given.get(key) ?? fallback, 1, max)
  const usesLongTimeout = kind === 'unit' || kind === 'session'
  return {
    name: checkedName(given.get('name') ?? kind),
    kind,
    perSecond: checkedRate(Number(rate)),
    bytes: sizesOf(given.get('bytes') ?? '100'),
    to: checkedTarget(kind, given.get('to') ?? 'partners'),
    topic: given.get('topic'),
    lateMs: integerOption('lateMs', lateMs, HOUR_MS),
    timeoutMs: integerOption('timeoutMs', usesLongTimeout ? TIMEOUT_MS.patient : TIMEOUT_MS.plain, HOUR_MS),
    entities: integerOption('entities', 1000, 10_000_000),
    shards: integerOption('shards', 64, 4096),
    subscribers: integerOption('subscribers', 4, 100_000),
  }
}

/** Parses an entry of a program's `traffic` export. Throws like `readFlow`. */
export function flowOfProgram(name: string, given: unknown, lateMs: number): Flow {
  if (typeof given === 'string') return { ...readFlow(given, lateMs), name: checkedName(name) }
  const { perSecond, call, lateMs: late, timeoutMs, ...others } = (given ?? {}) as Record<string, unknown>
  if (typeof call !== 'function' || Object.keys(others).length > 0)
    throw new Error(
      `traffic.${name} must be { perSecond, call, lateMs, timeoutMs } or a string such as ${FLOW_USAGE}`,
    )
  return {
    ...readFlow('request:1/s'),
    name: checkedName(name),
    kind: 'call',
    perSecond: checkedRate(perSecond),
    lateMs: checkedInteger('lateMs', late ?? lateMs, 1, HOUR_MS),
    timeoutMs: checkedInteger('timeoutMs', timeoutMs ?? TIMEOUT_MS.patient, 1, HOUR_MS),
  }
}

/** Checks the total count and rate, unique names and target nodes. */
export function checkFlows(flows: readonly Flow[], nodes: number): void {
  const { flowsMax, callsPerSecondMax } = LOAD_BOUNDS
  if (flows.length > flowsMax) throw new Error(`too many flows: ${flows.length}; the maximum is ${flowsMax}`)
  if (flows.reduce((sum, { perSecond }) => sum + perSecond, 0) > callsPerSecondMax)
    throw new Error(`the total rate of all flows must not exceed ${callsPerSecondMax} calls per second`)
  for (const [i, { name, to }] of flows.entries()) {
    if (flows.findIndex((flow) => flow.name === name) !== i)
      throw new Error(`two flows are named '${name}'. Rename one with name=`)
    if (Number(/^node-(\d+)$/.exec(to)?.[1]) >= nodes)
      throw new Error(`flow '${name}' targets ${to}, but the last node is node-${nodes - 1}`)
  }
}

/** Validates a name, which must fit into the dotted path of a limit. */
export function checkedName(name: unknown): string {
  if (typeof name === 'string' && /^[A-Za-z][\w-]{0,39}$/.test(name)) return name
  throw new Error(`Invalid name '${String(name)}': expected a letter, then up to 39 letters, digits, - or _`)
}

function checkedRate(perSecond: unknown): number {
  const { callsPerSecondMax } = LOAD_BOUNDS
  if (typeof perSecond === 'number' && perSecond > 0 && perSecond <= callsPerSecondMax) return perSecond
  throw new Error(
    `Invalid rate ${String(perSecond)}: expected more than 0 and at most ${callsPerSecondMax} per second`,
  )
}

function checkedTarget(kind: FlowKind, to: string): string {
  const forms = kind === 'session' ? /^(partners|node-\d+)$/ : /^(partners|any|role:.+|node-\d+)$/
  if (forms.test(to)) return to
  const others = kind === 'session' ? '' : 'any, role:NAME '
  throw new Error(`to=${to}: expected partners, ${others}or a node such as node-3`)
}

function sizesOf(text: string): readonly [number, number] {
  const [least = '', ...rest] = text.split('..')
  const from = checkedInteger('bytes', least, STAMP_BYTES, LOAD_BOUNDS.callBytesMax)
  return [
    from,
    rest.length === 0 ? from : checkedInteger('bytes', rest.join('..'), from, LOAD_BOUNDS.callBytesMax),
  ]
}

function checkedInteger(key: string, given: unknown, min: number, max: number): number {
  const value = Number(given)
  if (Number.isInteger(value) && value >= min && value <= max) return value
  throw new Error(`${key} is ${String(given)}: expected a whole number from ${min} to ${max}`)
}

export function flowText({ kind, perSecond, bytes: [least, most], lateMs, ...flow }: Flow): string {
  const targets: Readonly<Record<FlowKind, string>> = {
    request: `requests to ${flow.to}`,
    send: `messages to ${flow.to}`,
    session: `session messages to ${flow.to}`,
    unit: `requests to ${flow.entities} entities in ${flow.shards} shards`,
    publish: `messages to ${flow.subscribers} subscribers`,
    call: 'program calls',
  }
  const size = kind === 'call' ? '' : `, ${least === most ? least : `${least} to ${most}`} bytes each`
  return `${targets[kind]} at ${perSecond}/s${size}; late after ${lateMs} ms`
}
