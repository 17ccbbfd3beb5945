/** Runs tasks once all promise continuations have run, without a turn of the event loop. */

const RESOLVED = Promise.resolve()
/** Speed: the tasks of one synchronous run share a microtask and a tick. */
let waiting: (() => void)[] | undefined

export function afterMicrotasks(task: () => void): void {
  if (waiting !== undefined) return void waiting.push(task)
  waiting = [task]
  void RESOLVED.then(postTick)
}

function postTick(): void {
  process.nextTick(runAll, waiting)
  waiting = undefined
}

function runAll(tasks: readonly (() => void)[]): void {
  let at = 0
  try {
    while (at < tasks.length) tasks[at++]!()
  } finally {
    // A task has thrown.
    if (at < tasks.length) process.nextTick(runAll, tasks.slice(at))
  }
}
