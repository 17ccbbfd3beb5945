// The sender's side of a stored message. A message is its entry, its number, and a stage as in outbox.ts.

/** A number names its shard, then the epoch, then a count. */
const [SHARD, EPOCH] = [1e9, 1e5]
export const senderOf = (number) => Math.floor(number / SHARD)

export class Outbox {
  /** The messages that are in the table, in the order of their numbers. */
  #messages = new Set()
  #next

  constructor(owner) {
    const { run, shard, table, token } = owner
    this.owner = owner
    this.run = run
    this.#next = shard.id * SHARD + (run.has('numbers start again') ? 1 : token) * EPOCH
    for (const [number, entry] of [...table.outgoing].sort(([a], [b]) => a - b))
      this.#messages.add({ entry, number, stage: 'held' })
  }

  *start() {
    const loaded = [...this.#messages]
    while (loaded.length > 0 && !(yield* this.owner.confirmed()));
    for (const message of loaded) this.release(message)
  }

  store(message, number = this.#next++) {
    message.number = number
    this.#messages.add(message)
    this.owner.table.outgoing.set(number, message.entry)
  }

  remove(message) {
    if (this.#messages.delete(message)) this.owner.table.outgoing.delete(message.number)
    message.number = undefined
  }

  /** Call it once the message is saved. */
  release(message) {
    message.stage = 'due'
    this.owner.spawn(this.#deliver(message))
  }

  /** E8: returns `handled`, `failed` if it will never be handled, or `unknown` if it is still being delivered. */
  *request(message, deadline) {
    const [{ run }, { entry }] = [this, message]
    message.stage = 'awaited'
    let reply
    do {
      reply = yield* this.#attempt(message, 'awaited')
    } while (reply !== 'ok' && reply !== 'error' && run.now < deadline)
    entry.body.hasLeftItsPlace ||= reply === 'error'
    let outcome = reply === 'ok' ? 'handled' : message.maybeHandled ? undefined : 'failed'
    if (reply === 'error' && run.has('an error is final')) outcome = 'failed'
    while (outcome === undefined && reply === 'error' && run.now < deadline)
      outcome = yield* this.#outcomeOf(message, true)
    if (outcome === 'failed' || (outcome === undefined && run.has('a timeout ends the message')))
      return 'failed'
    if (outcome === undefined) {
      this.release(message)
      return reply === 'error' && run.has('an unconfirmed error is thrown') ? 'refused' : 'unknown'
    }
    this.#finish(message)
    return 'handled'
  }

  /** E5. */
  *floorFor(shard) {
    const { owner, run } = this
    const open = [...this.#messages].filter(({ entry }) => entry.to.shard === shard).map((one) => one.number)
    const floor = { next: this.#next, open: run.has('a floor has no exceptions') ? [] : open }
    if (run.has('a floor is not saved') || (yield* owner.confirmed())) return { floor, cut: owner.cut }
  }

  /** E4. */
  *#deliver(message) {
    const { entry } = message
    while (message.number !== undefined) {
      const reply = yield* this.#attempt(message, entry.isParked ? 'parked' : 'sent')
      const outcome = reply === 'error' ? yield* this.#outcomeOf(message, false) : undefined
      const isTaken = reply === 'ok' || ![undefined, 'none', 'failed'].includes(outcome)
      if (isTaken || this.run.has('one attempt')) return this.#finish(message)
      // E7: the recipient could not park it.
      if (outcome !== undefined) message.isParked = entry.body.hasLeftItsPlace = true
      yield this.run.sleep(1, 6)
    }
  }

  *#attempt(message, kind) {
    const { owner } = this
    const { entry, number } = message
    const stamp = { ...entry, kind, number, cut: owner.cut, after: this.#predecessorsOf(message) }
    const reply = yield owner.world.call(entry.to.shard, ({ inbox }) => inbox.receive(stamp))
    message.maybeHandled ||= reply?.type !== 'declined'
    if (reply?.type === 'cut') owner.takeCut(reply.cut)
    return reply?.type
  }

  /** E6. A request can fail without its predecessor, so the last send is named too. */
  #predecessorsOf(message) {
    const isInOrder = ({ entry, stage, isParked }) => !entry.isParked && !isParked && stage !== 'failed'
    const { from, to } = message.entry
    const channel = [...this.#messages].filter((one) => one.entry.from === from && one.entry.to === to)
    const earlier = isInOrder(message) ? channel.slice(0, channel.indexOf(message)).filter(isInOrder) : []
    const send = earlier.findLast(({ entry }) => !entry.body.isRequest || this.run.has('one predecessor'))
    return [send, earlier.at(-1)].flatMap((one) => one?.number ?? [])
  }

  *#outcomeOf({ entry, number }, closes) {
    const { owner, run } = this
    const reply = yield owner.world.call(entry.to.shard, ({ inbox }) => inbox.outcomeOf(number, closes))
    if (reply?.cut !== undefined && !run.has('outcomes carry no cut')) owner.takeCut(reply.cut)
    return reply?.outcome
  }

  #finish(message) {
    message.stage = 'done'
    this.remove(message)
  }
}
