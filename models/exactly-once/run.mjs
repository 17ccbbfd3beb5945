// One seeded run in virtual time. A process is a generator. It yields a function that gets the callback to resume it.
export class Run {
  now = 0
  /** The name of the first check that has failed. */
  failed = ''
  #seed
  /** The callbacks of each tick. */
  #agenda = []

  /** `fault` names the planted fault, if any. */
  constructor(seed, fault) {
    this.#seed = Math.imul(seed, 0x9e3779b1) | 1
    this.fault = fault
  }

  has(fault) {
    return this.fault === fault
  }

  check(name, holds) {
    if (!holds) this.failed ||= name
  }

  /** Marsaglia's xorshift. */
  random() {
    this.#seed ^= this.#seed << 13
    this.#seed ^= this.#seed >>> 17
    this.#seed ^= this.#seed << 5
    return (this.#seed >>> 0) / 2 ** 32
  }

  chance(share) {
    return this.random() < share
  }

  between(least, most) {
    return least + Math.floor(this.random() * (most - least + 1))
  }

  pick(items) {
    return items[this.between(0, items.length - 1)]
  }

  after(ticks, callback) {
    this.#agenda[this.now + ticks] ??= []
    this.#agenda[this.now + ticks].push(callback)
  }

  sleep(least, most = least) {
    return (resume) => this.after(this.between(least, most), resume)
  }

  *until(isMet) {
    while (!isMet()) yield this.sleep(1, 2)
  }

  /** The process ends with its `host`. */
  spawn(process, host, onReturn) {
    const resume = (value) => {
      if (host?.isDead) return
      const step = process.next(value)
      if (step.done) onReturn?.(step.value)
      else step.value(resume)
    }
    resume()
  }

  /** Returns false if `isOver` is still false at the tick `end`. */
  play(end, isOver) {
    for (; this.now < end && this.failed === ''; this.now += 1) {
      for (const callback of this.#agenda[this.now] ?? []) callback()
      if (isOver()) return true
    }
    return false
  }
}
