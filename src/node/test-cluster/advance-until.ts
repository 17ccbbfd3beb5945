/** Implements `TestCluster.advanceUntil` for promises, and for synchronous and asynchronous conditions. */
import { SkeinError } from '../../base/errors.js'
import { optionsCheck } from '../../base/options/argument.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { duration, TEST_LIMITS } from './options.js'
import type { AdvanceOptions } from './test-cluster.js'
import type { TestTime } from './test-time.js'

/** A timeout error quotes at most this many characters of the condition's source. */
const QUOTED_MAX = 120

const checkOptionNames = optionsCheck<AdvanceOptions>({ timeoutMs: true })

export async function advanceUntil(
  time: TestTime,
  goal: (() => unknown) | PromiseLike<unknown>,
  options: AdvanceOptions | undefined,
): Promise<unknown> {
  checkOptionNames(options)
  const timeoutMs = duration(options?.timeoutMs ?? TEST_LIMITS.untilMs, 'timeoutMs')
  if (isPromise(goal)) {
    if (await time.raceFor(goal, timeoutMs)) return goal
    throw timedOut('the promise has not settled', timeoutMs)
  }
  if (typeof goal !== 'function') throw new InvalidOptionError('condition', goal, 'a function, or a promise')
  if (await time.race(timeoutMs, toPollable(time, goal))) return undefined
  throw timedOut(`\`${String(goal).replace(/\s+/g, ' ').slice(0, QUOTED_MAX)}\` does not hold`, timeoutMs)
}

/**
 * Adapts a possibly async condition for polling. Calls never overlap. While one is pending, polls return
 * false and time advances, because the condition may await the cluster's timers.
 */
function toPollable(time: TestTime, condition: () => unknown): () => boolean {
  let nextPoll: () => boolean
  const evaluate = (): boolean => {
    const result = condition()
    if (!isPromise(result)) return Boolean(result)
    nextPoll = () => false
    result.then(
      (holds) => {
        if (holds) nextPoll = () => true
        else time.schedule(TEST_LIMITS.askAgainMs, () => (nextPoll = evaluate))
      },
      (error: unknown) => {
        nextPoll = () => {
          throw error
        }
      },
    )
    return false
  }
  nextPoll = evaluate
  return () => nextPoll()
}

function isPromise(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as PromiseLike<unknown> | undefined)?.then === 'function'
}

function timedOut(what: string, timeoutMs: number): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_TIMEOUT',
    `${what} after ${timeoutMs} ms of virtual time. The nodes are still running. Raise timeoutMs; real timers, files and sockets are not advanced, so await those directly`,
  )
}
