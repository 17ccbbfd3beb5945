// Work that kills its owner: E10. A tick is 100 ms, and a run lasts half an hour.
//
// One shard has a poison message. Its entity and three others also have harmless work that falls due again and again.
// A new owner finds all that work overdue, and gets it in a random order. A write stores the table as it ends.
//
// `kills`      The poison kills only the owners that the backoff allows.
// `bystander`  No other entity backs off.
const SECOND = 10
const [FAILOVER, PAUSE, PAUSE_MAX, END] = [5, 60, 600, 1800].map((seconds) => seconds * SECOND)
/** The first attempt, which is not stored; two stored ones; and one after 1, 2, 4, 8 and 10 minutes. */
const KILLS_MAX = 8

export function playCrashes(run) {
  const shard = { saved: new Map(), kills: 0 }
  const works = [0, 1, 2, 3].map((entity) => ({ entity, name: 'alarm' })).filter(() => run.chance(0.7))
  works.push({ entity: 0, name: 'poison' })
  const onKilled = () => {
    run.check('kills', ++shard.kills <= KILLS_MAX)
    run.after(FAILOVER, () => {
      const owner = new Owner(run, shard, onKilled)
      for (const work of works) run.spawn(owner.repeat(work), owner)
    })
  }
  onKilled()
  run.play(END, () => false)
}

class Owner {
  isDead = false
  /** Ends when the last suspect has had its turn. */
  #lastSuspect = { end: 0 }

  constructor(run, shard, onKilled) {
    Object.assign(this, { run, shard, onKilled })
    /** The attempts that have not ended. */
    this.table = new Map(shard.saved)
  }

  *repeat({ entity, name }) {
    const { run, table } = this
    const id = run.has('other work ends the backoff') ? entity : `${entity} ${name}`
    yield run.sleep(0, 2 * SECOND)
    const { count, at } = table.get(id) ?? { count: 0 }
    if (count >= 2 && !run.has('no backoff')) {
      run.check('bystander', entity === 0)
      const end =
        at + Math.min(PAUSE_MAX, PAUSE * (run.has('the pause does not grow') ? 1 : 2 ** (count - 2)))
      if (name === 'poison') yield run.sleep(Math.max(0, end - run.now))
    }
    const turn = count > 0 && !run.has('suspects run together') ? yield* this.#turnOfSuspect() : {}
    table.set(id, { count: count + 1, at: run.now })
    if (!run.has('the attempt is not awaited')) yield* this.#save()
    yield run.sleep(1, 4)
    if (name === 'poison') {
      this.isDead = true
      return this.onKilled()
    }
    if (!run.has('an attempt never ends')) table.delete(id)
    yield* this.#save()
    turn.end = run.now
  }

  /** Each suspect waits for the one before, but for at most a second. */
  *#turnOfSuspect() {
    const [earlier, turn] = [this.#lastSuspect, { end: Infinity }]
    this.#lastSuspect = turn
    while (this.run.now < earlier.end) yield this.run.sleep(1)
    turn.end = this.run.now + SECOND
    return turn
  }

  *#save() {
    yield this.run.sleep(1, 2)
    this.shard.saved = new Map(this.table)
  }
}
