/** The same on uWebSockets.js, where it has a binary for this Node.js. */
import { describe } from 'vitest'
import { loadUws } from '../../../src/operate/management/hosts/uws-api.js'
import { describeAccess } from './access-contract.js'
import { describeAnswers } from './answers-contract.js'
import { describeClients } from './clients-contract.js'
import { describeEvents } from './events-contract.js'
import { describeHostile } from './hostile-contract.js'

const isMissing = await loadUws().then(
  () => false,
  () => true,
)

describe.skipIf(isMissing)('answers on uWebSockets.js', () => describeAnswers('uws'))
describe.skipIf(isMissing)('events on uWebSockets.js', () => describeEvents('uws'))
describe.skipIf(isMissing)('clients of uWebSockets.js', () => describeClients('uws'))
describe.skipIf(isMissing)('invalid input on uWebSockets.js', () => describeHostile('uws'))
describe.skipIf(isMissing)('access to uWebSockets.js', () => describeAccess('uws'))
