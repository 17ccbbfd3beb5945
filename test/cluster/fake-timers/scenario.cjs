// Uses each service of a test cluster. It is CommonJS, so that every test runner can load it.
const assert = require('node:assert/strict')

module.exports = async function scenario({ dispatch, message, on }, { testCluster }, snapshots) {
  const [open, read, closed, note] = ['open', 'read', 'closed', 'note'].map((name) => message(name))
  const heard = new Set()
  const setup = (node) => {
    node.handle(note, (word) => void heard.add(word))
    node.topic(closed).subscribe((id) => void heard.add(id))
    node.sharded('lots', {
      shards: 3,
      state: { endsAtMs: 0, isClosed: false, photo: '' },
      handle: dispatch(
        on(open, (photoBytes, lot, context) => {
          lot.photo = 'x'.repeat(photoBytes)
          lot.endsAtMs = context.now() + 40_000
          context.setAlarm(new Date(lot.endsAtMs))
        }),
        on(read, (_, lot) => lot.isClosed),
      ),
      alarm(lot, context) {
        lot.isClosed = context.now() >= lot.endsAtMs
        node.topic(closed).publish(context.id)
      },
    })
  }
  const test = await testCluster({ nodes: 3, snapshots, setup })
  try {
    const [a, b, c] = test.nodes
    const lot = (await test.advanceUntil(b.shardedProxy('lots'))).entity('vase')
    // skein writes and reads a state of this size over several turns of the event loop.
    await test.advanceUntil(lot.request(open, 5_000_000))
    await b.request(c.self, note, 'without an advance')
    for await (const _ of b.requestAll(note, 'to all')) assert(heard.has('to all'))
    const session = await b.session(c.self.nodeId)
    session.send(note, 'in a session')
    await test.advanceUntil(session.flushed())
    await test.advanceUntil(b.withLock('job', () => {}))
    // The next lock table needs a later date for its tokens.
    await test.restart(a)
    await test.advanceUntil(b.withLock('job', () => {}))
    await test.advanceUntil(c.shutdown())
    await test.advanceUntil(() => heard.has('vase'))
    assert.equal(await test.advanceUntil(lot.request(read)), true)
    assert.equal(heard.size, 4)
  } finally {
    await test.close()
  }
}
