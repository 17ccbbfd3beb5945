// Stored messages, keys and exports: E1 to E8, and E11 to E15.
//
// Each of three shards has two entities, and an owner of its own. Until the calm, packets are late or lost, writes fail
// and may return, owners crash, and handlers throw. Each run has a random subset of these faults.
//
// `lost`, `twice`  In the end, and in each export, each debit has one credit or one pending message.
// `unpaid`         No credit or pending message lacks its debit.
// `order`          A message is handled before the later ones of its sender, unless it has thrown.
// `key`            A call has at most one effect. All its responses are equal, and prove that effect.
// `leak`           After the calm, every message and receipt leaves the tables.
import { receiptIn } from './inbox.mjs'
import { copyOf, Owner } from './owner.mjs'

const [CALM, END, TIMEOUT] = [200, 3000, 16]
const RATES = {
  loss: 0.1,
  delay: 0.15,
  slowWrite: 0.1,
  failedWrite: 0.2,
  crash: 0.03,
  throw: 0.3,
  refusal: 0.15,
}
const STEPS = [['send'], ['send', 'await'], ['await'], ['send', 'await', 'start', 'start', 'save']]

/** These planted faults need a rare schedule. So their runs have only the steps and faults that lead to it. */
const FOCUS = {
  'a floor is not saved': {
    steps: ['await', 'start'],
    rates: { refusal: 0.4, slowWrite: 0.6, failedWrite: 0.3, crash: 0.05 },
  },
  'a new owner confirms the cut': { steps: ['send'], rates: { crash: 0.06 } },
  'no confirmation follows the cut': { steps: ['send'], rates: { crash: 0.06 } },
  'outcomes carry no cut': { steps: ['await', 'start'], rates: { throw: 0.6 } },
  'floors carry no cut': { steps: ['await', 'start'], rates: { refusal: 0.3, failedWrite: 0.3 } },
  'one predecessor': {
    steps: ['send', 'start', 'start', 'save'],
    rates: { loss: 0.2, delay: 0.2, refusal: 0.4 },
  },
  'a resend keeps its number': {
    steps: ['start', 'start', 'await'],
    rates: { refusal: 0.4, throw: 0.5, loss: 0.1 },
  },
  'a resend does not wait': {
    steps: ['start'],
    rates: { refusal: 0.4, slowWrite: 0.4, failedWrite: 0.2, crash: 0.05 },
  },
}

export function playMessages(run) {
  new World(run).play()
}

class World {
  shards = [0, 1, 2].map((id) => ({ id, token: 0, saved: copyOf(), unconfirmed: [] }))
  entities = [0, 0, 1, 1, 2, 2].map((shard) => ({ shard }))
  /** The payloads of all messages and calls. The checks note on each what has happened to it. */
  #bodies = []
  #callers = 0

  constructor(run) {
    this.run = run
    const rates = Object.entries(RATES).map(([fault, rate]) => [fault, rate * run.pick([0, 0.3, 1])])
    Object.assign(this, FOCUS[run.fault] ?? { steps: run.pick(STEPS), rates: Object.fromEntries(rates) })
  }

