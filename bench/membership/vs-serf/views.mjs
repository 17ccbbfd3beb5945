// Reconstructs each serf agent's view of the cluster from its log.

const MEMBER_EVENT = /serf: EventMember(Join|Failed|Leave|Reap): (\S+)/

/** Parses a membership event into `{type, node}`. Returns undefined for any other line. */
export function readMemberEvent(line) {
  const [, type, node] = MEMBER_EVENT.exec(line) ?? []
  return type === undefined ? undefined : { type, node }
}

export class Views {
  /** For each observer, the members that it considers alive. */
  #alive = new Map()
  #expected = new Set()

  /** The number of (observer, member) pairs that differ from the expected view. */
  differences = 0
  /** When the view of an expected observer last changed. */
  changedMs = 0
  /** How often an expected observer reported an expected member as failed. */
  falseUnreachable = 0

  /** From now on, each of `nodes` is expected to see exactly `nodes`. */
  expect(nodes) {
    this.#expected = new Set(nodes)
    this.falseUnreachable = 0
    this.differences = 0
    for (const observer of nodes) {
      const alive = this.#aliveFor(observer)
      const right = [...alive].filter((node) => this.#expected.has(node)).length
      this.differences += nodes.length - right + (alive.size - right)
    }
  }

  note(observer, line, nowMs) {
    const event = readMemberEvent(line)
    if (event === undefined) return
    const { type, node } = event
    const alive = this.#aliveFor(observer)
    const isAlive = type === 'Join'
    if (alive.has(node) === isAlive) return
    if (isAlive) alive.add(node)
    else alive.delete(node)
    if (!this.#expected.has(observer)) return
    this.changedMs = nowMs
    this.differences += isAlive === this.#expected.has(node) ? -1 : 1
    if (type === 'Failed' && this.#expected.has(node)) this.falseUnreachable += 1
  }

  #aliveFor(observer) {
    const known = this.#alive.get(observer) ?? new Set()
    this.#alive.set(observer, known)
    return known
  }
}
