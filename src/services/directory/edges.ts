/** With which neighbours this node is of one mind, and when it asks the others. */
import type { Uid } from '../../core/model/address.js'

interface Edge {
  /** Undefined while both are known to have the same. */
  differsSinceMs: number | undefined
  askAtMs: number
  /** Without an answer. */
  asked: number
}

/** After a change others are told of it at once; whether they all heard is asked when it has been quiet for so long. */
const QUIET_MS = 1000
/** And in a stream of changes at least so often. */
const IMPATIENT_MS = 5000
/** What was missing here may be missing at the next one too. */
const SOON_MS = 20
const RETRY_MIN_MS = 1000
const RETRY_MAX_MS = 60_000

function unasked(nowMs: number): Edge {
  return { differsSinceMs: nowMs, askAtMs: nowMs, asked: 0 }
}

export class Edges {
  readonly #random: () => number
  readonly #edges = new Map<Uid, Edge>()

  constructor(random: () => number) {
    this.#random = random
  }

  uids(): readonly Uid[] {
    return [...this.#edges.keys()]
  }

  /** Whom there is no word of yet is asked at once. */
  replace(neighbours: ReadonlySet<Uid>, nowMs: number): void {
    for (const uid of this.#edges.keys()) if (!neighbours.has(uid)) this.#edges.delete(uid)
    for (const uid of neighbours) {
      if (!this.#edges.has(uid)) this.#edges.set(uid, unasked(nowMs))
    }
  }

  /** The map has changed. `byNews`: all who are concerned are being told. */
  changed(byNews: boolean, nowMs: number): void {
    for (const edge of this.#edges.values()) {
      edge.differsSinceMs ??= nowMs
      edge.asked = 0
      const waitMs = Math.ceil((byNews ? QUIET_MS : SOON_MS) * (1 + this.#random()))
      edge.askAtMs = Math.min(nowMs + waitMs, Math.max(nowMs, edge.differsSinceMs + IMPATIENT_MS))
    }
  }

  /** Whatever they have said before. */
  askAll(nowMs: number): void {
    for (const uid of this.#edges.keys()) this.#edges.set(uid, unasked(nowMs))
  }

  agrees(uid: Uid): void {
    const edge = this.#edges.get(uid)
    if (edge !== undefined) edge.differsSinceMs = undefined
  }

  /** Those to be asked now. Each is asked again, later each time, until it agrees. */
  due(nowMs: number): Uid[] {
    const due: Uid[] = []
    for (const [uid, edge] of this.#edges) {
      if (edge.differsSinceMs === undefined || edge.askAtMs > nowMs) continue
      due.push(uid)
      const retryMs = Math.min(RETRY_MAX_MS, RETRY_MIN_MS * 2 ** edge.asked)
      edge.askAtMs = nowMs + Math.ceil(retryMs * (1 + this.#random()))
      edge.asked = Math.min(edge.asked + 1, 10)
    }
    return due
  }

  nextDeadline(): number | undefined {
    let first: number | undefined
    for (const { differsSinceMs, askAtMs } of this.#edges.values())
      if (differsSinceMs !== undefined && (first === undefined || askAtMs < first)) first = askAtMs
    return first
  }
}