  play() {
    const { run, shards } = this
    for (const shard of shards) this.#takeOver(shard)
    for (let calls = 0; calls < 8; calls += 1) run.spawn(this.#caller())
    for (let exporters = 0; exporters < 2; exporters += 1) run.spawn(this.#exporter())
    run.spawn(this.#crashes())
    const isIdle = ({ owner: { table, inbox } }) =>
      table.outgoing.size + table.receipts.size + inbox.inProgress.size === 0
    const hasEnded = run.play(END, () => run.now > CALM && this.#callers === 0 && shards.every(isIdle))
    run.check('leak', hasEnded)
    const tables = shards.map(({ owner }) => owner.table)
    this.#audit(tables, [])
    for (const { states } of tables) for (const { credits } of states.values()) this.#checkCredits(credits)
    const credits = tables.flatMap(({ states }) => [...states.values()].flatMap((state) => state.credits))
    for (const body of this.#bodies) run.check('key', body.response === undefined || credits.includes(body))
  }

  suffers(fault) {
    return this.run.now < CALM && this.run.chance(this.rates[fault] ?? 0)
  }

  /** A handler tends to write to the same recipient, so that order matters. */
  newMessage(stamp, isRequest) {
    stamp.favourite ??= this.run.pick(this.entities)
    const [from, to] = [stamp.to, this.run.chance(0.6) ? stamp.favourite : this.run.pick(this.entities)]
    return {
      from,
      to,
      body: this.#newBody({ from, to, isRequest, stepsMax: stamp.body.from === undefined ? 1 : 0 }),
    }
  }

  /** Runs `serve` on the shard's present owner. The result is undefined after a timeout. */
  call(shard, serve) {
    return (resume) => {
      const { owner } = this.shards[shard]
      const settle = (reply) => {
        const waiting = resume
        resume = undefined
        waiting?.(reply)
      }
      this.#transmit(() => owner.spawn(serve(owner), (reply) => this.#transmit(() => settle(reply))))
      this.run.after(TIMEOUT, settle)
    }
  }

  #transmit(arrive) {
    if (!this.suffers('loss')) this.run.after(this.run.between(1, this.suffers('delay') ? 70 : 2), arrive)
  }

  #newBody(fields) {
    const body = { id: this.#bodies.length, ...fields }
    this.#bodies.push(body)
    return body
  }

  #takeOver(shard) {
    if (shard.owner !== undefined) shard.owner.isDead = true
    shard.owner = new Owner(this, shard)
    shard.owner.spawn(shard.owner.outbox.start())
    shard.owner.spawn(shard.owner.inbox.collect())
  }

  *#crashes() {
    while (this.run.now < CALM) {
      yield this.run.sleep(1)
      if (this.suffers('crash')) this.#takeOver(this.run.pick(this.shards))
    }
  }

  /** A call with a key is repeated, also after its response. One without is sent once. */
  *#caller() {
    const { run } = this
    const [to, body] = [run.pick(this.entities), this.#newBody({ stepsMax: 4 })]
    const key = run.chance(0.7) ? `key ${body.id}` : undefined
    this.#callers += 1
    yield run.sleep(1, CALM / 2)
    for (let attempts = key === undefined ? 1 : 4; attempts > 0; attempts -= 1) {
      const reply = yield this.call(to.shard, ({ inbox }) => inbox.receive({ to, body, key, cut: 0 }))
      if (reply?.type !== 'ok') continue
      body.response ??= reply.response
      run.check('key', body.response === reply.response)
    }
    this.#callers -= 1
  }

  *#exporter() {
    while (this.run.now < CALM) {
      yield this.run.sleep(1, 60)
      yield* this.#export()
    }
  }

  /** E12 and E14. It gives up if an owner has changed. */
  *#export() {
    const { run, shards } = this
    const [noted, owners, pause] = [[], [], run.sleep(0, run.pick([2, 30]))]
    let cut = 1
    for (const shard of shards) {
      yield pause
      noted.push(shard.owner)
      cut = Math.max(cut, shard.owner.cut + 1)
    }
    for (const owner of run.has('cuts are noted with the tokens') ? [] : noted) {
      yield run.sleep(0, 1)
      cut = Math.max(cut, owner.cut + 1)
    }
    for (const { id } of shards) {
      yield run.sleep(0, run.pick([1, 16]))
      owners.push(run.has('a new owner confirms the cut') ? shards[id].owner : noted[id])
      if (owners[id].isDead) return
      owners[id].takeCut(cut)
    }
    if (owners.some(({ isDead }) => isDead) && !run.has('no confirmation follows the cut')) return
    const tables = []
    for (const owner of owners) {
      yield pause
      tables.push(run.has('the live table is read') ? copyOf(owner.table) : owner.checkpointOf(cut))
    }
    this.#audit(tables, this.#pendingIn(tables))
  }

  /** E15: the file has no receipts, so it omits the messages that their recipients have taken. */
  #pendingIn(tables) {
    const isPending = ([number, { to }]) => {
      const receipt = receiptIn(tables[to.shard], number)
      if (receipt === undefined || this.run.has('the file has handled messages')) return true
      return receipt === 'failed' && !this.run.has('the file omits failed requests')
    }
    return tables.flatMap(({ outgoing }) => [...outgoing].filter(isPending).map(([, { body }]) => body))
  }

  #audit(tables, pending) {
    const { run } = this
    const states = tables.flatMap((table) => [...table.states.values()])
    const debits = new Set(states.flatMap((state) => state.debits))
    const effects = new Set()
    for (const body of [...states.flatMap((state) => state.credits), ...pending]) {
      run.check(body.from === undefined ? 'key' : 'twice', !effects.has(body))
      run.check('unpaid', body.from === undefined || debits.has(body))
      effects.add(body)
    }
    for (const body of debits) run.check('lost', effects.has(body) || body.isRefused)
  }

  /** A message leaves its place if it is refused without a handler, or its request fails. */
  #checkCredits(credits) {
    const { run } = this
    for (const [index, late] of credits.entries())
      for (const early of credits.slice(0, index)) {
        if (late.from === undefined || late.from !== early.from || late.id > early.id) continue
        const range = this.#bodies.slice(late.id, early.id + 1)
        const moved = range.filter(
          (one) => one.hasLeftItsPlace && one.from === late.from && one.to === late.to,
        )
        // An attempt names only two predecessors. If one of them moves, it can overtake the messages before that one.
        const isLimit = moved.some((one) => !one.isRequest || late.isRequest)
        const isExcused = late.hasThrown || late.hasLeftItsPlace || early.hasLeftItsPlace
        run.check('order', isExcused || (isLimit && !run.has('order survives a failed predecessor')))
      }
  }
}
