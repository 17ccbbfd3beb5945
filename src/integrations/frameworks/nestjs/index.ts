/**
 * A transport for NestJS microservices: a server for each service instance, and a client that load-balances
 * over them. Requires the packages `@nestjs/microservices` and `@nestjs/common`.
 * @module skein/nestjs
 */
import '../../../base/platform/node-version.js'

export { SkeinClient } from './client.js'
export { SkeinContext } from './context.js'
export type { NestClientOptions, NestServerOptions } from './options.js'
export { SKEIN_TRANSPORT, SkeinServer } from './server.js'
