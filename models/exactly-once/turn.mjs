// One run of a handler, with its points and its undo (E2, E7 and E8).
//
// The handler credits its own message, and then takes random steps. It debits each message that it sends. When a request
// fails, it refunds that debit at once, or throws. After any other end of a request, it keeps the debit, or throws.
export const EMPTY = { debits: [], credits: [] }

const ACTED = ['due', 'awaited', 'done']

function* declineAsk({ run }) {
  yield run.sleep(0, 8)
  return { type: 'declined' }
}

export class Turn {
  #isRunning = true
  #hasSettled = false
  #openRequests = 0
  /** Each has the index of the point that has stored it, and of the point that has deleted it after its failure. */
  #messages = []
  #points = []
  /** Defined after an undo. */
  #undone
  #hasReceipt = false

  constructor(owner, stamp) {
    Object.assign(this, { owner, stamp, run: owner.run, world: owner.world, outbox: owner.outbox })
    this.before = owner.table.states.get(stamp.to) ?? EMPTY
    this.state = { ...this.before, credits: [...this.before.credits, stamp.body] }
  }

  *play() {
    const { owner, run, stamp } = this
    const hasThrown = !(yield* this.#handler())
    const response = this.state.credits.length
    const isLate = run.has(stamp.key === undefined ? 'the receipt follows later' : 'the key follows later')
    const parked = hasThrown ? this.#fail() : undefined
    if (!hasThrown) this.#capture()
    if (!hasThrown && !isLate) this.#putReceipt('handled', response)
    if (run.has('a send does not wait')) this.#release(this.#points.length)
    const isSaved = yield owner.saved()
    if (!hasThrown && isLate && isSaved) this.#putReceipt('handled', response)
    if (isSaved) this.#release(this.#points.length)
    else this.#undo()
    if (parked !== undefined) this.outbox[isSaved ? 'release' : 'remove'](parked)
    this.#hasSettled = true
    if (!isSaved && !run.has('a failed write is answered')) return { type: 'unsaved' }
    return { type: hasThrown ? 'error' : 'ok', response }
  }

  /** Returns false if it throws. */
  *#handler() {
    const { run, world } = this
    const untilAnswered = () => run.until(() => !this.#isRunning || this.#openRequests === 0)
    for (let steps = run.between(0, this.stamp.body.stepsMax); steps > 0 && this.#isRunning; steps -= 1) {
      const step = run.pick(world.steps)
      if (step === 'save') yield* this.#savePoint()
      else if (step === 'send') this.#debit(false)
      else {
        const message = this.#debit(true)
        this.#openRequests += 1
        this.owner.spawn(this.#request(message), (result) => this.#onAnswered(message, result))
        if (step === 'await') yield* untilAnswered()
      }
    }
    yield* untilAnswered()
    if (this.#isRunning && run.has('the handler refunds at its end'))
      for (const message of this.#messages) if (message.stage === 'failed') this.#refund(message)
    const hasReturned = this.#isRunning && !world.suffers('throw')
    this.#isRunning = false
    return hasReturned
  }

  #debit(isRequest) {
    const entry = this.world.newMessage(this.stamp, isRequest)
    const message = { entry, isRequest, stage: 'held', storedAt: Infinity, droppedAt: Infinity }
    this.state = { ...this.state, debits: [...this.state.debits, entry.body] }
    this.#messages.push(message)
    return message
  }

  #refund({ entry }) {
    this.state = { ...this.state, debits: this.state.debits.filter((body) => body !== entry.body) }
  }

  #onAnswered(message, result) {
    const { run } = this
    this.#openRequests -= 1
    if (result === 'failed' || result === 'lost') this.#onFailed(message)
    if (!this.#isRunning || result === 'handled') return
    if (run.chance(0.4)) this.#isRunning = false
    else if (result === 'refused' || (result === 'failed' && !run.has('the handler refunds at its end')))
      this.#refund(message)
  }

  *#request(message) {
    const { owner, run, world } = this
    const [{ to }, deadline] = [message.entry, run.now + run.between(4, 60)]
    const index = this.#capture()
    // The first request of a type asks whether its handler is read-only.
    const asks = run.chance(0.2) && !this.#messages.some((one) => one !== message && one.entry.to === to)
    const hasTimedOut = asks && (yield world.call(to.shard, declineAsk)) === undefined
    if (hasTimedOut && run.has('an unanswered ask ends the message')) return 'lost'
    if (!this.#isRunning) yield* run.until(() => this.#hasSettled)
    else if (!run.has('a request does not wait') && !(yield owner.saved())) return 'failed'
    if (message.number === undefined) return 'failed'
    this.#release(index, to)
    if (!hasTimedOut) return yield* this.outbox.request(message, deadline)
    this.outbox.release(message)
    return 'unknown'
  }

  /** `context.save()`. */
  *#savePoint() {
    const index = this.#capture()
    if (!(yield this.owner.saved())) return
    this.#points[index].isSaved = true
    this.#release(index)
  }

  /** Puts the state and the messages so far into the table, and returns the index of that point. */
  #capture() {
    const index = this.#points.push({ state: this.state, isSaved: false }) - 1
    this.owner.table.states.set(this.stamp.to, this.state)
    for (const message of this.#messages) {
      if (message.stage === 'failed') {
        message.droppedAt = Math.min(message.droppedAt, index)
        this.outbox.remove(message)
      } else if (message.storedAt === Infinity) {
        message.storedAt = index
        this.outbox.store(message)
      }
    }
    if (this.#isRunning && !this.run.has('a point stores no receipt')) this.#putReceipt('begun')
    return index
  }

  /** Releases the one-way messages of a point, or only those to one recipient. */
  #release(index, to) {
    for (const message of this.#messages) {
      const isHeld = message.stage === 'held' && !message.isRequest && message.number !== undefined
      if (isHeld && message.storedAt <= index && (to ?? message.entry.to) === message.entry.to)
        this.outbox.release(message)
    }
  }

