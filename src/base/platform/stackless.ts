/** Creates an error without a stack trace. Capturing one costs more than a whole request. */
export function stackless<E extends Error>(create: () => E): E {
  const { stackTraceLimit } = Error
  // An assignment would throw under `--frozen-intrinsics`.
  Reflect.set(Error, 'stackTraceLimit', 0)
  try {
    return create()
  } finally {
    Reflect.set(Error, 'stackTraceLimit', stackTraceLimit)
  }
}
