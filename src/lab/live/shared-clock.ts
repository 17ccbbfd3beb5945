/** Returns monotonic milliseconds that are comparable across the processes of this machine. */
export function sharedClockMs(): number {
  const [seconds, nanoseconds] = process.hrtime()
  return seconds * 1000 + nanoseconds / 1e6
}
