/** A payments service. Each process serves HTTP, and runs a share of the wallets. */
import { createServer } from 'node:http'
import { json } from 'node:stream/consumers'
import { dispatch, joinCluster, message, on, optionsFromEnv, serveControl } from 'skein'
import { z } from 'zod'

const amount = z.object({ cents: z.int().positive() })
const payment = amount.extend({ to: z.string().regex(/^[\w-]{1,64}$/) })
const deposit = message('wallet.deposit', { input: amount })
const transfer = message('wallet.transfer', { input: payment, errors: { NO_FUNDS: true } })
const [credit, close, show] = ['credit', 'close', 'show'].map((name) => message(`wallet.${name}`))

const cluster = await joinCluster(optionsFromEnv(process.env, { name: 'payments' }))
const wallets = cluster.sharded('wallets', {
  state: { cents: 0, isClosed: false },
  handle: dispatch(
    on(transfer, ({ to, cents }, wallet, { id }) => {
      if (cents > wallet.cents) throw transfer.error('NO_FUNDS')
      wallet.cents -= cents
      wallets.entity(to).send(credit, { from: id, cents }) // saved with the debit, and handled exactly once
      return wallet
    }),
    on(credit, ({ from, cents }, wallet) => {
      if (wallet.isClosed) wallets.entity(from).send(deposit, { cents })
      else wallet.cents += cents
    }),
    on(deposit, ({ cents }, wallet) => Object.assign(wallet, { cents: wallet.cents + cents })),
    on(close, (_, wallet) => Object.assign(wallet, { isClosed: true })),
    on(show, (_, wallet) => wallet, { readOnly: true }),
  ),
})

async function call(request) {
  const [, id, action] = /^\/wallets\/([\w-]{1,64})(?:\/(deposit|transfer|close))?$/.exec(request.url) ?? []
  const { 'idempotency-key': idempotencyKey, 'content-length': length } = request.headers
  if (!id || request.method !== (action ? 'POST' : 'GET')) return [404, { error: 'no such route' }]
  if (!action) return [200, await wallets.entity(id).request(show, undefined, { idempotent: true })]
  if (!idempotencyKey || !(length <= 1024)) return [400, { error: 'send an idempotency-key and up to 1 KiB' }]
  const type = { deposit, transfer, close }[action]
  return [200, await wallets.entity(id).request(type, await json(request), { idempotencyKey })]
}

function failure(error) {
  if (transfer.isError(error)) return [409, { error: 'the wallet has too little money' }]
  const isInvalid = error instanceof SyntaxError || /^ERR_SKEIN_INVALID_(MESSAGE|OPTION)/.test(error.code)
  return [isInvalid ? 400 : 503, { error: error.message }]
}

const server = createServer(async (request, response) => {
  const [status, body] = await call(request).catch(failure)
  if (!server.listening) response.setHeader('connection', 'close')
  response.writeHead(status, { 'content-type': 'application/json' }).end(`${JSON.stringify(body)}\n`)
})
cluster.beforeExit(() => new Promise((resolve) => server.close(resolve)))
for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => cluster.shutdown())
cluster.closed.then(({ reason }) => process.exit(reason === 'left' ? 0 : 1))
await serveControl(cluster) // for the `skein` command
server.listen(Number(process.env.HTTP_PORT ?? 8080), '127.0.0.1', () => console.log('the server is ready'))
