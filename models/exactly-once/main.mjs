// Timed models of E1 to E15 in docs/internals/rules.md. They run seeded, random schedules.
// The rules must pass every run. Each planted fault must fail a check. A "known limit" shows what the rules do not prevent.
// Arguments: a part of the rows' names, and the number of runs.
import { playCrashes } from './crashes.mjs'
import { playCycles } from './cycles.mjs'
import { playMessages } from './messages.mjs'
import { Run } from './run.mjs'

const MODELS = [
  {
    name: 'messages',
    play: playMessages,
    runs: 1000,
    faults: {
      E1: ['messages stay behind', 'receipts stay behind'],
      E2: ['the receipt follows later', 'an undo keeps the messages', 'an undo keeps the receipt'],
      E3: ['a failed write is answered', 'a loaded table counts as saved', 'attempts overlap'],
      E4: ['a send does not wait', 'one attempt', 'numbers start again'],
      E5: [
        'the floor is not stored',
        'a floor has no exceptions',
        'a floor is not saved',
        'nobody asks for floors',
      ],
      E6: ['no order', 'one predecessor'],
      E7: ['a throw drops the message', 'parking stores no receipt'],
      E8: [
        'a request does not wait',
        'an unanswered ask ends the message',
        'a timeout ends the message',
        'an error is final',
        'an unconfirmed error is thrown',
        'closing stores nothing',
        'a failure is final',
        'a failed request goes at once',
        'a point stores no receipt',
        'a begun handler runs again',
        'an undo takes back everything',
        'an undo ignores open requests',
        'an undo resends nothing',
        'a resend keeps its number',
        'a resend does not wait',
      ],
      E11: ['the key follows later', 'calls with one key overlap', 'an undo keeps the key'],
      E12: ['the live table is read', 'cuts are noted with the tokens'],
      E13: ['attempts carry no cut', 'answers carry no cut', 'outcomes carry no cut', 'floors carry no cut'],
      E14: [
        'a new owner confirms the cut',
        'the latest checkpoint is read',
        'no confirmation follows the cut',
      ],
      E15: ['the file has handled messages', 'the file omits failed requests'],
      'known limit': ['order survives a failed predecessor', 'the handler refunds at its end'],
    },
  },
  {
    name: 'cycles',
    play: playCycles,
    runs: 1000,
    faults: {
      E9: [
        'one probe',
        'a probe stops at a running request',
        'a probe follows an answered request',
        'each probe picks its own request',
        'every long wait is refused',
      ],
    },
  },
  {
    name: 'crashes',
    play: playCrashes,
    runs: 200,
    faults: {
      E10: [
        'no backoff',
        'the pause does not grow',
        'the attempt is not awaited',
        'other work ends the backoff',
        'suspects run together',
        'an attempt never ends',
      ],
    },
  },
]
const FAULT_RUNS = 10_000

/** A planted fault runs until it fails. */
function search({ name, play, runs, fault }) {
  let [seed, failed] = [0, '']
  while (failed === '' && seed < runs) {
    const run = new Run(++seed, fault)
    play(run)
    failed = run.failed
  }
  console.log(`${name.padEnd(52)} ${String(seed).padStart(7)} runs, ${failed ? `fails: ${failed}` : 'holds'}`)
  return (failed === '') === (fault === undefined)
}

const [chosen = '', count] = process.argv.slice(2)
const rows = MODELS.flatMap(({ name, play, runs, faults }) => [
  ...Object.entries(faults).flatMap(([rule, names]) =>
    names.map((fault) => ({ name: `${rule}: ${fault}`, play, runs: Number(count ?? FAULT_RUNS), fault })),
  ),
  { name: `the design of ${name}`, play, runs: Number(count ?? runs) },
])
const results = rows.filter(({ name }) => name.includes(chosen)).map(search)
const isGood = results.length > 0 && !results.includes(false)
console.log(isGood ? 'as expected' : 'NOT as expected')
process.exitCode = isGood ? 0 : 1
