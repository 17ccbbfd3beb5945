/** A control socket has no token, so the access contract does not apply. */
import { describe } from 'vitest'
import { describeAnswers } from './answers-contract.js'
import { describeClients } from './clients-contract.js'
import { describeEvents } from './events-contract.js'
import { describeHostile } from './hostile-contract.js'

describe('answers on a control socket', () => describeAnswers('socket'))
describe('events on a control socket', () => describeEvents('socket'))
describe('clients of a control socket', () => describeClients('socket'))
describe('invalid input on a control socket', () => describeHostile('socket'))
