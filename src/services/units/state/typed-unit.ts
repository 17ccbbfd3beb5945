/** A singleton or job with a `state`. Its snapshot is one record. */

import { wholeCheckpoint } from '../../snapshots/changes/checkpoint.js'
import { unlessFenced } from '../lifecycle/errors.js'
import { type SaveReceipt, withReceipt } from '../save.js'
import type { StoredVersion } from '../state-versions.js'
import type { RunningUnit, UnitContext, UnitProgram } from '../unit.js'
import { LiveState, type StateSlot } from './live-state.js'
import type { StatefulSingletonOptions } from './options.js'
import { SaveGate } from './save-gate.js'
import type { StateType } from './state-type.js'
import { type HandlerScope, typedHandler } from './typed-handler.js'

export function typedUnit(
  name: string,
  type: StateType,
  options: StatefulSingletonOptions<object>,
  copies: () => SaveReceipt['copies'],
  trackVersion: (context: UnitContext) => StoredVersion,
): UnitProgram['start'] {
  const { start, run, stop } = options
  const handle = options.handle === undefined ? undefined : typedHandler(options.handle)
  return async (context, stored, saveState): Promise<RunningUnit & HandlerScope<UnitContext>> => {
    const version = trackVersion(context)
    version.observe(stored)
    version.loaded()
    let record = stored
    const snapshot = { revision: 0, checkpoint: () => wholeCheckpoint(record ?? state.placeholder()) }
    const gate = new SaveGate(snapshot, saveState!)
    const slot: StateSlot = {
      put(bytes) {
        record = bytes
        version.observe(bytes)
        snapshot.revision += 1
        gate.changed(name)
      },
      whenSaved: () => gate.whenSaved(name),
    }
    const state: LiveState = await LiveState.open(type, name, name, slot, stored)
    state.keepWhatIsShown()
    const save = () => state.save(() => gate.save(name))
    // The supervisor sets the headers on this object.
    Object.assign(context, { save: withReceipt(save, copies) })
    if (start !== undefined) {
      await start(state.value, context)
      await state.capture()
    }
    state.hasRun = run !== undefined
    if (state.hasRun) await state.captureVolatile()
    return {
      state,
      context,
      handle,
      async save(kind, inTurn) {
        await inTurn(async () => (kind === 'explicit' ? state.capture(true) : state.poll()))
        return gate.saveAll(kind)
      },
      work: run && (async () => run(state.value, context))(),
      stop:
        stop &&
        (async () => {
          if (await state.stop(() => stop(state.value))) await gate.save(name).catch(unlessFenced)
        }),
    }
  }
}
