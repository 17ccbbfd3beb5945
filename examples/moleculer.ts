// A moleculer service without a message broker. Each process serves HTTP, and calls any `greeter` instance.
import { createServer } from 'node:http'
import { type Context, ServiceBroker } from 'moleculer'
import { SkeinDiscoverer, SkeinTransporter } from 'skein/moleculer'

const { LISTEN: listen = '127.0.0.1:7355', SEEDS = listen, SKEIN_SECRET: secret, PORT = '8080' } = process.env
const node = { name: 'greeters', listen, secret, seeds: SEEDS.split(',') }
const broker = new ServiceBroker({
  transporter: new SkeinTransporter(node),
  registry: { discoverer: new SkeinDiscoverer(), preferLocal: false },
  retryPolicy: { enabled: true },
  logLevel: 'warn',
})
broker.createService({
  name: 'greeter',
  actions: {
    hello: ({ params }: Context<{ name: string }>) => `hello ${params.name}, says ${broker.nodeID}`,
  },
})
await broker.start() // joins the cluster; the broker leaves it on SIGTERM

const http = createServer(async ({ url = '' }, response) => {
  response.setHeader('content-type', 'text/plain; charset=utf-8')
  response.end(await broker.call('greeter.hello', { name: url.slice(1) }).catch(String))
}).listen(Number(PORT), '127.0.0.1', () => console.log('serving %j', http.address()))
