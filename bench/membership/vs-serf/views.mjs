// What agents know of each other, by what they log.

const MEMBER_EVENT = /serf: EventMember(Join|Failed|Leave|Reap): (\S+)/

/** `{type, node}` of a line that tells of a member; undefined for any other. */
export function readMemberEvent(line) {
  const [, type, node] = MEMBER_EVENT.exec(line) ?? []
  return type === undefined ? undefined : { type, node }
}

export class Views {
  /** By observer: the members that it takes for alive. */
  #alive = new Map()
  #expected = new Set()

  /** Pairs of an expected observer and a member of which it thinks otherwise than expected. */
  differences = 0
  /** When an expected observer last changed its mind. */
  changedMs = 0
  /** Expected members that expected observers were told to have failed. */
  falseUnreachable = 0

  /** These see each other from now on, and nobody else. */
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
