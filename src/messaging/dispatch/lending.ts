/** Decides whether a handler gets a copy of its bytes, or a view into the receive buffer. */
import { isReused, isShared, receiveBuffer, retire, share } from '../../base/platform/shared-buffers.js'
import { isBytes, isThenable } from '../bytes.js'
import { Slab } from '../memory/slab.js'
import type { BorrowedBytes, Handler } from '../types.js'

type Borrower<Context, Result> = (bytes: BorrowedBytes, context: Context) => Result

const POISON = 0xdb
const SLAB = new Slab(32 * 1024, 4096)
/** Speed: up to this size, a copy costs about as much as reading `buffer` to learn whether it is needed. */
const ALWAYS_COPIED_MAX = 256
const READING_AT_ONCE = new WeakSet<object>()

/** Declares that nothing refers to a handler's bytes after it has returned, even if it returns a promise. */
export function readsAtOnce<T extends object>(handler: T): T {
  READING_AT_ONCE.add(handler)
  return handler
}

/**
 * Wraps a handler so that its bytes stay valid. With `mayLend`, it gets views from its second call on, for as
 * long as it is synchronous. If it then returns a promise, the receive buffer is retired (not reused), and
 * later calls get copies.
 */
export function withValidBytes<Context, Result>(
  handler: Borrower<Context, Result>,
  mayLend: boolean,
): Borrower<Context, Result> {
  if (READING_AT_ONCE.has(handler)) return handler
  let copy: ((bytes: Uint8Array) => Uint8Array) | undefined = trialCopy
  return (lent, context) => {
    const bytes = copy === undefined ? lent : (copy(lent) as BorrowedBytes)
    const { length } = bytes
    const result = handler(bytes, context)
    // The length changes only if the handler has detached the buffer, for example by a transfer.
    if (bytes.length !== length) copy = ownCopy
    else if (copy === lastingCopy || copy === ownCopy) return result
    else if (result !== undefined && isThenable(result)) {
      retire(bytes.buffer)
      copy = lastingCopy
    } else if (length > 0) copy = mayLend ? undefined : lastingCopy
    return result
  }
}

/** A copy that is marked as shared, like the view, but harms no other message if the handler detaches it. */
function trialCopy(bytes: Uint8Array): Uint8Array {
  if (!isShared(bytes.buffer)) return bytes
  const copy = new Uint8Array(bytes)
  share(copy.buffer)
  return copy
}

function lastingCopy(bytes: Uint8Array): Uint8Array {
  return bytes.length <= ALWAYS_COPIED_MAX || isReused(bytes.buffer) ? SLAB.copyOf(bytes) : bytes
}

/** For a handler that has detached its bytes. */
function ownCopy(bytes: Uint8Array): Uint8Array {
  return isShared(bytes.buffer) ? new Uint8Array(bytes) : bytes
}

/** Implements `lendBytes: false`. Messages on the large lane already own their memory. */
export function withOwnBytes(handler: Handler): Handler {
  return (bytes, context) =>
    handler(context.lane === 'large' ? bytes : (new Uint8Array(bytes) as BorrowedBytes), context)
}

/** Implements `debugPoison`: overwrites the bytes unless the handler returns a promise. */
export function withPoison(handler: Handler): Handler {
  return (lent, context) => {
    if (context.lane === 'large') return handler(lent, context)
    const bytes = receiveBuffer(lent.length)
    bytes.set(lent)
    let result: ReturnType<Handler>
    try {
      result = handler(bytes as Uint8Array as BorrowedBytes, context)
      // The response may be a view of the bytes.
      return isBytes(result) ? new Uint8Array(result) : result
    } finally {
      if (bytes.length > 0 && !isThenable(result)) bytes.fill(POISON)
    }
  }
}
