/** `npm test` leaves the planted bugs out, since running them takes minutes. That a changed line has taken the place of one shows here at once. */
import { expect, it } from 'vitest'
import { ALL_BUGS } from './planted/all.js'
import { sourceWith } from './planted/edit.js'
import { SECOND_GUARDS } from './planted/second-guards.js'

it('every planted bug has its one place in the source', () => {
  for (const bug of ALL_BUGS) expect(sourceWith(bug), bug.title).toContain(bug.replace)
})

it('so has each second guard', () => {
  for (const [title, edit] of Object.entries(SECOND_GUARDS)) {
    expect(ALL_BUGS.map((bug) => bug.title)).toContain(title)
    expect(sourceWith(edit), title).toContain(edit.replace)
  }
})
