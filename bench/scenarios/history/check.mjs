// Judges a history by what the callers saw, without any knowledge of the cluster.

function groupBy(entries, key) {
  const groups = new Map(entries.map((entry) => [entry[key], []]))
  for (const entry of entries) groups.get(entry[key]).push(entry)
  return [...groups.values()]
}

/** Counts the violations of each kind. `finalMs`: when the last read of all counters began. */
export function checkHistory(history, entities, finalMs) {
  const found = { lostWrites: 0, staleReads: 0, unreadable: entities, doubleHolders: 0 }
  for (const calls of groupBy(
    history.filter(({ count }) => count !== undefined),
    'id',
  )) {
    const writes = calls.filter(({ type }) => type === 'increment')
    // A counter that gives the same answer to two increments has forgotten the first.
    found.lostWrites += writes.length - new Set(writes.map(({ count }) => count)).size
    const missesWrite = (call) => writes.some(({ atMs, count }) => atMs < call.beganMs && count > call.count)
    found.staleReads += calls.filter(missesWrite).length
    if (calls.some(({ beganMs }) => beganMs >= finalMs)) found.unreadable -= 1
  }
  // Work under a lower token after work under a higher one means two holders, or a token that fell.
  for (const steps of groupBy(
    history.filter(({ type }) => type === 'work'),
    'name',
  )) {
    const conflicts = (step, other) =>
      other.fence === step.fence
        ? other.node !== step.node
        : other.fence > step.fence && other.confirmedMs < step.atMs
    found.doubleHolders += steps.filter((step) => steps.some((other) => conflicts(step, other))).length
  }
  return found
}
