// Cycles of waiting entities: E9. A tick is 10 ms, and no request has a timeout.
//
// Handlers work for up to 0.6 s, and await requests to random entities. Each entity has a wall clock of its own. In a
// *simple* run, a handler awaits one request at a time. In the others it awaits several, and probes can be lost.
//
// `hang`     Every call ends.
// `phantom`  A refused request has been part of a cycle.
// `victims`  In a simple run, that cycle still exists. So it loses only one request.
// `slow`     In a simple run, no cycle lasts a second.
const [GRACE, PAUSE_MAX, SECOND, END] = [25, 800, 100, 40_000]

export function playCycles(run) {
  const world = { run, isSimple: run.chance(0.5), entities: [] }
  for (let count = run.between(2, 6); count > 0; count -= 1) world.entities.push(new Entity(world))
  let calls = 4
  for (let count = 0; count < calls; count += 1) {
    const request = { depth: 3, to: run.pick(world.entities), answer: () => calls-- }
    run.after(run.between(0, 60), () => request.to.enqueue(request))
  }
  run.check(
    'hang',
    run.play(END, () => calls === 0),
  )
}

/** Whether the turn waits for `request`, directly or through other turns. */
function waitsFor(turn, request, seen = new Set()) {
  if (turn === undefined || seen.has(turn)) return false
  seen.add(turn)
  const isAtRecipient = (one) => one.to.queue.includes(one) || one.to.turn?.request === one
  return [...turn.requests].some(
    (one) => one === request || (isAtRecipient(one) && waitsFor(one.to.turn, request, seen)),
  )
}

class Entity {
  queue = []
  turn
  #round = 0
  #timer

  constructor(world) {
    this.world = world
    this.run = world.run
    this.skew = world.run.between(-SECOND, SECOND)
  }

  enqueue(request) {
    const { run, world } = this
    Object.assign(request, { since: run.now, date: run.now + this.skew + run.random() })
    this.queue.push(request)
    if (this.turn === undefined) return run.spawn(this.#serve())
    for (const { queue, turn } of world.entities)
      for (const waiting of queue.filter((one) => waitsFor(turn, one))) {
        waiting.wasInCycle = true
        waiting.cycleSince ??= run.now
      }
    if (request.caller !== undefined && !(this.#timer?.pause <= GRACE)) this.#probeAfter(GRACE)
  }

  /** `path` has the turns that the probe has passed. */
  receive({ path, round, youngest, isClosed }) {
    const { run, turn } = this
    const caller = isClosed ? youngest.caller : path.at(-1)
    const waiting = this.queue.findLast((request) => request.caller === caller)
    const isServed = turn?.request.caller === caller && !run.has('a probe stops at a running request')
    if (turn === undefined || turn.requests.size === 0) return
    if (waiting === undefined && !isServed && !run.has('a probe follows an answered request')) return
    if (isClosed) return waiting !== undefined && path.includes(turn) && this.#refuse(waiting)
    if (
      waiting !== undefined &&
      (!(youngest?.date > waiting.date) || run.has('each probe picks its own request'))
    )
      youngest = waiting
    if (path[0] === turn) return youngest && this.#send(youngest.to, { path, youngest, isClosed: true })
    if (turn.rounds.get(path[0]) === round) return
    turn.rounds.set(path[0], round)
    this.#forward({ path, round, youngest })
  }

  *#serve() {
    const { run, world } = this
    while (this.queue.length > 0) {
      const request = this.queue.shift()
      this.turn = { request, requests: new Set(), rounds: new Map() }
      for (let steps = run.between(1, 2); steps > 0; steps -= 1) {
        yield run.sleep(1, run.pick([2, 60]))
        if (request.depth > 0 && run.chance(0.6)) yield this.#requests(world.isSimple ? 1 : run.between(1, 2))
      }
      run.after(run.between(1, 3), request.answer)
    }
    this.turn = undefined
  }

  /** A turn gets a new identity for each such wait. */
  #requests(count) {
    return (resume) => {
      const { run, world } = this
      const caller = { request: this.turn.request, requests: new Set(), rounds: new Map() }
      this.turn = caller
      for (; count > 0; count -= 1) {
        const answer = () => caller.requests.delete(request) && caller.requests.size === 0 && resume()
        const request = { depth: caller.request.depth - 1, to: run.pick(world.entities), caller, answer }
        caller.requests.add(request)
        run.after(run.between(1, 3), () => request.to.enqueue(request))
      }
    }
  }

  /** The pause doubles while no request arrives, because only a new request can close a cycle. */
  #probeAfter(pause) {
    const { run } = this
    const timer = { pause }
    this.#timer = timer
    run.after(pause, () => {
      if (this.#timer !== timer) return
      this.#timer = undefined
      const last = this.queue.findLast((request) => request.caller !== undefined)
      if (last === undefined) return
      if (run.has('every long wait is refused')) this.#refuse(last)
      this.#forward({ path: [], round: ++this.#round })
      if (!run.has('one probe'))
        this.#probeAfter(last.since > run.now - 2 * GRACE ? GRACE : Math.min(2 * pause, PAUSE_MAX))
    })
  }

  #forward(probe) {
    for (const to of new Set([...this.turn.requests].map((request) => request.to)))
      this.#send(to, { ...probe, path: [...probe.path, this.turn] })
  }

  #send(to, probe) {
    const { run, world } = this
    if (world.isSimple || run.chance(0.95)) run.after(run.between(1, 3), () => to.receive(probe))
  }

  #refuse(request) {
    const { run, world } = this
    if (run.now < request.since + GRACE) return
    run.check('phantom', request.wasInCycle)
    run.check('victims', !world.isSimple || waitsFor(this.turn, request))
    run.check('slow', !world.isSimple || run.now < request.cycleSince + SECOND)
    this.queue.splice(this.queue.indexOf(request), 1)
    for (const { queue, turn } of world.entities)
      for (const waiting of queue) if (!waitsFor(turn, waiting)) waiting.cycleSince = undefined
    run.after(run.between(1, 3), request.answer)
  }
}
