// A NestJS microservice. Each process is an instance of `math`, and forwards HTTP requests to any instance.
import { createServer } from 'node:http'
import { Controller, Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { MessagePattern } from '@nestjs/microservices'
import { lastValueFrom, map, range, retry, toArray } from 'rxjs'
import { joinCluster } from 'skein'
import { SkeinClient, SkeinServer } from 'skein/nestjs'

const { LISTEN: listen = '127.0.0.1:7355', SEEDS = listen, SKEIN_SECRET: secret, PORT = '8080' } = process.env
const options = { listen, secret, seeds: SEEDS.split(',') }
const cluster = await joinCluster({ name: 'nest', ...options })
@Controller()
class Squares {
  @MessagePattern('squares') squares(count: number) {
    return range(1, Math.min(count, 100)).pipe(map((n) => ({ square: n * n, from: cluster.self.nodeId })))
  }
}
@Module({ controllers: [Squares] })
class App {}

const strategy = new SkeinServer({ cluster, service: 'math' })
await (await NestFactory.createMicroservice(App, { strategy })).listen()
const math = new SkeinClient({ cluster, service: 'math' })
const http = createServer(async ({ url = '' }, response) => {
  const squares = math.send('squares', Number(url.slice(1)) || 0).pipe(toArray(), retry(2))
  response.end(await lastValueFrom(squares).then(JSON.stringify, ({ message }) => message))
}).listen(Number(PORT), '127.0.0.1', () => console.log('serving %j', http.address()))
for (const name of ['SIGTERM', 'SIGINT']) process.on(name, () => cluster.shutdown())
cluster.closed.then(({ reason }) => process.exit(reason === 'left' ? 0 : 1))
