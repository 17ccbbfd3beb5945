/** Reports each read of the clock, because a loop that ends at a given time runs for longer in a dilated process. */
import { syncBuiltinESMExports } from 'node:module'

const SKEIN_FOLDER = new URL('../../..', import.meta.url).href

/** Must be called before the program loads. `isByProgram` takes microseconds, and works only during `onRead`. */
export function watchClockReads(onRead: (isByProgram: () => boolean) => void): void {
  const isCallByProgram = () => isCalledByProgram(apply)
  const isDateByProgram = () => isCalledByProgram(construct)
  function apply(read: () => unknown, self: unknown, args: unknown[]): unknown {
    onRead(isCallByProgram)
    return Reflect.apply(read, self, args)
  }
  function construct(original: DateConstructor, args: unknown[], subclass: DateConstructor): Date {
    if (args.length === 0) onRead(isDateByProgram)
    // V8 is much slower with a proxy as the new target.
    return Reflect.construct(original, args, subclass === watchedDate ? original : subclass)
  }
  const watched = <Read extends () => unknown>(read: Read) => new Proxy<Read>(read, { apply })
  const watchedDate = new Proxy(Date, { construct })
  Date.now = watched(Date.now)
  Date.prototype.constructor = watchedDate
  globalThis.Date = watchedDate
  performance.now = watched(performance.now)
  process.hrtime.bigint = watched(process.hrtime.bigint)
  process.hrtime = watched(process.hrtime)
  process.uptime = watched(process.uptime)
  syncBuiltinESMExports()
}

/** skein reads the clock for each request, which must not make a large fan-out look like a spin. */
function isCalledByProgram(callee: (...args: never[]) => unknown): boolean {
  const { stackTraceLimit } = Error
  const caller = { stack: '' }
  Error.stackTraceLimit = 1
  Error.captureStackTrace(caller, callee)
  Error.stackTraceLimit = stackTraceLimit
  return !String(caller.stack).includes(SKEIN_FOLDER)
}
