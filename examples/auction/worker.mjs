/** A worker runs lots, and keeps them in `SKEIN_DATA_DIR`. */
import { joinAs, log } from './join.mjs'
import { hostLots } from './lots.mjs'

const { PAYMENTS_URL } = process.env

async function charge({ key, ...payment }) {
  if (PAYMENTS_URL === undefined) return log.info({ key, ...payment }, 'simulated a payment')
  const response = await fetch(PAYMENTS_URL, {
    method: 'POST',
    headers: { 'content-type': 'application/json', 'idempotency-key': encodeURIComponent(key) },
    body: JSON.stringify(payment),
    signal: AbortSignal.timeout(5000), // the lot handles no messages meanwhile
  })
  await response.body?.cancel()
  if (!response.ok) throw new Error(`the payment service answered ${response.status}`)
}

await joinAs('worker', (cluster) => void hostLots(cluster, charge))
log.info('the worker is ready')
