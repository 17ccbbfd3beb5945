// The caller and the instances of a NestJS service. Over TCP the caller takes the instances in turn, as a load balancer would.
import { Controller, Logger, Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { ClientProxyFactory, MessagePattern, Transport } from '@nestjs/microservices'
import { lastValueFrom, timeout } from 'rxjs'
import { until } from '../../lib/until.mjs'
import { latencyOf, nodeOptions, PAYLOAD, paced, rateOf, skein } from './measure.mjs'

export { block } from './measure.mjs'

let cluster
let clients
let inUse = 1
let turn = 0
let sentToStalled = 0

Logger.overrideLogger(false)

async function optionsOf({ kind, brokerPort, ports, index }, instance) {
  if (kind === 'tcp')
    return { transport: Transport.TCP, options: { host: '127.0.0.1', port: ports[instance] } }
  if (kind === 'redis')
    return { transport: Transport.REDIS, options: { host: '127.0.0.1', port: brokerPort } }
  const { SkeinClient, SkeinServer } = await skein('nestjs')
  cluster = await (await skein()).joinCluster(await nodeOptions(ports, index))
  const options = { cluster, service: 'echo' }
  return index === 0 ? { customClass: SkeinClient, options } : { strategy: new SkeinServer(options) }
}

export async function startInstance(setup) {
  class Echo {
    echo(value) {
      return { ...value, from: setup.index }
    }
  }
  class App {}
  MessagePattern('echo')(Echo.prototype, 'echo', Object.getOwnPropertyDescriptor(Echo.prototype, 'echo'))
  Controller()(Echo)
  Module({ controllers: [Echo] })(App)
  const options = { ...(await optionsOf(setup, setup.index)), logger: false }
  await (await NestFactory.createMicroservice(App, options)).listen()
}

export async function startCaller(setup) {
  const instances = setup.kind === 'tcp' ? [1, 2] : [1]
  clients = []
  for (const instance of instances) clients.push(ClientProxyFactory.create(await optionsOf(setup, instance)))
}

const send = () => clients[turn++ % inUse].send('echo', PAYLOAD)
const call = () => lastValueFrom(send())
const boundedCall = () => lastValueFrom(send().pipe(timeout(10_000)))

export async function awaitInstances(count) {
  inUse = Math.min(count, clients.length)
  const heard = new Set()
  await until(async () => {
    const answers = await Promise.all(Array.from({ length: 8 }, boundedCall))
    for (const { from } of answers) heard.add(from)
    return heard.size === count
  }, `${count} instances`)
}

export const latency = (forMs) => latencyOf(call, forMs)
export const rate = (forMs) => rateOf(call, forMs, 64)

export async function load(perSecond, forMs) {
  const isStalled = () => cluster?.state.members.some(({ reachability }) => reachability === 'stalled')
  const watched = async () => {
    const wasStalled = isStalled()
    const { from } = await boundedCall()
    if (wasStalled && from === 2) sentToStalled += 1
  }
  return { ...(await paced(watched, perSecond, forMs)), sentToStalled }
}
