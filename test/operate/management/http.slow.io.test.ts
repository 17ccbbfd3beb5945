import { describe } from 'vitest'
import { describeAccess } from './access-contract.js'
import { describeAnswers } from './answers-contract.js'
import { describeClients } from './clients-contract.js'
import { describeEvents } from './events-contract.js'
import { describeHostile } from './hostile-contract.js'

describe('answers on node:http', () => describeAnswers('http'))
describe('events on node:http', () => describeEvents('http'))
describe('clients of node:http', () => describeClients('http'))
describe('invalid input on node:http', () => describeHostile('http'))
describe('access to node:http', () => describeAccess('http'))
