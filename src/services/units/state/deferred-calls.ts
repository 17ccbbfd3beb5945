/**
 * The calls of `setAlarm()` and `delete()` that a hook makes while an alarm is due. They wait for the hook to
 * succeed, so that the alarm is retried after a throw or a crash. Within `alarm`, a successful `save()` applies
 * them too, because the saved alarm must belong to the saved state.
 */
import { andThen, type NowOrLater } from '../../../base/platform/now-or-later.js'
import type { LiveState, SaveParticipant } from './live-state.js'

type Metadata = Pick<LiveState, 'alarmAtMs' | 'isDeleted'>

export class DeferredCalls implements SaveParticipant {
  isDeleted = false
  #alarmAtMs: number | undefined
  #hasSetAlarm = false
  /** What the last save has put into the state. */
  #staged: Metadata | undefined
  /** What the last successful save has stored. It resolves when no save is pending. */
  #saved: Metadata | Promise<Metadata>

  /** `alarmAtMs` is the next alarm, unless the hook sets another. */
  constructor(
    private readonly state: LiveState,
    alarmAtMs: number | undefined,
  ) {
    this.#alarmAtMs = alarmAtMs
    this.#saved = { alarmAtMs: state.alarmAtMs, isDeleted: false }
  }

  get alarmAtMs(): number | undefined {
    return this.#alarmAtMs
  }

  set alarmAtMs(atMs: number | undefined) {
    this.#alarmAtMs = atMs
    this.#hasSetAlarm = true
  }

  joinSave<T>(save: () => Promise<T>): Promise<T> {
    if (!this.#hasSetAlarm && !this.isDeleted) return save()
    const { alarmAtMs } = this.#hasSetAlarm ? this : this.state
    const [staged, earlier] = [{ alarmAtMs, isDeleted: this.isDeleted }, this.#saved]
    this.#staged = staged
    Object.assign(this.state, staged)
    const saving = save()
    this.#saved = saving.then(
      () => staged,
      () => earlier,
    )
    return saving
  }

  /** Takes back the calls that only a failed save has applied. Call it after the hook has thrown. */
  discardUnsaved(): NowOrLater<void> {
    const { state } = this
    const [staged, saved] = [this.#staged, this.#saved]
    if (staged === undefined) return undefined
    return andThen(saved, ({ alarmAtMs, isDeleted }) => {
      // Background work may have set another alarm meanwhile.
      if (state.alarmAtMs === staged.alarmAtMs) state.alarmAtMs = alarmAtMs
      if (staged.isDeleted && !isDeleted) state.undelete()
    })
  }
}
