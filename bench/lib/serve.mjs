// The child's side of `remote` in launch.mjs.

/** Reports `ready` to the parent, then runs `handlers` on request. The process exits with its parent. */
export function serve(handlers, ready) {
  process.on('message', async ({ callId, name, args }) => {
    if (callId === undefined) return
    try {
      process.send({ replyTo: callId, result: await handlers[name](...args) })
    } catch (error) {
      process.send({ replyTo: callId, error: `${error?.code ?? 'error'}: ${error?.message ?? error}` })
    }
  })
  process.on('disconnect', () => process.exit())
  process.send({ replyTo: 0, result: ready })
}