  /** The handler has thrown. Returns the message that the recipient now sends to itself, if any. */
  #fail() {
    const { run, stamp } = this
    const { kind, to, body } = stamp
    body.hasThrown = true
    this.#undo()
    if (this.#undone.kept !== undefined || stamp.number === undefined) return undefined
    if (kind === 'awaited') return this.#putReceipt('failed')
    // The error is a declared one.
    if (run.chance(0.1)) {
      body.isRefused = true
      return this.#putReceipt('refused')
    }
    if (kind === 'parked') return undefined
    if (!run.has('parking stores no receipt')) this.#putReceipt('parked')
    if (run.has('a throw drops the message')) return undefined
    const parked = { entry: { from: to, to, body, isParked: true }, stage: 'held' }
    this.outbox.store(parked)
    return parked
  }

  #undo() {
    const { run } = this
    if (this.#undone === undefined) {
      let index = this.#points.findLastIndex(({ isSaved }) => isSaved)
      const acted = run.has('an undo ignores open requests') ? ['due', 'done'] : ACTED
      for (const { stage, storedAt } of this.#messages)
        if (acted.includes(stage) && !run.has('an undo takes back everything'))
          index = Math.max(index, storedAt)
      this.#undone = { kept: this.#points[index] }
      this.owner.table.states.set(this.stamp.to, this.#undone.kept?.state ?? this.before)
      for (const message of this.#messages) {
        if (message.storedAt > index && !run.has('an undo keeps the messages')) this.outbox.remove(message)
        else if (message.stage === 'failed' && message.droppedAt > index) this.#sendAgain(message)
      }
      this.#release(index)
    }
    const keeps = run.has(
      this.stamp.key === undefined ? 'an undo keeps the receipt' : 'an undo keeps the key',
    )
    if (this.#undone.kept !== undefined) this.#putReceipt('begun')
    else if (this.#hasReceipt && !keeps) this.#putReceipt(undefined)
  }

  /** A failed request stays in the table as long as the stored state is from before its failure. */
  #onFailed(message) {
    message.stage = 'failed'
    message.entry.body.hasLeftItsPlace = true
    message.oldNumber = message.number
    if (this.#undone !== undefined && message.number !== undefined) this.#sendAgain(message)
    else if (this.run.has('a failed request goes at once')) this.outbox.remove(message)
  }

  #sendAgain(failed) {
    const { outbox, owner, run } = this
    const message = { entry: failed.entry, stage: 'held' }
    outbox.remove(failed)
    if (run.has('an undo resends nothing')) return
    outbox.store(message, run.has('a resend keeps its number') ? failed.oldNumber : undefined)
    if (run.has('a resend does not wait')) outbox.release(message)
    else owner.spawn(owner.untilSaved(), () => outbox.release(message))
  }

  #putReceipt(outcome, response) {
    const { number, key } = this.stamp
    const { receipts, keys } = this.owner.table
    this.#hasReceipt = true
    if (outcome === undefined) {
      receipts.delete(number)
      keys.delete(key)
    } else if (number !== undefined) receipts.set(number, outcome)
    else if (key !== undefined) keys.set(key, { outcome, response })
  }
}
