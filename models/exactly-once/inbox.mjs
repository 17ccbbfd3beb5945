// The recipient's side: receipts, keys and floors. An entity's next message waits for the write of the last.
import { senderOf } from './outbox.mjs'
import { Turn } from './turn.mjs'

const isFinished = (floor, number) =>
  floor !== undefined && number < floor.next && !floor.open.includes(number)

/** A message under a floor counts as handled. */
export function receiptIn({ receipts, floors }, number) {
  return receipts.get(number) ?? (isFinished(floors.get(senderOf(number)), number) ? 'handled' : undefined)
}

export class Inbox {
  /** The numbers and keys of the attempts that are queued, running or being saved. */
  inProgress = new Set()
  /** The entities that have a turn. */
  busy = new Set()

  constructor(owner) {
    this.owner = owner
    this.run = owner.run
    this.table = owner.table
  }

  /** A stamp has a `number`, a `key`, or neither. */
  *receive(stamp) {
    const { owner, run } = this
    const id = stamp.number ?? stamp.key ?? stamp
    if (!run.has('attempts carry no cut')) owner.takeCut(stamp.cut)
    if (this.inProgress.has(id)) yield run.sleep(5)
    const overlaps = run.has(stamp.key === undefined ? 'attempts overlap' : 'calls with one key overlap')
    if (this.inProgress.has(id) && !overlaps) return { type: 'declined' }
    this.inProgress.add(id)
    const reply = yield* this.#answer(stamp)
    this.inProgress.delete(id)
    const isBehind = reply.type === 'ok' && stamp.number !== undefined && owner.cut > stamp.cut
    return isBehind && !run.has('answers carry no cut') ? { type: 'cut', cut: owner.cut } : reply
  }

  /** E8: after `closes`, no late attempt for which the sender waited can run. */
  *outcomeOf(number, closes) {
    const { owner, run, table } = this
    if (this.inProgress.has(number)) return undefined
    const isClosed = closes && receiptIn(table, number) === undefined
    if (isClosed && !run.has('closing stores nothing')) table.receipts.set(number, 'failed')
    const outcome = isClosed ? 'failed' : (receiptIn(table, number) ?? 'none')
    if (yield* owner.confirmed()) return { outcome, cut: owner.cut }
  }

  /** E5. */
  *collect() {
    const { owner, run, table } = this
    while (!run.has('nobody asks for floors')) {
      yield run.sleep(4, 20)
      for (const from of new Set([...table.receipts.keys()].map(senderOf))) {
        const reply = yield owner.world.call(from, ({ outbox }) => outbox.floorFor(owner.shard.id))
        if (reply?.floor === undefined) continue
        if (!run.has('floors carry no cut')) owner.takeCut(reply.cut)
        this.#raiseFloor(from, reply.floor)
      }
    }
  }

  *#answer(stamp) {
    const { owner, run, table } = this
    const { kind, number, key, after = [], to } = stamp
    // An interceptor throws, or the request closes a cycle.
    if (owner.world.suffers('refusal')) return { type: 'error' }
    const stored = number === undefined ? table.keys.get(key)?.outcome : receiptIn(table, number)
    const runsAgain =
      (stored === 'failed' && kind !== 'awaited' && !run.has('a failure is final')) ||
      (stored === 'begun' && run.has('a begun handler runs again'))
    if (stored !== undefined && !runsAgain) {
      const response = table.keys.get(key)?.response
      if (!(yield* owner.confirmed())) return { type: 'unsaved' }
      return { type: stored === 'handled' || stored === 'parked' ? 'ok' : 'error', response }
    }
    yield* run.until(() => !this.busy.has(to))
    const isEarly = after.some((earlier) => receiptIn(table, earlier) === undefined)
    if (isEarly && !run.has('no order')) return { type: 'declined' }
    this.busy.add(to)
    const reply = yield* new Turn(owner, stamp).play()
    this.busy.delete(to)
    return reply
  }

  /** A number that either floor covers stays finished. */
  #raiseFloor(from, told) {
    const { floors, receipts } = this.table
    const known = floors.get(from) ?? told
    const open = [...known.open, ...told.open].filter(
      (one) => !isFinished(known, one) && !isFinished(told, one),
    )
    const floor = { next: Math.max(known.next, told.next), open: [...new Set(open)] }
    const finished = [...receipts.keys()].filter(
      (number) => senderOf(number) === from && isFinished(floor, number) && !this.inProgress.has(number),
    )
    if (finished.length > 0 && !this.run.has('the floor is not stored')) floors.set(from, floor)
    for (const number of finished) receipts.delete(number)
  }
}
