/** What a simulated unit does from one start to its stop: it counts, keeps its count, and now and then fails. */
import { isSkeinError } from '../../../errors.js'
import type { KeepState, RunningUnit, UnitContext } from '../../../services/units/unit.js'
import type { SimNode } from '../sim-node.js'
import { isAwake } from '../truth.js'
import type { Workshop } from './process.js'

const STEP_MS = 8000
const STOP_MS = 500
/** Of steps. */
const FAILING = 0.03

export class Shift {
  readonly unit: string
  readonly fence: number
  readonly node: SimNode
  /** The shifts that its state comes from, and how many steps of each are in it. */
  readonly past: ReadonlyMap<Shift, number>
  /** Of so many of its own steps it was told that they are kept. */
  kept = 0
  private steps = 0
  private readonly number: number

  constructor(
    readonly shop: Workshop,
    private readonly context: UnitContext,
    snapshot: Uint8Array | undefined,
    private readonly keep: KeepState | undefined,
  ) {
    const { shifts } = shop.all
    this.unit = context.name
    this.fence = context.fence
    this.node = shop.member.node
    this.past = snapshot === undefined ? new Map() : stepsIn(snapshot, shifts)
    this.number = shifts.push(this) - 1
  }

  /** It does something, and others may notice. */
  get works(): boolean {
    const { node } = this
    return isAwake(node) && !node.state.fenced && node.state.self.status !== 'down'
  }

  begin(): RunningUnit {
    const { shop } = this
    shop.all.running.add(this)
    const stop = async () => {
      await shop.sleep(STOP_MS)
      shop.all.running.delete(this)
    }
    return { work: this.work(), save: () => this.save(), stop }
  }

  private async work(): Promise<void> {
    const { context, shop } = this
    await context.ready()
    shop.all.tell('begins', this)
    for (;;) {
      await shop.sleep(STEP_MS, context.signal)
      await context.ready()
      this.steps += 1
      if (shop.all.strikes(FAILING)) throw new Error('a step has failed')
      await context.save().catch((error) => {
        if (!isSkeinError(error) || error.code !== 'ERR_SKEIN_STORAGE') throw error
      })
    }
  }

  private async save(): Promise<number | undefined> {
    const { keep, steps, number } = this
    if (keep === undefined) return undefined
    const version = await keep({ revision: steps, bytes: () => Buffer.from(`${number} ${steps}`) })
    if (steps > this.kept) {
      this.kept = steps
      this.shop.all.tell('keeps', this)
    }
    return version
  }
}

/** What a snapshot holds: how many steps of which shifts. */
export function stepsIn(snapshot: Uint8Array, shifts: readonly Shift[]): ReadonlyMap<Shift, number> {
  const [number, steps] = Buffer.from(snapshot).toString().split(' ').map(Number) as [number, number]
  const writer = shifts[number] as Shift
  return new Map(writer.past).set(writer, steps)
}
