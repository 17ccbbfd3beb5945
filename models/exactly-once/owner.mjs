// The owner of one shard: its table in memory, its writes, and its checkpoints.
import { Inbox } from './inbox.mjs'
import { Outbox } from './outbox.mjs'

/** E1: one write stores all of these. Their values are immutable. */
export function copyOf({ states, outgoing, receipts, floors, keys } = {}) {
  return {
    states: new Map(states),
    outgoing: new Map(outgoing),
    receipts: new Map(receipts),
    floors: new Map(floors),
    keys: new Map(keys),
  }
}

export class Owner {
  isDead = false
  /** The highest cut that its node has seen. */
  cut = 0
  #checkpoints = []
  /** The callbacks that wait for the next write. */
  #waiting = []
  #isWriting = false
  #hasWritten = false

  /** A write that has failed, or was interrupted, can return until a later one succeeds (P1). */
  constructor(world, shard) {
    this.world = world
    this.run = world.run
    this.shard = shard
    this.token = ++shard.token
    this.table = copyOf(this.run.pick([shard.saved, ...shard.unconfirmed]))
    if (this.run.has('receipts stay behind')) this.table.receipts.clear()
    if (this.run.has('messages stay behind')) this.table.outgoing.clear()
    this.inbox = new Inbox(this)
    this.outbox = new Outbox(this)
  }

  spawn(process, onReturn) {
    this.run.spawn(process, this, onReturn)
  }

  /** Waits for a write of the table as it is now. The result is false if that write fails. */
  saved() {
    return (resume) => {
      this.#waiting.push(resume)
      if (!this.#isWriting) this.spawn(this.#write())
    }
  }

  *untilSaved() {
    while (!(yield this.saved()));
  }

  /** E3: the table that an owner has loaded is not safe before its first write. */
  *confirmed() {
    return this.run.has('a loaded table counts as saved') && !this.#hasWritten ? true : yield this.saved()
  }

  /** E13. */
  takeCut(cut) {
    if (cut <= this.cut) return
    this.cut = cut
    this.#checkpoints.push({ cut, table: copyOf(this.table) })
  }

  /** A checkpoint also stands for the cuts that its node has skipped. */
  checkpointOf(cut) {
    const find = this.run.has('the latest checkpoint is read') ? 'findLast' : 'find'
    return this.#checkpoints[find]((one) => one.cut >= cut).table
  }

  *#write() {
    const { run, shard, world } = this
    this.#isWriting = true
    while (this.#waiting.length > 0) {
      const [waiting, table] = [this.#waiting.splice(0), copyOf(this.table)]
      shard.unconfirmed.push(table)
      yield run.sleep(1, world.suffers('slowWrite') ? 20 : 3)
      const isSaved = !world.suffers('failedWrite')
      if (isSaved) Object.assign(shard, { saved: table, unconfirmed: [] })
      this.#hasWritten ||= isSaved
      for (const resume of waiting) resume(isSaved)
    }
    this.#isWriting = false
  }
}
