/** Loads moleculer and checks its version. Named imports would fail on an old version without saying why. */
import moleculer from 'moleculer'
import { checkFramework } from '../versions.js'

checkFramework('moleculer', moleculer.Discoverers !== undefined, moleculer.ServiceBroker.MOLECULER_VERSION)

export const Discoverers: typeof moleculer.Discoverers = moleculer.Discoverers
export const Transporters: typeof moleculer.Transporters = moleculer.Transporters
export const Errors: typeof moleculer.Errors = moleculer.Errors
