/** Helpers that let a test control the order of promises. */

export async function settle(): Promise<void> {
  for (let turn = 0; turn < 100; turn += 1) await Promise.resolve()
}

export async function isSettled(promise: Promise<unknown>): Promise<boolean> {
  return Promise.race([promise.then(() => true), settle().then(() => false)])
}

/** Releases waiting callers one by one. */
export function turnstile() {
  const waiting: (() => void)[] = []
  return {
    waiting,
    wait: () => new Promise<void>((resolve) => waiting.push(resolve)),
    pass: async () => {
      await settle()
      waiting.shift()!()
      await settle()
    },
  }
}
