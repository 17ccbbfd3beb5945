/**
 * A gateway and two services without a cluster: schemas, authentication, declared errors, a deadline over two
 * hops, and both kinds of stream.
 *
 * `npm run example -- shop` runs all parts in one process. With the name of a part, it runs only that one:
 *
 *   npm run example -- shop catalog     # calls on port 7401, /metrics and /health on port 9401
 *   npm run example -- shop stock       # 7402 and 9402
 *   npm run example -- shop gateway     # 7400 and 9400
 *   npm run example -- shop customer    # calls the gateway, and exits
 *
 * `LISTEN` and `MANAGEMENT` change the addresses of a service. `CATALOG`, `STOCK` and `GATEWAY` say where the
 * others are, and `SECRET` admits only the processes that know it.
 *
 * `TLS_DIR` names a folder with the part's `tls.crt`, `tls.key` and `ca.crt`. The two services then admit only the
 * certificate for `gateway.shop.internal`, so that no customer can bypass the gateway.
 */
import { readFileSync } from 'node:fs'
import { createTransport, type MessageTransport } from 'skein/transport'
import { visit } from './customer.js'
import { admitOnly, catalog, gateway, stock } from './services.js'

const {
  CATALOG = '127.0.0.1:7401',
  STOCK = '127.0.0.1:7402',
  GATEWAY = '127.0.0.1:7400',
  LISTEN,
  MANAGEMENT,
  SECRET: secret,
  TLS_DIR,
} = process.env

const read = (file: string) => readFileSync(`${TLS_DIR}/${file}`)
const tls =
  TLS_DIR === undefined ? undefined : { cert: read('tls.crt'), key: read('tls.key'), ca: read('ca.crt') }

/** Prints warnings and errors, with their stacks. A real service would pass pino. */
function print({ err }: { readonly err?: unknown }, text: string): void {
  console.error(err instanceof Error ? `${text}\n${err.stack}` : text)
}

const logger = { debug() {}, info() {}, warn: print, error: print }

async function serve(port: number, setup: (transport: MessageTransport) => void): Promise<void> {
  const transport = await createTransport({
    listen: LISTEN ?? `127.0.0.1:${port}`,
    management: { listen: MANAGEMENT ?? `127.0.0.1:${port + 2000}` },
    secret,
    tls,
    setup,
    logger,
  })
  for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => transport.shutdown())
  console.log(`listening on ${transport.address.host}:${transport.address.port}`)
}

function behindGateway(setup: (transport: MessageTransport) => void) {
  return (transport: MessageTransport) => {
    if (tls !== undefined) admitOnly(transport, 'gateway.shop.internal')
    setup(transport)
  }
}

async function runAll(): Promise<void> {
  const common = { listen: '127.0.0.1:0', secret }
  await using catalogService = await createTransport({ ...common, setup: catalog })
  await using stockService = await createTransport({ ...common, setup: stock })
  const targets = { catalog: [catalogService.address], stock: [stockService.address] }
  await using front = await createTransport({ ...common, setup: (transport) => gateway(transport, targets) })
  await visit([front.address], { secret })
}

const part = process.argv[2]
if (part === undefined) await runAll()
else if (part === 'catalog') await serve(7401, behindGateway(catalog))
else if (part === 'stock') await serve(7402, behindGateway(stock))
else if (part === 'gateway') await serve(7400, (front) => gateway(front, { catalog: CATALOG, stock: STOCK }))
else if (part === 'customer') await visit(GATEWAY, { secret, tls })
else throw new Error(`the shop has no part ${JSON.stringify(part)}. Name catalog, stock, gateway or customer`)
