// A member with a disk that runs wallets of each size.
import { join } from 'node:path'
import { dispatch, joinCluster, on, serveControl } from '../../../dist/node/index.js'
import { serve } from '../../lib/serve.mjs'
import * as wallets from './wallets.mjs'

const { folder, nodeId, seeds } = JSON.parse(process.argv[2])
const dataDir = join(folder, nodeId)
const node = await joinCluster({ name: 'transfers', nodeId, listen: '127.0.0.1:0', seeds, dataDir })
let credits = 0

for (const [size, { stored }] of Object.entries(wallets.SIZES)) {
  const all = node.sharded(size, {
    state: { cents: 0, entries: wallets.entries(stored) },
    handle: dispatch(
      on(wallets.deposit, (_, wallet) => ++wallet.cents),
      on(wallets.credit, (_, wallet) => {
        wallet.cents += 1
        credits += 1
      }),
      on(wallets.payBySend, ({ to, note }, wallet) => {
        wallet.cents -= 1
        all.entity(to).send(wallets.credit, note)
      }),
      on(wallets.payByRequest, async ({ to, note }, wallet) => {
        wallet.cents -= 1
        await all.entity(to).request(wallets.credit, note)
      }),
      on(wallets.overdraw, (_, wallet) => {
        wallet.cents -= 1
        throw wallets.overdraw.error('NO_FUNDS')
      }),
      on(wallets.show, (_, wallet) => wallet.entries, { readOnly: true }),
      on(wallets.showMasked, (_, wallet) => wallet.entries, { readOnly: true }),
    ),
  })
}
await serveControl(node, { path: join(folder, `${nodeId}.socket`) })
serve({ credits: () => credits }, `127.0.0.1:${node.self.address.port}`)
