/** Starts handlers in the order of their messages, although an asynchronous schema may finish in any order. */

export class StartOrder {
  /** Messages that are being validated, or are queued behind one that is. */
  waiting = 0
  waitingBytes = 0
  /** Resolves when the last queued message has had its turn. */
  #last: Promise<unknown> | undefined

  /** Calls `start` with the awaited value, after the earlier ones. Rejects for an invalid value. */
  add(value: unknown, bytes: number, start: (value: unknown) => unknown): Promise<unknown> {
    this.waiting += 1
    this.waitingBytes += bytes
    const turn = Promise.allSettled([value, this.#last])
    const result = turn.then(([read]) => {
      this.waiting -= 1
      this.waitingBytes -= bytes
      if (read.status === 'rejected') throw read.reason
      return start(read.value)
    })
    // Do not wait for `result`: a slow handler must not delay later messages.
    this.#last = turn.then(() => undefined)
    return result
  }
}
