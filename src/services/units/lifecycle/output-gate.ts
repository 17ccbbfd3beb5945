/** Lets nothing of a unit out of a node that may have been replaced without knowing it: neither what it keeps nor what it answers. */
import type { ServiceRuntime } from '../../../cluster/service-runtime.js'
import type { Uid } from '../../../core/model/address.js'
import { isSkeinError, SkeinError } from '../../../errors.js'
import { forgetAbort, whenAborted } from '../../../options/signals.js'
import type { SnapshotClaim } from '../../snapshots/snapshot-store.js'
import { WORK_LIMITS } from '../limits.js'
import { Certainty } from './ownership-check.js'

/** Reserved for it: asks whether the sender is a member still. */
const TOPIC = 'skein:member'
const [YES, NO] = [Uint8Array.of(1), Uint8Array.of(0)]
/** The oldest ones: the keeper is among them. */
const ASKED_MAX = 3

export class Assurance {
  readonly #runtime: ServiceRuntime
  readonly #certainty: Certainty
  /** How often all units had to be stopped here. */
  #losses = 0
  /** What ends the wait for each write under way. */
  readonly #writes = new Set<() => void>()

  /** `marginMs`: how long others wait after a removal. `lost`: nobody has said that this node is a member still. */
  constructor(runtime: ServiceRuntime, marginMs: number, lost: () => void) {
    const { clock, cluster } = runtime
    this.#runtime = runtime
    const ports = {
      clock,
      ask: () => this.#ask(),
      lost: () => {
        this.#losses += 1
        lost()
        for (const giveUp of this.#writes) giveUp()
      },
    }
    this.#certainty = new Certainty(ports, marginMs + WORK_LIMITS.lostMs)
    cluster.on('selfFenced', ({ cause }) => {
      if (cause === 'tooFew') ports.lost()
    })
    cluster.on('selfConfirmed', () => this.#certainty.release())
    cluster.handle(TOPIC, (_bytes, { from }) => (this.isSure && this.#isMember(from.uid) ? YES : NO))
  }

  get isSure(): boolean {
    return this.#certainty.isSure && !this.#runtime.cluster.state.fenced
  }

  /** Something runs here, or nothing does any more. */
  watch(isRunning: boolean): void {
    if (isRunning) this.#certainty.begin()
    else this.#certainty.end()
  }

  /** The same for a unit that goes on by itself. Rejects with the signal's reason once that is aborted. */
  async ready(signal: AbortSignal): Promise<void> {
    const release = () => this.#certainty.release()
    whenAborted(signal, release)
    try {
      while (!signal.aborted && !this.isSure) await this.#certainty.change()
    } finally {
      forgetAbort(signal, release)
    }
    signal.throwIfAborted()
  }

  /** Resolves at once, or when another member has given its word. Rejects with `ERR_SKEIN_FENCED` when none has, or `isOver`. */
  async await(unit: string, isOver: () => boolean): Promise<void> {
    const { clock } = this.#runtime
    const [losses, untilMs] = [this.#losses, clock.nowMs() + WORK_LIMITS.turnMs]
    while (!isOver() && losses === this.#losses && clock.nowMs() < untilMs) {
      if (this.isSure) return
      await this.#certainty.change()
    }
    throw notSure(unit)
  }

  /** What is written while this process stands still may be written beside a successor: it counts once this node is sure again. */
  guard(unit: string, claim: SnapshotClaim, isOver: () => boolean): SnapshotClaim {
    const surely = async <T>(task: () => Promise<T>): Promise<T> => {
      await this.await(unit, isOver)
      const result = await this.#unlessLost(unit, task()).catch(async (error) => {
        // A store fails whoever is no member any more. To write again would be in vain then.
        if (isSkeinError(error) && error.code === 'ERR_SKEIN_STORAGE') await this.await(unit, isOver)
        throw error
      })
      await this.await(unit, isOver)
      return result
    }
    return {
      fence: claim.fence,
      snapshot: claim.snapshot,
      save: (bytes) => surely(() => claim.save(bytes)),
      discard: () => surely(() => claim.discard()),
    }
  }

  /** A unit does not stop while it waits for a write, and behind a cut that takes long. */
  #unlessLost<T>(unit: string, write: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const giveUp = () => reject(notSure(unit))
      this.#writes.add(giveUp)
      void write.then(resolve, reject).finally(() => this.#writes.delete(giveUp))
    })
  }

  #isMember(uid: Uid): boolean {
    return this.#runtime.cluster.state.members.some((one) => one.uid === uid && one.status !== 'down')
  }

  /** Whoever is alone has nobody who could have its units. */
  async #ask(): Promise<boolean> {
    const { cluster } = this.#runtime
    const { members, self } = cluster.state
    const others = members.filter(({ uid }) => uid !== self.uid)
    if (others.length === 0) return true
    const asked = others
      .filter(({ status, reachability }) => status === 'up' && reachability === 'reachable')
      .sort((a, b) => a.upNumber - b.upNumber)
      .slice(0, ASKED_MAX)
    const words = asked.map(async ({ uid }) => {
      const answer = await cluster.request({ uid }, TOPIC, NO, { timeoutMs: WORK_LIMITS.wordMs })
      if (answer[0] === NO[0]) throw new Error('it knows of no such member')
    })
    // Members of 9bb8f11 do not know the question. They would not talk to somebody whom they have removed.
    const heard = words.map((word) =>
      word.catch((error) => {
        if (!isSkeinError(error) || error.code !== 'ERR_SKEIN_NO_HANDLER') throw error
      }),
    )
    return Promise.any(heard).then(
      () => true,
      () => false,
    )
  }
}

function notSure(unit: string): SkeinError {
  const why =
    'this process stood still, was late, or reached too few members for so long that another node may have it'
  const state = `nothing more of ${unit} is kept or answered here; it goes on where the cluster has it, from its last snapshot`
  return new SkeinError('ERR_SKEIN_FENCED', `${why}, and no other member has said otherwise: ${state}`)
}
